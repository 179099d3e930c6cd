// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds in the state of this director everything that needs an operator. cluster_view.hpp adds the alerts of the others.
// Every screen shows that one list, so none is green while another one is red. Pure.
//
// The texts of an alert contain no age, so it compares equal as long as it lasts. lvsd/api/dbus/api.md lists the kinds.
#pragma once

#include "lvsd/status/problems.hpp"

namespace lvs::status {

// Sets the state `failing` and adds `why` to the reason. It does nothing if the state is that or worse already, or if
// the service is leaving.
void mark_as_failing(Service& service, std::string_view why);

// Computes `alerts` and `overrides` of the service. If its clients fail by one of the alerts, it becomes `failing`.
// If it is up but has several primaries, it becomes `degraded`.
void sum_up(Service& service, WallTime now);

// Computes `alerts` and `totals` of the daemon. Each service must be summed up already; no server is read again.
void sum_up(Snapshot& snapshot, const Problems& problems = {}, const HostCommands& host = kWithSystemd);

inline constexpr std::size_t kMaxAlertsPerKind = 8;  // further alerts of a kind are summed up in one

// Returns the sums over the services.
[[nodiscard]] Totals totals_of(const Services& services);

}  // namespace lvs::status
