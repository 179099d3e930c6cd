// SPDX-License-Identifier: GPL-2.0-or-later
//
// mysql: asks for the state of a Galera node or of a member of a replication group, for the role, and for the state of
// a replica. Sources: the lists of error codes of MariaDB and of MySQL.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "checkers/reason.hpp"
#include "checkers/sql/gtid.hpp"
#include "checkers/sql/sql.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array kMysqlKeys{
    KeySpec{.key = "user",
            .shown_to = Audience::everybody,
            .fallback = "lvsd",
            .min = 1,
            .max = 80,
            .doc = "The account to log in with. For the state of a replica it needs REPLICATION CLIENT (MariaDB: SLAVE "
                   "MONITOR), and for Group Replication SELECT on performance_schema.",
            .example = "\"lvsd\""},
    KeySpec{.key = "database",
            .shown_to = Audience::everybody,
            .min = 1,
            .max = 64,
            .doc = "The default database of `query`.",
            .example = "\"app\""},
    KeySpec{
        .key = "group_replication",
        .type = ValueType::boolean,
        .doc = "With `true`, the server must be an ONLINE member of a replication group, and reach the majority of it.",
        .example = "true",
        .otherwise = "true with `role`, if the server has a group_replication_group_name"},
    KeySpec{.key = "galera",
            .type = ValueType::boolean,
            .doc = "With `true`, the server must be a Galera node in the state Synced. A donor serves only if no node "
                   "is synced.",
            .example = "true"},
    KeySpec{.key = "get_server_public_key",
            .type = ValueType::boolean,
            .doc = "`true` has the effect of `reveal_password = true`.",
            .example = "true"}};
constexpr std::array kMysqlServers{ServerNote{
    "MariaDB",
    "a warning in the log; after 100 of them the server blocks the address, unless it has `skip_name_resolve`",
    "Use a check of kind mysql, which logs in. Each login sets the count back to 0."}};

// SHOW also works on a Galera node that refuses other queries.
constexpr const char* kGaleraQuery =
    "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_local_state', 'wsrep_cluster_state_uuid')";
constexpr const char* kVariablesQuery =
    "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('read_only', 'version', 'wsrep_reject_queries', "
    "'wsrep_sst_donor_rejects_queries', 'log_bin', 'gtid_mode', "
    "'group_replication_group_name', 'group_replication_single_primary_mode')";
// SHOW would cut long values. gtid_current_pos is of no use, because it can go back.
constexpr const char* kMariadbGtidQuery = "SELECT @@gtid_binlog_pos, @@gtid_binlog_state, @@gtid_slave_pos";
constexpr const char* kMysqlGtidQuery = "SELECT @@global.gtid_executed";
constexpr const char* kMembersQuery =
    "SELECT MEMBER_ID = @@server_uuid, MEMBER_STATE, MEMBER_ROLE FROM performance_schema.replication_group_members";
constexpr const char* kGroupLagQuery =
    "SELECT GREATEST(0, COALESCE(MAX(TIMESTAMPDIFF(SECOND, APPLYING_TRANSACTION_ORIGINAL_COMMIT_TIMESTAMP, NOW(6))), "
    "0)) "
    "FROM performance_schema.replication_applier_status_by_worker WHERE APPLYING_TRANSACTION <> ''";

std::string_view variable(const sql::Rows& variables, std::string_view name) {
    for (std::size_t row = 0; row < variables.values.size(); ++row)
        if (variables.at(row, 0) == name) return variables.at(row, 1);
    return {};
}

std::optional<Position> position_in(const sql::Rows& gtids, bool is_mariadb) {
    if (gtids.values.empty()) return std::nullopt;
    if (is_mariadb) return sql::mariadb_position(gtids.at(0, 0), gtids.at(0, 1), gtids.at(0, 2));
    return sql::mysql_position(gtids.at(0, 0));
}

Verdict outside_group(std::string why) {
    auto verdict = Verdict::bad(std::move(why), ServerCondition::outside_group);
    verdict.finding.role = ReportedRole::not_primary;
    return verdict;
}

class MysqlPlan final : public sql::SqlPlan {
public:
    bool galera = false;
    std::optional<bool> group;  // absent: as the server is configured

private:
    [[nodiscard]] bool has_question() const override { return SqlPlan::has_question() || galera || group == true; }

