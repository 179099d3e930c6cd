// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/exports.hpp"

#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/failover/announce/io/export_routes.hpp"

namespace lvs::director {

void ExportDriver::reconcile(const announce::Exports& desired, Duration interval) {
    if (desired_.table != 0 && desired_.table != desired.table) write({.table = desired_.table});
    if (desired.table == 0) failure_.clear();
    desired_ = desired;
    interval_ = interval;
    repair();
}

void ExportDriver::repair() {
    if (desired_.table == 0) return;
    write(desired_);
    timer_.expires_after(interval_);
    timer_.async_wait([this](error_code error) {
        if (!error) repair();
    });
}

void ExportDriver::write(const announce::Exports& exports) {
    using enum announce::Preference;
    std::set<announce::ExportRoute> routes;
    for (const auto& [address, level] : exports.levels)
        if (level != withdrawn)
            routes.insert({address, level == full ? announce::kFullMetric : announce::kLowPreferenceMetric});
    const auto written = announce::reconcile_export_routes(exports.table, routes);
    const auto failure = written ? "" : to_string(written.error());
    if (std::exchange(failure_, failure) == failure) return;
    emit_(written ? events::daemon_event(ev::announce_failed, Level::notice, "the routes to announce are right again")
                  : events::daemon_event(ev::announce_failed, Level::error, failure + ", trying again"));
}

}  // namespace lvs::director
