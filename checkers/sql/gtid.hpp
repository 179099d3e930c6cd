// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the global transaction IDs of MySQL and of MariaDB. Sources: the chapters on GTIDs in their manuals.
#pragma once

#include <optional>
#include <string_view>

#include "lvsd/config/model/position.hpp"

namespace lvs::checkers::sql {

// Both return nothing if a text is malformed, or if there are more than model::kMaxGtidRanges ranges.

// Reads gtid_executed, such as "UUID:1-5:9,\nUUID:1-3:TAG:1". An empty set gives no position.
[[nodiscard]] std::optional<model::Position> mysql_position(std::string_view executed);

// Reads the variables of these names. Each is a list such as "0-1-27,1-2-4", and may be empty.
[[nodiscard]] std::optional<model::Position> mariadb_position(std::string_view gtid_binlog_pos,
                                                              std::string_view gtid_binlog_state,
                                                              std::string_view gtid_slave_pos);

}  // namespace lvs::checkers::sql