    [[nodiscard]] sql::Answer<Verdict> ask_role(sql::Connection& connection, sql::Memory& memory) const override {
        const auto wanted = login.account.role;
        const bool only_logs_in = wanted == Role::any && !galera && group != true;
        const auto variables = connection.query(only_logs_in ? "SELECT 1" : kVariablesQuery);
        if (!variables) return std::unexpected(variables.error());
        if (only_logs_in) return Verdict::good("logged in");
        if (variable(*variables, "read_only").empty()) return Verdict::bad("has no variable read_only");

        if (galera) return ask_galera(connection, *variables);
        if (group.value_or(!variable(*variables, "group_replication_group_name").empty()))
            return ask_group(connection, *variables);

        auto verdict = role_verdict(variable(*variables, "read_only") == "OFF", wanted);
        const bool is_mariadb = variable(*variables, "version").contains("MariaDB");
        if (is_mariadb || (variable(*variables, "log_bin") == "ON" && variable(*variables, "gtid_mode") == "ON")) {
            const auto gtids = ask_position(connection, is_mariadb ? kMariadbGtidQuery : kMysqlGtidQuery, memory);
            if (!gtids) return std::unexpected(gtids.error());
            verdict.position = position_in(*gtids, is_mariadb);
        }

        if (verdict.outcome != Outcome::ok || replica_.is_empty()) return verdict;
        return ask_replica(connection, verdict, is_mariadb);
    }

    [[nodiscard]] sql::Answer<Verdict> ask_galera(sql::Connection& connection, const sql::Rows& variables) const {
        constexpr std::uint64_t kOutside = 0, kDonor = 2, kJoined = 3, kSynced = 4;
        const auto status = connection.query(kGaleraQuery);
        if (!status) return std::unexpected(status.error());
        const auto state = parse_number(variable(*status, "wsrep_local_state"));
        if (!state) return Verdict::bad("is no Galera node");
        if (variable(variables, "wsrep_reject_queries").starts_with("ALL"))
            return Verdict::bad("has wsrep_reject_queries");

        auto verdict = Verdict::good("is synced");
        if (login.account.role != Role::any)
            verdict = role_verdict(variable(variables, "read_only") == "OFF", login.account.role, false);
        if (*state != kOutside)
            verdict.position = model::GaleraPosition{hash_of(variable(*status, "wsrep_cluster_state_uuid"))};
        if (*state == kSynced) return verdict;

        const auto why = fmt::format("is not synced: wsrep_local_state is {}", *state);
        const bool can_serve =
            verdict.outcome == Outcome::ok && variable(variables, "wsrep_sst_donor_rejects_queries") != "ON";
        // A donor is Joined while it catches up after the transfer.
        const bool is_donor = can_serve && (*state == kDonor || *state == kJoined);
        auto failed = Verdict::bad(why, *state == kOutside ? ServerCondition::outside_group : ServerCondition::unfit);
        if (is_donor) failed.finding.condition = ServerCondition::donor;
        failed.position = verdict.position;
        return failed;
    }

    [[nodiscard]] sql::Answer<Verdict> ask_group(sql::Connection& connection, const sql::Rows& variables) const {
        const auto members = connection.query(kMembersQuery);
        if (!members) return std::unexpected(members.error());

        const auto all = members->values.size();
        std::size_t own = all, reached = 0;
        for (std::size_t row = 0; row < all; ++row) {
            if (members->at(row, 0) == "1") own = row;
            if (members->at(row, 1) == "ONLINE" || members->at(row, 1) == "RECOVERING") ++reached;
        }

        if (own == all) return outside_group("is in no replication group");
        if (members->at(own, 1) != "ONLINE")
            return outside_group(fmt::format("is {} in its replication group", excerpt(members->at(own, 1))));
        if (2 * reached <= all)
            return outside_group(fmt::format("reaches only {} of the {} members of its group", reached, all));
        if (login.account.role == Role::any) return Verdict::good("is online in its group");

        // A new primary stays read-only until it has applied the writes of the former one.
        const bool is_primary = members->at(own, 2) == "PRIMARY" && variable(variables, "read_only") == "OFF";
        auto verdict = role_verdict(is_primary, login.account.role,
                                    variable(variables, "group_replication_single_primary_mode") != "OFF");
        verdict.finding.source = RoleSource::manager;
        if (verdict.outcome != Outcome::ok || !replica_.max_lag) return verdict;

        const auto lag = connection.query(kGroupLagQuery);
        if (!lag) return std::unexpected(lag.error());
        return replica_.apply(std::move(verdict), true, parse_number(lag->at(0, 0)));
    }

