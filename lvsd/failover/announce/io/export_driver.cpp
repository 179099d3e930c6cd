// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/announce/io/export_driver.hpp"

#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/failover/announce/io/export_routes.hpp"

namespace lvs::director {

void ExportDriver::reconcile(const Desired& desired) {
    if (!applied_.is_due(desired.exports)) return;

    const auto& next = desired.exports.value;
    const bool leaves_table = exports_.table != 0 && exports_.table != next.table;
    if (leaves_table) write({.table = exports_.table});
    if (next.table == 0) failure_.clear();

    exports_ = next;
    interval_ = desired.config->global.reconcile_interval;
    repair();
}

// The warden guards the routes from now on. After a final stop they are withdrawn, like any that are not desired.
void ExportDriver::stop(const Desired& desired) {
    if (desired.ending.detaches) exports_ = {};
}

void ExportDriver::repair() {
    if (exports_.table == 0) return;

    write(exports_);
    timer_.start(interval_, [this] { repair(); });
}

void ExportDriver::write(const announce::Exports& exports) {
    using enum announce::Preference;
    std::set<announce::ExportRoute> routes;
    for (const auto& [address, level] : exports.levels)
        if (level != withdrawn)
            routes.insert({address, level == full ? announce::kFullMetric : announce::kLowPreferenceMetric});

    const auto written = announce::reconcile_export_routes(exports.table, routes);
    const auto failure = written ? "" : to_string(written.error());
    if (failure_ == failure) return;

    failure_ = failure;
    emit_(written ? events::daemon_event(ev::announce_failed, Level::notice, "the routes to announce are right again")
                  : events::daemon_event(ev::announce_failed, Level::error, failure + ", trying again"));
}

}  // namespace lvs::director
