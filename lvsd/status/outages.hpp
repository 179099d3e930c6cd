// SPDX-License-Identifier: GPL-2.0-or-later
//
// Joins the alerts of all directors into one list, in which an outage has one alert with the others below it. Pure.
#pragma once

#include <vector>

#include "lvsd/status/status.hpp"

namespace lvs::status {

// Returns each alert of the reports once, with `directors`, `affects_clients` and `is_secondary` set. The result depends
// only on the reports, so all directors have the same. Old reports do not count.
//
// The alerts that affect clients come first, and then the order is that of their Impact. An alert is secondary to the
// first urgent one that concerns the same service, or that can have caused it on the same directors. That nobody would
// take over is secondary to any outage.
//
// `has_other_master`: a director without a report has clients.
[[nodiscard]] std::vector<Alert> join_alerts(const std::vector<DirectorReport>& reports, bool has_other_master);

}  // namespace lvs::status
