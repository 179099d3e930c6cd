// SPDX-License-Identifier: GPL-2.0-or-later
//
// Gathers the state from the parts, and publishes it as a snapshot.
#include "lvsd/director/io/director.hpp"
#include "lvsd/director/override_file.hpp"

namespace lvs::director {

void Director::schedule_publish() {
    if (lifecycle_.is_running()) publisher_.on_change(waits_for_kernel());
}

// Counters change constantly and trigger no snapshot, so a caller's request triggers one.
void Director::refresh() {
    if (!lifecycle_.is_running() || publisher_.is_fresh()) return;
    reconciler_->want_counters();
    publisher_.show();
}

// lvsctl gets the last counters and their age at once. This starts a new read for its next request.
void Director::count_for_screen() {
    if (lifecycle_.is_running() && uses_ipvs() && kernel_watch_->begin_counting()) reconciler_->reconcile_now();
}

StatusPublisher::Snapshot Director::show() {
    observed_.wall_offset_ns = steady_offset(observed_.wall_offset_ns, wall_offset_ns());
    observed_.ipvs = kernel_watch_->status();
    observed_.ipvs.refused = reconciler_->refused().size();
    observed_.ipvs.sync = conn_sync_->interface();
    observed_.troubles.sync = conn_sync_->trouble();
    observed_.troubles.sync_exposed = conn_sync_->exposure();
    observed_.troubles.drift = kernel_watch_->repeated_drift();
    const auto& config = engine_.config();
    observed_.ipvs.available =
        uses_ipvs() ? !kernel_watch_->has_failed() && reconciler_->is_settled() : !config.services.empty();
    if (!uses_ipvs() && !config.services.empty())  // the counts of lvsd-proxy are always fresh
        observed_.ipvs.counted = state::WallTime(Duration(wall_clock_ns()));
    observed_.unable = self_check_.why();
    observed_.troubles.is_resuming = handoff_store_.resumes();
    observed_.announced = announcer_.shown(engine_);
    observed_.faults.clear();
    for (const auto& [tracker, result] : routers_.results())
        observed_.faults.emplace(tracker, result.why);
    observed_.cluster = peer_channel_.status(observed_.wall_offset_ns);
    announcer_.describe(config, observed_.cluster);
    observed_.worker = checks_->measure();
    auto snapshot = std::make_shared<state::Snapshot>(
        build_snapshot(observed_, engine_, &checks_->workers(), &reconciler_->table(),
                       lifecycle_.has_served() ? routers_.service() : nullptr, &proxy_));
    recent_rates_.fill(observed_.ipvs.counted, snapshot->services);
    if (auto line = status_line(*snapshot); lifecycle_.has_served() && line != last_status_) {
        manager_.status(line);
        last_status_ = std::move(line);
    }
    bus_->update(snapshot);
    peer_channel_.show(*snapshot, observed_.wall_offset_ns);
    conn_sync_->reconcile();
    return snapshot;
}

}  // namespace lvs::director
