// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP basic authentication (RFC 7617). Pure: it names the hashes to compute, and io/password_thread.hpp computes them.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/net/http/message.hpp"

namespace lvs::proxy {

// `basic_auth`, parsed.
struct Realm {
    std::string challenge;  // the value of WWW-Authenticate
    model::Users users;
};

// Returns null if `basic_auth` is not given.
[[nodiscard]] std::shared_ptr<const Realm> realm_of(const model::BasicAuth& auth);

// The question whether a password has a hash.
struct PasswordCheck {
    std::string password, hash;
    bool is_decoy = false;  // the user is unknown. The check fails, but takes as long as that of a known one
    friend bool operator==(const PasswordCheck&, const PasswordCheck&) = default;
};

// Returns the check for the request's Authorization field; an unknown user gets a decoy. Returns nullopt if the request
// has not exactly one such field with valid Basic credentials, or if the realm has no users.
[[nodiscard]] std::optional<PasswordCheck> password_check(const Realm& realm, const http::Fields& fields);

// Returns true if both texts are equal. The time that it takes does not show where they differ.
[[nodiscard]] bool is_same_secret(std::string_view given, std::string_view secret);

// The checks that have passed. A removed user or a new password has no hash in here, so nothing needs to expire.
class KnownPasswords {
public:
    // Returns true if this password has passed for this hash. It is always false for a decoy.
    [[nodiscard]] bool contains(const PasswordCheck& check) const;

    // Remembers a check that has passed. If the table is full, it first forgets all others.
    void add(const PasswordCheck& check);

private:
    static constexpr std::size_t kMaxSize = 20'000;
    std::map<std::string, std::string> by_hash_;
};

}  // namespace lvs::proxy
