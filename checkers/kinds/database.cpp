// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/kinds/database.hpp"

#include <fmt/core.h>

#include "checkers/reason.hpp"

namespace lvs::checkers {

Verdict with_role(Verdict verdict, Role role) {
    if (verdict.outcome == Outcome::failed && role != Role::any) {
        verdict.advice = Advice::standby;
        verdict.finding.condition = ServerCondition::fine;
    }
    if (verdict.outcome == Outcome::ok && role == Role::primary) verdict.advice = Advice::primary;
    return verdict;
}

Result<Account> account_in(const Params& params, std::string default_user, const std::string& prefix) {
    constexpr std::size_t kMaxUser = 80, kMaxPassword = 256;
    const bool needs_user = !default_user.empty();
    Account account{value_or(params, prefix + "user", std::move(default_user)), "", role_in(params)};
    if ((needs_user && account.user.empty()) || account.user.size() > kMaxUser || account.user.contains('\0'))
        return fail(std::errc::invalid_argument, prefix + "user must be the name of an account");

    const auto* file = param<FileText>(params, prefix + "password_file");
    if (file == nullptr) return account;
    if (file->text) account.password = file->text->substr(0, file->text->find_last_not_of("\r\n") + 1);
    if (account.password.empty() || account.password.size() > kMaxPassword || account.password.contains('\n') ||
        account.password.contains('\0'))
        return fail(std::errc::invalid_argument,
                    prefix + "password_file must have one line: a password of 1 to 256 bytes");
    return account;
}

Verdict role_verdict(bool is_primary, Role wanted, bool is_exclusive) {
    const std::string is = is_primary ? "is primary" : "is a replica";
    const bool fits = is_primary == (wanted == Role::primary);
    auto verdict = fits ? Verdict::good(is) : Verdict::bad(is);
    if (!fits || is_exclusive) verdict = with_role(std::move(verdict), wanted);
    if (!is_primary) verdict.finding.role = ReportedRole::replica;
    if (is_primary && is_exclusive) verdict.finding.role = ReportedRole::primary;
    return verdict;
}

Verdict failed_despite(const Verdict& verdict, std::string why, ServerCondition condition) {
    auto out = Verdict::bad(std::move(why));
    out.finding = {condition, verdict.finding.role, verdict.finding.source};
    out.position = verdict.position;
    return out;
}

Verdict passed_despite(Verdict passed, const Verdict& obstacle) {
    passed.reason = as_reason(passed.reason + ", but " + obstacle.reason);
    passed.finding.condition = obstacle.finding.condition;
    return passed;
}

Verdict ReplicaRules::apply(Verdict verdict, bool replicates, std::optional<std::uint64_t> lag) const {
    if (must_replicate && !replicates) {
        const bool can_serve = may_be_last_resort && (!max_lag || verdict.position);
        return failed_despite(verdict, "is a replica, but does not replicate",
                              can_serve ? ServerCondition::not_replicating : ServerCondition::unfit);
    }

    if (!max_lag) return verdict;
    if (!lag) return failed_despite(verdict, "is a replica, but does not know its lag", ServerCondition::lagging);
    if (*lag <= static_cast<std::uint64_t>(*max_lag / std::chrono::seconds(1))) return verdict;
    return failed_despite(verdict, fmt::format("is {} s behind, expected at most {}", *lag, in_words(*max_lag)),
                          ServerCondition::lagging);
}

Result<ReplicaRules> replica_rules_in(const Params& params) {
    ReplicaRules rules;
    if (role_in(params) == Role::replica) {
        rules.must_replicate = value_or<bool>(params, "require_replication", true);
        rules.may_be_last_resort = !params.contains("require_replication");
        if (const auto* lag = param<Duration>(params, "max_lag")) rules.max_lag = *lag;
    } else if (auto unused = refuse_keys(params, {"max_lag", "require_replication"}, "needs role = \"replica\"");
               !unused) {
        return std::unexpected(unused.error());
    }
    return rules;
}

}  // namespace lvs::checkers
