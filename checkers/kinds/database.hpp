// SPDX-License-Identifier: GPL-2.0-or-later
//
// The common parts of the checks mysql, postgres and redis: the account, the role, and the rules for replicas.
#pragma once

#include <array>

#include "checkers/kind.hpp"
#include "lvsd/config/model/wanted_role.hpp"

namespace lvs::checkers {

using Role = model::WantedRole;
using model::role_in;
inline constexpr std::array<std::string_view, 3> kRoles{"primary", "replica", "none"};

// Adds the advice of a check that asks for `role` to a verdict that says whether the server has it. A failure becomes
// `standby`, and a success as the primary becomes `primary`. With Role::any nothing changes.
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

// Reads the keys `user` and `password_file`, each behind `prefix`. It also reads `role`. Fails with invalid_argument if
// the user is no valid name, or if the file is not one line of 1 to 256 bytes. The user may be empty only if
// `default_user` is.
[[nodiscard]] Result<Account> account_in(const Params& params, std::string default_user,
                                         const std::string& prefix = "");

// Returns the verdict on a server that has said its role. It passes if that is the wanted one, and otherwise fails with
// the advice `standby`. `is_exclusive`: only one server can be the primary.
[[nodiscard]] Verdict role_verdict(bool is_primary, Role wanted, bool is_exclusive = true);

// Returns a failed verdict with this reason and condition, and with the role and the position that `verdict` has found.
[[nodiscard]] Verdict failed_despite(const Verdict& verdict, std::string why,
                                     ServerCondition condition = ServerCondition::unfit);

// Returns `passed`, with the condition and the reason of `obstacle` added.
[[nodiscard]] Verdict passed_despite(Verdict passed, const Verdict& obstacle);

inline constexpr KeySpec kMaxLagKey{
    .key = "max_lag",
    .type = ValueType::duration,
    .min = Duration(std::chrono::seconds(1)).count(),
    .max = Duration(std::chrono::hours(24)).count(),
    .doc = "With `role = \"replica\"`: a replica that is further behind its primary is down.",
    .example = "\"30s\""};
inline constexpr KeySpec kRequireReplicationKey{
    .key = "require_replication",
    .type = ValueType::boolean,
    .doc =
        "With `role = \"replica\"`: whether a replica that gets no changes from a primary is refused. With `false` it "
        "serves its old data like any other replica.",
    .example = "false",
    .otherwise = "it is down, but serves while no replica is up, and within `max_lag`"};

// The demands of the keys `require_replication` and `max_lag` on a replica.
struct ReplicaRules {
    bool must_replicate = false;
    bool may_be_last_resort = true;  // a replica that does not replicate may serve while no other one can
    std::optional<Duration> max_lag{};

    [[nodiscard]] bool is_empty() const { return !must_replicate && !max_lag; }

    // Returns `verdict`, which has passed the server as a replica, or a failure if the server breaks a rule.
    // `lag` is in seconds. It is absent if the server does not know it, which breaks `max_lag`. But if a replica that
    // does not replicate has a position, the engine measures its lag.
    [[nodiscard]] Verdict apply(Verdict verdict, bool replicates, std::optional<std::uint64_t> lag) const;
};

// Reads `require_replication` and `max_lag`. Fails if one of them is set, and the role is not "replica". A replica must
// replicate by default. Other roles have no rules.
[[nodiscard]] Result<ReplicaRules> replica_rules_in(const Params& params);

}  // namespace lvs::checkers
