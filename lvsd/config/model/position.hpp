// SPDX-License-Identifier: GPL-2.0-or-later
//
// The position of a database server: which log of writes it has, and how much of it. Checks read positions, and the
// engine compares them when clients would move to another server.
//
// A position can show that a server has the writes of another one, or that it lacks them. Often it shows neither, as
// after a restart of Redis. docs/databases.md has the rules for operators.
//
// Identifiers are hash_of() the server's text, and 0 if it has none. Two positions of different databases show nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::model {

struct PostgresPosition {
    std::uint64_t system_identifier = 0;
    std::uint64_t start_time = 0;  // an identifier
    std::uint32_t timeline = 0;    // 0 on a standby, which does not tell it
    std::uint64_t lsn = 0;         // flushed by a primary, or replayed by a standby
    // The LSN at which the server was promoted. It is known only until the server restarts.
    std::optional<std::uint64_t> switch_point{};
    bool replicates = false;  // a standby that gets new WAL, by streaming or from an archive
    friend bool operator==(const PostgresPosition&, const PostgresPosition&) = default;
};

struct RedisPosition {  // from INFO
    std::uint64_t run_id = 0;
    std::uint64_t replid = 0;
    std::uint64_t offset = 0;
    std::uint64_t replid2 = 0;        // the ID of the master that this server has followed before its promotion
    std::uint64_t second_offset = 0;  // the first byte of that master's stream which it has not got
    bool has_keys = false;
    friend bool operator==(const RedisPosition&, const RedisPosition&) = default;
};

struct GtidRange {             // the transactions `first` to `last`, both included
    std::uint64_t source = 0;  // MySQL: an identifier of UUID and tag. MariaDB: the domain << 32 | the server_id
    std::uint64_t first = 0;
    std::uint64_t last = 0;
    friend bool operator==(const GtidRange&, const GtidRange&) = default;
};
using GtidSet = std::vector<GtidRange>;

// The most ranges in one position. A server with more has no position.
inline constexpr std::size_t kMaxGtidRanges = 40;

struct MysqlPosition {
    GtidSet executed;  // never empty
    friend bool operator==(const MysqlPosition&, const MysqlPosition&) = default;
};

struct MariadbPosition {
    GtidSet logged;   // gtid_binlog_pos; empty without `log_bin`
    GtidSet applied;  // gtid_binlog_state and gtid_slave_pos
    friend bool operator==(const MariadbPosition&, const MariadbPosition&) = default;
};

struct GaleraPosition {  // only a node in a primary component has one
    std::uint64_t cluster_uuid = 0;
    friend bool operator==(const GaleraPosition&, const GaleraPosition&) = default;
};

using Position = std::variant<PostgresPosition, RedisPosition, MysqlPosition, MariadbPosition, GaleraPosition>;

// How the data of a primary relates to the last position of another one, or to an earlier one of its own. From `behind`
// on, it lacks writes.
enum class Lineage : std::uint8_t {
    unknown,
    same_server,  // one process, perhaps behind another port
    same_folder,  // PostgreSQL has restarted on this data, perhaps on another host; but so looks a copy that has run ahead
    heir,         // it has every write that lvsd has seen
    behind,       // it lacks the last writes, as an asynchronous replica may after its promotion
    stale,        // an older copy that has started as a primary
    forked,       // it has parted from the other one earlier, and has gone on by itself
    foreign,      // it has other data, or none
};

// Returns whether a server with this lineage must not take over.
[[nodiscard]] constexpr bool is_wrong(Lineage lineage) {
    return lineage >= Lineage::stale;
}

// Compares the position of a primary with the last one of the server that has had the clients.
[[nodiscard]] Lineage lineage_of(const Position& primary, const Position& last);

// Returns whether the position of a replica shows that it gets the writes of this primary's history. GTIDs never do.
[[nodiscard]] bool copies(const Position& replica, const Position& primary);

// Returns whether the position of a replica allows that it copies the primary that was at `last`.
[[nodiscard]] bool follows(const Position& replica, const Position& last);

// Returns whether a replica still has to replay writes that a primary had at `target`. That is false for two unrelated
// positions.
[[nodiscard]] bool lags_behind(const Position& replica, const Position& target);

// Returns a number that is equal for all ports of one running server, or nothing if the position does not tell.
[[nodiscard]] std::optional<std::uint64_t> process_of(const Position& position);

struct Gap {
    std::uint64_t size = 0;
    std::string_view unit{};  // "bytes" or "transactions"
    friend bool operator==(const Gap&, const Gap&) = default;
};

// Returns how much a primary with Lineage::behind lacks. Not all of that need have been acknowledged.
// The size is 0 for MariaDB, whose servers share one sequence of numbers.
[[nodiscard]] Gap gap_of(const Position& primary, const Position& last);

// Returns whether a primary with Lineage::behind lacks so little that it need not be a write. PostgreSQL and Redis add to
// their logs also while they are idle.
[[nodiscard]] bool lacks_only_housekeeping(const Position& primary, const Position& last);

}  // namespace lvs::model
