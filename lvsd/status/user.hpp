// SPDX-License-Identifier: GPL-2.0-or-later
//
// The format of the field `user` in events, overrides, blocks and revisions: "ACCOUNT", or "ACCOUNT (for PERSON)". The
// kernel vouches for the account. The person is the caller's word.
#pragma once

#include <string>
#include <string_view>

namespace lvs::status {

inline constexpr const char* kBeforePerson = " (for ";

// Returns the field `user` for an account that acts for a person.
[[nodiscard]] inline std::string user_for_person(const std::string& account, const std::string& person) {
    return account + kBeforePerson + person + ")";
}

// Returns the account in a field `user`. It comes first, so no name of a person can change the result.
[[nodiscard]] inline std::string account_of(std::string_view user) {
    return std::string(user.substr(0, user.find(kBeforePerson)));
}

}  // namespace lvs::status
