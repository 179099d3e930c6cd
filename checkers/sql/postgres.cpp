// SPDX-License-Identifier: GPL-2.0-or-later
//
// postgres: logs in, and asks for the role and the position. The parameter in_hot_standby would save the query, but
// PgBouncer repeats an old value. Source: "PostgreSQL Error Codes" in its manual.
#include <algorithm>

#include "checkers/sql/sql.hpp"
#include "lvsd/base/hash.hpp"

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

// An account without rights sees the row of the WAL receiver, but not its columns. pg_control_checkpoint() shows the old
// timeline for minutes after a promotion, so the name of the WAL file gives it.
constexpr const char* kWalQuery =
    "select pg_is_in_recovery() as is_standby, extract(epoch from pg_postmaster_start_time()) as start_time, "
    "case when not pg_is_in_recovery() then pg_current_wal_flush_lsn() - '0/0' end as flushed, "
    "case when not pg_is_in_recovery() then "
    "('x' || left(pg_walfile_name(pg_current_wal_flush_lsn()), 8))::bit(32)::bigint end as timeline, "
    "pg_last_wal_receive_lsn() - '0/0' as received, pg_last_wal_replay_lsn() - '0/0' as replayed, "
    "exists (select from pg_stat_wal_receiver) as has_receiver, "
    "case when pg_is_in_recovery() then pg_is_wal_replay_paused() end as is_paused, "
    "pg_last_xact_replay_timestamp() > pg_postmaster_start_time() as has_new_commit, "
    "greatest(0, extract(epoch from now() - coalesce(pg_last_xact_replay_timestamp(), "
    "pg_postmaster_start_time())))::bigint as commit_age";

// It stands alone, because some providers withhold this function.
constexpr const char* kIdentifierQuery = "select system_identifier from pg_control_system()";

struct WalState {
    model::PostgresPosition position;  // without the system identifier
    std::uint64_t received = 0;        // an LSN
    bool streams = false;              // it has a WAL receiver, and replay is not paused
    Duration commit_age{};             // the time since the last transaction that it has replayed
};

// Returns nothing if the rows lack a value, or if the server has been promoted since it has said its role.
std::optional<WalState> read_wal_state(const sql::Rows& rows, bool is_primary) {
    constexpr std::uint64_t kOldestCommit = 86400 * 2;  // seconds; beyond any `max_lag`
    const auto number = [&rows](std::string_view column) { return parse_number(rows.named(0, column)); };
    const auto is = [&rows](std::string_view column) { return rows.named(0, column) == "t"; };

    const auto lsn = number(is_primary ? "flushed" : "replayed");
    if (!lsn || is("is_standby") == is_primary) return std::nullopt;

    WalState state;
    state.position.start_time = hash_of(rows.named(0, "start_time"));
    state.position.timeline = static_cast<std::uint32_t>(number("timeline").value_or(0));
    state.position.lsn = *lsn;
    state.position.replicates = !is_primary && (is("has_receiver") || is("has_new_commit"));
    // After a crash, the replay LSN of a primary is the end of its own recovery. It then has no receive LSN.
    if (is_primary && number("received")) state.position.switch_point = number("replayed");

    state.received = number("received").value_or(0);
    state.streams = is("has_receiver") && !is("is_paused");
    state.commit_age = std::chrono::seconds(std::min(number("commit_age").value_or(0), kOldestCommit));
    return state;
}

// The age of the last commit is no lag, because a long transaction writes WAL without any. It only dates the WAL that
// was there before the first run.
bool is_late(const WalState& state, Duration max_lag, sql::Memory& memory) {
    auto received = state.position;
    received.lsn = state.received;

    if (!memory.lag) {
        memory.lag.emplace(max_lag);
        memory.lag->add(memory.now - state.commit_age, received);
    }
    memory.lag->add(memory.now, received);
    return memory.lag->is_exceeded(memory.now, state.position);
}

class PostgresPlan final : public sql::SqlPlan {
    [[nodiscard]] sql::Answer<Verdict> ask_role(sql::Connection& connection, sql::Memory& memory) const override {
        const auto wanted = login.account.role;
        const auto recovery =
            connection.query(wanted == Role::any ? "select 1" : "select pg_catalog.pg_is_in_recovery()");
        if (!recovery) return std::unexpected(recovery.error());
        if (wanted == Role::any) return Verdict::good("logged in");
        if (recovery->at(0, 0) != "t" && recovery->at(0, 0) != "f") return Verdict::bad("does not say its role");

        const bool is_primary = recovery->at(0, 0) == "f";
        auto verdict = role_verdict(is_primary, wanted);
        const bool has_rules = verdict.outcome == Outcome::ok && !replica_.is_empty();

        const auto wal = has_rules ? connection.query(kWalQuery) : ask_position(connection, kWalQuery, memory);
        if (!wal) return std::unexpected(wal.error());
        const auto state = read_wal_state(*wal, is_primary);
        if (!state) return has_rules ? replica_.apply(std::move(verdict), false, std::nullopt) : verdict;

        const auto identifier = ask_position(connection, kIdentifierQuery, memory);
        if (!identifier) return std::unexpected(identifier.error());
        if (!identifier->at(0, 0).empty()) {
            auto position = state->position;
            position.system_identifier = hash_of(identifier->at(0, 0));
            verdict.position = position;
        }

        return has_rules ? judge_standby(std::move(verdict), *state, memory) : verdict;
    }

    [[nodiscard]] Verdict judge_standby(Verdict verdict, const WalState& state, sql::Memory& memory) const {
        if (replica_.max_lag && is_late(state, *replica_.max_lag, memory))
            return failed_despite(verdict, "is over " + in_words(*replica_.max_lag) + " behind",
                                  ServerCondition::lagging);

        // A standby that does not stream knows of no newer WAL. So its data may be as old as its last commit.
        const auto lag = state.streams ? Duration{} : state.commit_age;
        return replica_.apply(std::move(verdict), state.streams, lag / std::chrono::seconds(1));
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
        {.tls = Layers::Tls::never}};
    return kind;
}

}  // namespace lvs::checkers
