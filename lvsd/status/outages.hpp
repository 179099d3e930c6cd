// SPDX-License-Identifier: GPL-2.0-or-later
//
// Joins the alerts of all directors into one list, in which an outage has one alert with the others below it. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "lvsd/status/status.hpp"

namespace lvs::status {

// Returns each alert of the directors once, with `directors`, `affects_clients` and `is_secondary` set. The result depends
// only on the arguments, so all directors have the same.
//
// The alerts that affect clients come first, and then the order is that of their Impact. An alert is secondary to the
// first urgent one that concerns the same service, or that can have caused it on the same directors. Services that lose
// their servers within 30 s are one outage. That nobody would take over is secondary to any fault of a director.
//
// `reports` are sorted by director, and old ones do not count. `summaries` stand for the directors that send no report.
// `services` are those of the whole cluster.
[[nodiscard]] std::vector<Alert> join_alerts(const std::vector<DirectorReport>& reports,
                                             const std::vector<DirectorReport>& summaries, const Services& services);

// Returns the name of the service that an outage concerns: "*" for several, and an empty one for a fault of the directors.
// So nobody routes or silences an outage of several services as that of the first. `outage` is an alert of join_alerts()
// with its secondary ones.
[[nodiscard]] std::string service_of(std::span<const Alert> outage);

}  // namespace lvs::status
