// SPDX-License-Identifier: GPL-2.0-or-later
//
// Collects alerts, and sums up those of a kind beyond kMaxAlertsPerKind. Private to lvs_status. Pure.
#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "lvsd/status/alerts.hpp"

namespace lvs::status {

[[nodiscard]] const AlertKindRow& row_of(AlertKind kind);
[[nodiscard]] Impact impact_of(const Alert& alert);

class AlertList {
public:
    // Counts one more alert of this kind. Returns false if the list has no room for it.
    bool count(AlertKind kind) { return ++counts_[kind] <= kMaxAlertsPerKind; }

    // These two add an alert without counting it.
    void add(Alert alert) { alerts_.push_back(std::move(alert)); }
    void add(AlertKind kind, WallTime since, std::string_view summary, std::string_view detail,
             std::string_view command, HostFault possible_cause = HostFault::none);

    // Counts an alert, and adds it if there is room. It may be one that take() of another list has returned.
    void merge(const Alert& alert);

    // Returns the alerts that were added so far.
    [[nodiscard]] const std::vector<Alert>& added() const { return alerts_; }

    // Returns the alerts, in the order of their Impact. For each kind that has lacked room, one alert stands for the rest.
    // Its `since` is that of the newest one that merge() has left out.
    [[nodiscard]] std::vector<Alert> take();

private:
    std::map<AlertKind, std::size_t> counts_;
    std::map<AlertKind, WallTime> newest_left_out_;
    std::vector<Alert> alerts_;
};

}  // namespace lvs::status
