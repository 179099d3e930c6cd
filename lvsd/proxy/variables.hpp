// SPDX-License-Identifier: GPL-2.0-or-later
//
// The variables of a request in headers, redirects and rewritten paths. Pure.
#pragma once

#include "lvsd/base/regex.hpp"
#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/net/http/message.hpp"

namespace lvs::proxy {

// The values of the variables for one request. Each text is valid in a header.
struct Variables {
    std::string_view client{}, client_subject{}, scheme{}, host{}, authority{};
    std::string_view target{};  // the path and the query
    std::string_view server{};
    std::uint16_t client_port = 0, port = 0;
    std::uint64_t request = 0;  // see request_id()
    const Regex::Groups* groups = nullptr;
    const http::Head *request_head = nullptr, *response_head = nullptr;  // as they have arrived; null: no headers
};

// Returns ${request_id} for the request with this number: 32 hexadecimal digits.
[[nodiscard]] std::string request_id(std::uint64_t request);

// Appends the text to `out`, with the values in place of its variables.
void expand(std::string& out, const model::Template& text, const Variables& variables);

// `strip_prefix` or `rewrite` of a route.
class PathRewrite {
public:
    PathRewrite(const model::PathChange& change, bool has_regex);

    // Returns the new target, which is not checked yet; see normal_target().
    // `matched`: the bytes of the path that the route's prefix or exact path covers.
    [[nodiscard]] std::string apply(const Variables& variables, std::size_t matched) const;

private:
    model::Template text_;
    bool replaces_all_;
};

// Returns a rewritten target with its path in the normal form. Returns nullopt if the path has a dot segment, if
// normalise_path() refuses it, or if the target has a space or "#".
[[nodiscard]] std::optional<std::string> normal_target(std::string target, bool merges_slashes);

// Returns true if `target` may stand for `normal`: that is its normal form, and no reading of its path leaves a directory
// or names a host.
[[nodiscard]] bool is_safe_spelling(const std::string& target, const std::string& normal, bool merges_slashes);

}  // namespace lvs::proxy
