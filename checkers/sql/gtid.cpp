// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/sql/gtid.hpp"

#include <span>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers::sql {
namespace {

// Appends the ranges of one server, as in "UUID:1-5:TAG:7". A tag holds for the intervals behind it.
bool read_uuid_set(std::string_view text, model::GtidSet& set) {
    const auto parts = split_words(text, ":");
    if (parts.size() < 2) return false;

    const auto uuid = hash_of(parts.front());
    auto source = uuid;
    for (const auto part : std::span(parts).subspan(1)) {
        const auto dash = part.find('-');
        const auto first = parse_number(part.substr(0, dash));
        const auto last = dash == part.npos ? first : parse_number(part.substr(dash + 1));

        if (!first)
            source = uuid ^ hash_of(part);
        else if (last && *first <= *last)
            set.push_back({source, *first, *last});
        else
            return false;
    }
    return true;
}

// Appends GTIDs of the form DOMAIN-SERVER-NUMBER. Each stands for all transactions of its server up to that number.
bool read_gtid_list(std::string_view text, model::GtidSet& set) {
    for (const auto gtid : split_words(text, ", \n")) {
        const auto parts = split_words(gtid, "-");
        if (parts.size() != 3) return false;

        const auto domain = parse_number(parts[0]);
        const auto server = parse_number(parts[1]);
        const auto number = parse_number(parts[2]);
        if (!domain || !server || !number || *domain > UINT32_MAX || *server > UINT32_MAX) return false;
        set.push_back({*domain << 32U | *server, 1, *number});
    }
    return true;
}

}  // namespace

std::optional<model::Position> mysql_position(std::string_view executed) {
    model::MysqlPosition position;
    for (const auto uuid_set : split_words(executed, ", \n"))
        if (!read_uuid_set(uuid_set, position.executed)) return std::nullopt;

    if (position.executed.empty() || position.executed.size() > model::kMaxGtidRanges) return std::nullopt;
    return position;
}

std::optional<model::Position> mariadb_position(std::string_view gtid_binlog_pos, std::string_view gtid_binlog_state,
                                                std::string_view gtid_slave_pos) {
    model::MariadbPosition position;
    const bool is_valid = read_gtid_list(gtid_binlog_pos, position.logged) &&
                          read_gtid_list(gtid_binlog_state, position.applied) &&
                          read_gtid_list(gtid_slave_pos, position.applied);

    if (!is_valid || position.logged.size() + position.applied.size() > model::kMaxGtidRanges) return std::nullopt;
    return position;
}

}  // namespace lvs::checkers::sql
