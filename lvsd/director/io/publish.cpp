// SPDX-License-Identifier: GPL-2.0-or-later
//
// Gathers the state from the parts, and publishes it as a snapshot.
#include "lvsd/director/io/director.hpp"
#include "lvsd/director/override_file.hpp"

namespace lvs::director {

void Daemon::touch() {
    if (life_.is_running()) display_.on_change(waits_for_kernel());
}

// Counters change constantly and trigger no snapshot, so a caller's request triggers one.
void Daemon::refresh() {
    if (!life_.is_running() || display_.is_fresh()) return;
    reconciler_->want_counters();
    display_.show();
}

// lvsctl gets the last counters and their age at once. This starts a new read for its next request.
void Daemon::count_for_screen() {
    if (life_.is_running() && uses_ipvs() && kernel_watch_->begin_counting()) reconciler_->look_now();
}

Display::Snapshot Daemon::show() {
    facts_.wall_offset_ns = steady_offset(facts_.wall_offset_ns, wall_offset_ns());
    facts_.ipvs = kernel_watch_->status();
    facts_.ipvs.refused = reconciler_->refused().size();
    facts_.ipvs.sync = sharing_->interface();
    facts_.troubles.sync = sharing_->trouble();
    facts_.troubles.sync_exposed = sharing_->exposure();
    facts_.troubles.drift = kernel_watch_->repeated_drift();
    const auto& config = engine_.config();
    facts_.ipvs.available =
        uses_ipvs() ? !kernel_watch_->has_failed() && reconciler_->is_settled() : !config.services.empty();
    if (!uses_ipvs() && !config.services.empty())  // the counts of lvsd-proxy are always fresh
        facts_.ipvs.counted = state::WallTime(Duration(wall_clock_ns()));
    facts_.unable = ability_.why();
    facts_.troubles.is_resuming = handover_.resumes();
    facts_.announced = announcer_.shown(engine_);
    facts_.faults.clear();
    for (const auto& [tracker, finding] : routers_.findings())
        facts_.faults.emplace(tracker, finding.why);
    facts_.cluster = directors_.status(facts_.wall_offset_ns);
    announcer_.describe(config, facts_.cluster);
    facts_.worker = checks_->measure();
    auto snapshot =
        std::make_shared<state::Snapshot>(build_snapshot(facts_, engine_, &checks_->workers(), &reconciler_->table(),
                                                         life_.has_served() ? routers_.service() : nullptr, &proxy_));
    recent_rates_.fill(facts_.ipvs.counted, snapshot->services);
    if (auto line = status_line(*snapshot); life_.has_served() && line != last_status_) {
        manager_.status(line);
        last_status_ = std::move(line);
    }
    bus_->update(snapshot);
    directors_.show(*snapshot, facts_.wall_offset_ns);
    sharing_->look();
    return snapshot;
}

}  // namespace lvs::director