    // Each source has a row, and the worst one counts. MySQL 8.0.22 has renamed the statement and its columns.
    [[nodiscard]] sql::Answer<Verdict> ask_replica(sql::Connection& connection, const Verdict& verdict,
                                                   bool is_mariadb) const {
        auto sources = connection.query(is_mariadb ? "SHOW ALL SLAVES STATUS" : "SHOW REPLICA STATUS");
        if (!sources && sources.error().code == "1064") sources = connection.query("SHOW SLAVE STATUS");
        if (!sources && !replica_.max_lag && condition_of(sources.error()) == ServerCondition::login_refused)
            return passed_despite(verdict, verdict_of(sources.error()));
        if (!sources) return std::unexpected(sources.error());

        if (sources->values.empty()) return replica_.apply(verdict, false, std::nullopt);
        for (std::size_t row = 0; row < sources->values.size(); ++row) {
            const auto value = [&](std::string_view name, std::string_view former_name) {
                const auto found = sources->named(row, name);
                return found.empty() ? sources->named(row, former_name) : found;
            };
            const bool replicates = value("Replica_IO_Running", "Slave_IO_Running") == "Yes" &&
                                    value("Replica_SQL_Running", "Slave_SQL_Running") == "Yes";
            auto result = replica_.apply(verdict, replicates,
                                         parse_number(value("Seconds_Behind_Source", "Seconds_Behind_Master")));
            if (result.outcome != Outcome::ok) return result;
        }
        return verdict;
    }

    [[nodiscard]] ServerCondition condition_of(const sql::Failure& error) const override {
        switch (parse_number(error.code).value_or(0)) {
            case 1040:  // max_connections
            case 1135:  // no thread
            case 1203:  // max_user_connections
            case 1226:  // a limit of the account
                return ServerCondition::full;
            case 1129:
                return ServerCondition::blocked;
            case 1045:  // access denied
            case 1698:
            case 1130:  // no account for this host
            case 1044:  // a right is missing
            case 1142:
            case 1143:
            case 1227:
            case 1820:  // the password has expired
            case 1862:
            case 3118:  // the account is locked
            case 3955:
            case 4150:
            case 4151:
            case 3159:  // require_secure_transport
                return ServerCondition::login_refused;
            case 1969:  // the time limit of the query
            case 3024:
                return ServerCondition::silent;
            default:
                return ServerCondition::unfit;
        }
    }
};

Result<PlanPtr> make_mysql(const Params& params) {
    auto plan = std::make_shared<MysqlPlan>();
    plan->galera = value_or<bool>(params, "galera", false);
    if (const auto* group = param<bool>(params, "group_replication")) plan->group = *group;
    plan->demands_group = plan->group.value_or(false);

    auto valid = refuse_keys(params, {"interface", "fwmark", "via"},
                             "is not possible, because MariaDB Connector/C opens the socket; remove it");
    if (valid && plan->galera)
        valid = refuse_keys(params, {"group_replication", "max_lag", "require_replication"},
                            "does not apply to Galera; remove it");
    if (valid) valid = plan->read(params, "lvsd", "");
    if (!valid) return std::unexpected(valid.error());
    return plan;
}

}  // namespace

const Kind& mysql_kind() {
    static const auto keys = sql::with_common_keys(kMysqlKeys);
    static const Kind kind{
        {.kind = "mysql",
         .doc = "Logs in to MariaDB or MySQL with MariaDB Connector/C. Without the login the server would block the "
                "director. Create the account first, as in CREATE USER 'lvsd'@'192.0.2.%'. A server with `read_only` "
                "is a replica. A verified certificate must be issued for the address of the server. The check cannot "
                "have `interface`, `fwmark` or `via`.",
         .keys = keys,
         .speaks = speaks_tcp,
         .servers = kMysqlServers,
         .port = 3306,
         .not_tcp = "MariaDB and MySQL block a client after 100 connections without a login; use the kind \"mysql\""},
        make_mysql,
        {.tls = Layers::Tls::never}};
    return kind;
}

}  // namespace lvs::checkers
