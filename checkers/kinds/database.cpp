// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/database.hpp"

#include "checkers/reason.hpp"

namespace lvs::checkers {

Role role_in(const Params& params) {
    const auto* role = param<std::string>(params, "role");
    return role == nullptr || *role == "none" ? Role::any : *role == "primary" ? Role::primary : Role::replica;
}

Verdict with_role(Verdict verdict, Role role) {
    if (verdict.outcome == Outcome::failed && role != Role::any) verdict.advice = Advice::standby;
    if (verdict.outcome == Outcome::ok && role == Role::primary) verdict.advice = Advice::primary;
    return verdict;
}

Result<Account> account_in(const Params& params, std::string default_user) {
    constexpr std::size_t kMaxUser = 80, kMaxPassword = 256;
    const bool needs_user = !default_user.empty();
    Account out{value_or(params, "user", std::move(default_user)), "", role_in(params)};
    if ((needs_user && out.user.empty()) || out.user.size() > kMaxUser || out.user.contains('\0'))
        return fail(std::errc::invalid_argument, "user must be the name of an account");
    const auto* file = param<FileText>(params, "password_file");
    if (file == nullptr) return out;
    if (file->text) out.password = file->text->substr(0, file->text->find_last_not_of("\r\n") + 1);
    if (out.password.empty() || out.password.size() > kMaxPassword || out.password.contains('\n') ||
        out.password.contains('\0'))
        return fail(std::errc::invalid_argument, "password_file must have one line: a password of 1 to 256 bytes");
    return out;
}

void DatabaseProbe::conclude_role(bool is_primary, std::string_view goodbye, bool is_exclusive) {
    const std::string is = is_primary ? "is primary" : "is a replica";
    const bool fits = is_primary == (account_.role == Role::primary);
    auto verdict = fits ? Verdict::good(is) : Verdict::bad(is);
    conclude(fits && !is_exclusive ? verdict : with_role(verdict, account_.role), goodbye);
}

std::string DatabaseProbe::mismatch() const {
    const bool has_password = !account_.password.empty() && got_.contains(account_.password);
    return "expected " + excerpt(expected_) + ", got " +
           (has_password ? "a text with the password" : excerpt(got_, 100));
}

}  // namespace lvs::checkers
