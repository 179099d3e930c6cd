// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/position.hpp"

#include <algorithm>
#include <functional>

#include "lvsd/base/overloaded.hpp"

namespace lvs::model {
namespace {

// ---- sets of GTIDs ----------------------------------------------------------------------------------------

// Returns the number of transactions in `wanted` that `set` lacks.
std::uint64_t count_missing(const GtidSet& set, const GtidSet& wanted) {
    std::uint64_t missing = 0;
    for (const auto& range : wanted) {
        auto first_missing = range.first;
        for (const auto& own : set) {
            const bool has_beginning = own.source == range.source && own.first <= range.first;
            if (has_beginning) first_missing = std::max(first_missing, own.last + 1);
        }
        if (first_missing <= range.last) missing += range.last - first_missing + 1;
    }
    return missing;
}

// Returns whether `wanted` has a higher number than `set` in any log. `log_of` maps the source of a range to its log.
bool has_later_number(const GtidSet& wanted, const GtidSet& set, auto log_of) {
    return std::ranges::any_of(wanted, [&](const GtidRange& range) {
        return std::ranges::none_of(set, [&](const GtidRange& own) {
            return log_of(own.source) == log_of(range.source) && own.last >= range.last;
        });
    });
}

bool share_a_source(const GtidSet& a, const GtidSet& b) {
    return std::ranges::find_first_of(a, b, {}, &GtidRange::source, &GtidRange::source) != a.end();
}

std::uint64_t domain_of(std::uint64_t source) {
    return source >> 32U;
}

// ---- one rule for each database ---------------------------------------------------------------------------

Lineage compare(const PostgresPosition& primary, const PostgresPosition& last) {
    if (primary.system_identifier != last.system_identifier) return Lineage::foreign;
    if (primary.start_time == last.start_time && primary.timeline == last.timeline) return Lineage::same_server;
    if (primary.timeline < last.timeline) return Lineage::forked;

    // One data folder can move between hosts. But a server that was promoted onto this timeline is a second branch.
    if (primary.timeline == last.timeline) {
        if (primary.switch_point) return Lineage::forked;
        return primary.lsn < last.lsn ? Lineage::stale : Lineage::same_folder;
    }

    // The number of a later timeline does not say from which one it has branched off.
    if (primary.timeline != last.timeline + 1 || !primary.switch_point) return Lineage::unknown;
    return *primary.switch_point >= last.lsn ? Lineage::heir : Lineage::behind;
}

// Redis also takes a new ID when it restarts, and when its first replica comes. So a strange ID proves nothing.
Lineage compare(const RedisPosition& primary, const RedisPosition& last) {
    if (primary.run_id == last.run_id) return Lineage::same_server;
    if (primary.replid2 == last.replid) return primary.second_offset > last.offset ? Lineage::heir : Lineage::behind;
    return last.has_keys && !primary.has_keys ? Lineage::foreign : Lineage::unknown;
}

// Further GTIDs do not count against a server, because FLUSH makes one even on a replica.
Lineage compare(const MysqlPosition& primary, const MysqlPosition& last) {
    if (!share_a_source(primary.executed, last.executed)) return Lineage::foreign;
    return count_missing(primary.executed, last.executed) == 0 ? Lineage::heir : Lineage::behind;
}

// Without a binary log, the position of a primary stands still while it takes writes.
Lineage compare(const MariadbPosition& primary, const MariadbPosition& last) {
    if (last.logged.empty()) return Lineage::unknown;
    if (primary.applied.empty()) return Lineage::foreign;
    return count_missing(primary.applied, last.logged) == 0 ? Lineage::heir : Lineage::behind;
}

// The sequence number of Galera is of no use, because each bootstrap of an old copy raises it.
Lineage compare(const GaleraPosition& node, const GaleraPosition& last) {
    return node.cluster_uuid == last.cluster_uuid ? Lineage::unknown : Lineage::foreign;
}

template <class One, class Other>
Lineage compare(const One& /*primary*/, const Other& /*last*/) {
    return Lineage::unknown;
}

// Until a commit, PostgreSQL flushes only whole pages. So the last record may be cut, and no standby can replay it yet.
std::uint64_t replayable_part(std::uint64_t flushed) {
    constexpr std::uint64_t kPage = 8192, kLongRecord = 8 * kPage;
    return flushed % kPage == 0 ? flushed - std::min(flushed, kLongRecord) : flushed;
}

}  // namespace

Lineage lineage_of(const Position& primary, const Position& last) {
    return std::visit([](const auto& own, const auto& other) { return compare(own, other); }, primary, last);
}

// A former primary of PostgreSQL can start as a standby that never connects, because nobody has run pg_rewind.
bool copies(const Position& replica, const Position& primary) {
    const Overloaded rule{
        [](const PostgresPosition& own, const PostgresPosition& other) {
            return own.system_identifier == other.system_identifier && own.replicates;
        },
        [](const RedisPosition& own, const RedisPosition& other) { return own.replid == other.replid; },
        [](const auto& /*own*/, const auto& /*other*/) { return false; }};
    return std::visit(rule, replica, primary);
}

// A replica with GTIDs has diverged if it both lacks some of the primary's and has others. It cannot catch up.
bool follows(const Position& replica, const Position& last) {
    if (process_of(replica)) return copies(replica, last);

    const auto lineage = lineage_of(replica, last);
    const bool has_diverged = lineage == Lineage::behind && lineage_of(last, replica) == Lineage::behind;
    return lineage != Lineage::foreign && !has_diverged;
}

bool lags_behind(const Position& replica, const Position& target) {
    const Overloaded rule{[](const PostgresPosition& own, const PostgresPosition& other) {
                              return own.system_identifier == other.system_identifier &&
                                     own.lsn < replayable_part(other.lsn);
                          },
                          [](const RedisPosition& own, const RedisPosition& other) {
                              return own.replid == other.replid && own.offset < other.offset;
                          },
                          [](const MysqlPosition& own, const MysqlPosition& other) {
                              return share_a_source(own.executed, other.executed) &&
                                     has_later_number(other.executed, own.executed, std::identity());
                          },
                          [](const MariadbPosition& own, const MariadbPosition& other) {
                              return !own.applied.empty() && has_later_number(other.logged, own.applied, domain_of);
                          },
                          [](const auto& /*own*/, const auto& /*last*/) { return false; }};
    return std::visit(rule, replica, target);
}

std::optional<std::uint64_t> process_of(const Position& position) {
    if (const auto* postgres = std::get_if<PostgresPosition>(&position))
        return postgres->system_identifier ^ postgres->start_time;
    if (const auto* redis = std::get_if<RedisPosition>(&position)) return redis->run_id;
    return std::nullopt;
}

Gap gap_of(const Position& primary, const Position& last) {
    const Overloaded rule{[](const PostgresPosition& own, const PostgresPosition& other) {
                              return Gap{other.lsn - own.switch_point.value_or(own.lsn), "bytes"};
                          },
                          [](const RedisPosition& own, const RedisPosition& other) {
                              return Gap{other.offset + 1 - own.second_offset, "bytes"};
                          },
                          [](const MysqlPosition& own, const MysqlPosition& other) {
                              return Gap{count_missing(own.executed, other.executed), "transactions"};
                          },

                          [](const auto& /*own*/, const auto& /*last*/) { return Gap{}; }};
    return std::visit(rule, primary, last);
}

bool lacks_only_housekeeping(const Position& primary, const Position& last) {
    constexpr std::uint64_t kIdleBytes = 512;
    const bool counts_bytes =
        std::holds_alternative<PostgresPosition>(primary) || std::holds_alternative<RedisPosition>(primary);
    return counts_bytes && gap_of(primary, last).size <= kIdleBytes;
}

}  // namespace lvs::model
