// SPDX-License-Identifier: GPL-2.0-or-later
//
// postgres: logs in, and asks for the role with a query. The parameter in_hot_standby would save the query, but
// PgBouncer repeats an old value. Source: "PostgreSQL Error Codes" in its manual.
#include "checkers/sql/sql.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array kPostgresKeys{KeySpec{.key = "user",
                                           .shown_to = Audience::everybody,
                                           .fallback = "postgres",
                                           .min = 1,
                                           .max = 63,
                                           .doc = "The account to log in with. It needs no rights. Without `role`, "
                                                  "`query` and `password_file`, a server that "
                                                  "asks for a password is healthy.",
                                           .example = "\"lvsd\""},
                                   KeySpec{.key = "database",
                                           .shown_to = Audience::everybody,
                                           .fallback = "postgres",
                                           .min = 1,
                                           .max = 63,
                                           .doc = "The database to connect to.",
                                           .example = "\"app\""},
                                   KeySpec{.key = "server_name",
                                           .shown_to = Audience::everybody,
                                           .doc = "The name to send (SNI) and to expect in the certificate.",
                                           .example = "\"db.example.org\"",
                                           .otherwise = "the address of the server"}};
constexpr std::array kPostgresServers{
    ServerNote{"PostgreSQL", "1 line in the log", "A check of kind postgres costs none if pg_hba.conf allows it."}};

// Whether the replica replicates, and its lag in seconds. An account without rights sees the row of the WAL receiver,
// but not its columns. A connected replica that has replayed all it got has no lag, however old the last transaction
// is.
constexpr const char* kReplicationQuery =
    "select receives and not pg_is_wal_replay_paused(), "
    "case when receives and pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn() then 0 else greatest(0, "
    "extract(epoch from now() - coalesce(pg_last_xact_replay_timestamp(), pg_postmaster_start_time())))::bigint end "
    "from (select exists (select from pg_stat_wal_receiver) as receives) as receiver";

class PostgresPlan final : public sql::SqlPlan {
    [[nodiscard]] sql::Answer<Verdict> ask_role(sql::Connection& connection) const override {
        const auto wanted = login.account.role;
        const auto recovery =
            connection.query(wanted == Role::any ? "select 1" : "select pg_catalog.pg_is_in_recovery()");
        if (!recovery) return std::unexpected(recovery.error());
        if (wanted == Role::any) return Verdict::good("logged in");

        if (recovery->at(0, 0) != "t" && recovery->at(0, 0) != "f") return Verdict::bad("does not say its role");
        auto verdict = role_verdict(recovery->at(0, 0) == "f", wanted);
        if (verdict.outcome != Outcome::ok || replica_.is_empty()) return verdict;

        const auto state = connection.query(kReplicationQuery);
        if (!state) return std::unexpected(state.error());
        return replica_.apply(std::move(verdict), state->at(0, 0) == "t", parse_number(state->at(0, 1)));
    }

    [[nodiscard]] ServerCondition condition_of(const sql::Failure& error) const override {
        if (error.code == "53300") return ServerCondition::full;
        if (error.code.starts_with("28") || error.code == "42501") return ServerCondition::login_refused;
        if (error.code == "57014") return ServerCondition::silent;  // statement_timeout
        if (error.code != "08P01") return ServerCondition::unfit;
        // PgBouncer has this one code for all its errors.
        if (error.text.contains("no more connections allowed")) return ServerCondition::full;
        return error.text.contains("authentication failed") ? ServerCondition::login_refused : ServerCondition::unfit;
    }
};

Result<PlanPtr> make_postgres(const Params& params) {
    const auto possible = refuse_keys(params, {"source", "interface", "fwmark", "via"},
                                      "is not possible, because libpq opens the socket; remove it");
    if (!possible) return std::unexpected(possible.error());
    auto plan = std::make_shared<PostgresPlan>();
    if (auto valid = plan->read(params, "postgres", "postgres"); !valid) return std::unexpected(valid.error());
    return plan;
}

}  // namespace

const Kind& postgres_kind() {
    static const auto keys = sql::with_common_keys(kPostgresKeys);
    static const Kind kind{
        {.kind = "postgres",
         .doc = "Logs in to PostgreSQL with libpq. pg_hba.conf must allow the address of the director, by any method "
                "but Kerberos and OAuth. The check fails while the server starts or stops. With `role` it asks "
                "pg_is_in_recovery(). It cannot have `source`, `interface`, `fwmark` or `via`.",
         .keys = keys,
         .speaks = speaks_tcp,
         .servers = kPostgresServers},
        make_postgres,
        {.tls = Layers::Tls::in_library}};
    return kind;
}

}  // namespace lvs::checkers
