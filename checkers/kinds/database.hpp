// SPDX-License-Identifier: GPL-2.0-or-later
//
// The common parts of the checks mysql, postgres and redis: the account, the role, and a probe that never quotes the
// password. The client libraries of these servers open sockets and files themselves, so the sandbox cannot run them.
#pragma once

#include <array>

#include "checkers/kind.hpp"
#include "checkers/kinds/dialog.hpp"

namespace lvs::checkers {

enum class Role : std::uint8_t { any, primary, replica };
inline constexpr std::array<std::string_view, 3> kRoles{"primary", "replica", "none"};

[[nodiscard]] Role role_in(const Params& params);
// Adds the advice of a check that asks for `role` to a verdict that says whether the server has it.
[[nodiscard]] Verdict with_role(Verdict verdict, Role role);

inline constexpr KeySpec kRoleKey{
    .key = "role",
    .type = ValueType::choice,
    .choices = kRoles,
    .doc =
        "The server must have this role. A server with the other role is a standby: it gets no connections and "
        "raises no alert.",
    .example = "\"primary\""};
inline constexpr KeySpec kPasswordKey{
    .key = "password_file",
    .type = ValueType::file,
    .doc =
        "A file whose only line is the password of the account. lvsd reads it with the configuration, so reload "
        "lvsd after you change it.",
    .example = "\"/etc/lvsd/check.password\""};

struct Account {
    std::string user;
    std::string password;  // empty: there is none
    Role role = Role::any;
};
[[nodiscard]] Result<Account> account_in(const Params& params, std::string default_user);

class DatabaseProbe : public Conversation {
protected:
    DatabaseProbe(Reader read, const Account& account) : Conversation(read), account_(account) {}

    // Both take a message in words: "ok", "error 1045 Access denied".
    void expect(std::string_view words) { expected_ = words; }  // a literal
    void note(std::string words) { got_ = std::move(words); }
    void refuse() { conclude(Verdict::bad(mismatch())); }  // the noted message
    void conclude_role(bool is_primary, std::string_view goodbye, bool is_exclusive = true);

    const Account& account_;

private:
    [[nodiscard]] std::string mismatch() const final;

    std::string_view expected_;
    std::string got_;
};

[[nodiscard]] inline std::string_view until_zero(std::string_view text) {
    return text.substr(0, text.find('\0'));
}
// Empty if the text is shorter.
[[nodiscard]] inline std::string_view after(std::string_view text, std::size_t count) {
    return text.substr(std::min(count, text.size()));
}

}  // namespace lvs::checkers
