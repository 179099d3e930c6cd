// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/alert_list.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace lvs::status {

const AlertKindRow& row_of(AlertKind kind) {
    const auto row = std::ranges::find(kAlertKinds, kind, &AlertKindRow::value);
    LVS_ASSERT(row != kAlertKinds.end());
    return *row;
}

Impact impact_of(const Alert& alert) {
    return row_of(alert.kind).impact;
}

void AlertList::add(AlertKind kind, WallTime since, std::string_view summary, std::string_view detail,
                    std::string_view command, HostFault possible_cause) {
    add({.summary = std::string(summary),
         .detail = std::string(detail),
         .command = std::string(command),
         .kind = kind,
         .since = since,
         .possible_cause = possible_cause});
}

void AlertList::merge(const Alert& alert) {
    if (alert.more != 0)
        counts_[alert.kind] += alert.more;
    else if (count(alert.kind))
        add(alert);
    else
        newest_left_out_[alert.kind] = std::max(newest_left_out_[alert.kind], alert.since);
}

std::vector<Alert> AlertList::take() {
    for (const auto& [kind, count] : std::exchange(counts_, {})) {
        if (count <= kMaxAlertsPerKind) continue;

        const auto more = count - kMaxAlertsPerKind;
        add(kind, newest_left_out_[kind], fmt::format("{} more {}", more, row_of(kind).rest), "", row_of(kind).list);
        alerts_.back().more = more;
    }

    for (auto& alert : alerts_)
        alert.is_urgent = impact_of(alert) != Impact::warning;
    std::ranges::stable_sort(alerts_, {}, impact_of);
    return std::exchange(alerts_, {});
}

}  // namespace lvs::status
