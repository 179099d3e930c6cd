// SPDX-License-Identifier: GPL-2.0-or-later
//
// Passes the engine's decisions to the reconciler, the event stream and the timers. Gives the engine the time, the VRRP
// roles and the kernel's table.
#include <algorithm>

#include "lvsd/director/io/director.hpp"
#include "lvsd/director/io/drivers/proxied_services.hpp"
#include "lvsd/runtime/route.hpp"

namespace lvs::director {
namespace {

constexpr Duration kDrainPoll = std::chrono::seconds(1);  // polls the connections of draining servers
constexpr Duration kSelfCheckInterval = std::chrono::seconds(1);

}  // namespace

void Director::apply_engine_changes(const engine::Changes& changes) {
    backlog_.add(monotonic_now(), changes);
    const auto is_of_override = [](const engine::Change& change) {
        return std::holds_alternative<engine::OverrideEnded>(change) ||
               std::holds_alternative<engine::OverrideMoved>(change);
    };
    if (std::ranges::any_of(changes, is_of_override)) store_overrides();
    if (!changes.empty()) routers_.update_service_trackers(engine_);
    push_desired();
    arm_engine();
    watch_drains();
}

// Runs at most once per turn of the loop, so a thousand check results make one batch.
void Director::push_desired() {
    if (push_scheduled_) return;
    push_scheduled_ = true;
    asio::post(loop_, [this] {
        push_scheduled_ = false;
        if (lifecycle_.is_ending() || !reconciler_) return;
        announce();
        configure_proxy();
        // While IPVS is missing, the reconciler has desired services that it does not own yet.
        const bool concerned = uses_ipvs() || !reconciler_->owned().empty() || !reconciler_->desired().empty();
        if (!concerned) return;
        const auto begin = monotonic_now();
        engine::Patch patch;
        for (const auto& key : engine_.take_dirty()) {
            const auto found = engine_.desired().find(key);
            patch.emplace_hint(patch.end(), key,
                               found == engine_.desired().end() ? std::nullopt : std::optional(found->second));
        }
        reconciler_->change_desired(std::move(patch));
        stats_.plan_duration.observe(monotonic_now() - begin);
    });
}

// The warden has copies of the listening sockets.
void Director::configure_proxy() {
    const auto obstacle = proxy_.obstacle();
    if (proxy_.configure(proxied_services(engine_, files_.certificates))) update_handoff();
    if (proxy_.obstacle() != obstacle) update_self_check();
}

// Call this before a configuration is applied. Otherwise a restart would remove the late-bound connections from the
// kernel.
void Director::update_late_binding(const model::Config& config, engine::Changes& changes) {
    auto& late = observed_.late_binding;
    if (late.detect(config, engine_.binds_late())) proxy_.join_late_binding();
    engine_.on_own_addresses(monotonic_now(), late.own_addresses(), changes);
    for (const auto family : {Family::ipv4, Family::ipv6})
        engine_.on_late_binding(monotonic_now(), family, late.support(family), changes);
}

void Director::arm_engine() {
    const auto due = engine_.deadline();
    if (!due || lifecycle_.is_ending()) {
        engine_timer_.cancel();
        return;
    }
    engine_timer_.expires_after(std::max(Duration{}, *due - monotonic_now()));
    engine_timer_.async_wait([this](error_code error) {
        if (error || lifecycle_.is_ending()) return;
        engine::Changes changes;
        engine_.advance(monotonic_now(), changes);
        apply_engine_changes(changes);
        schedule_publish();
    });
}

// ---- drains -----------------------------------------------------------------------------------------------

void Director::watch_drains() {
    if (drain_armed_ || lifecycle_.is_ending() || engine_.draining().empty()) return;
    drain_armed_ = true;
    drain_timer_.expires_after(kDrainPoll);
    drain_timer_.async_wait([this](error_code error) {
        drain_armed_ = false;
        if (error || lifecycle_.is_ending()) return;
        if (uses_ipvs() || !reconciler_->owned().empty()) reconciler_->reconcile_services(engine_.draining());
        const auto requests = [this](const std::string& service, const Endpoint& server) {
            return static_cast<std::uint32_t>(proxy_.total(service, proxy::stats_key(server)).active);
        };
        if (engine::Changes changes; engine_.on_proxy(monotonic_now(), requests, changes)) {
            apply_engine_changes(changes);
            schedule_publish();
        }
        watch_drains();
    });
}

void Director::on_table(const ipvs::Scope& scope) {
    if (lifecycle_.is_ending()) return;
    schedule_publish();  // counters and rates are new
    if (engine_.draining().empty()) return;
    engine::Changes changes;
    engine_.on_kernel(monotonic_now(), reconciler_->table(), changes, scope);
    apply_engine_changes(changes);
}

// ---- certificates -----------------------------------------------------------------------------------------

void Director::on_certificates(const CertificateFiles::News& news) {
    for (const auto& fault : news.faults)
        emit(events::daemon_event(ev::certificate_failed, Level::error, fault));
    if (news.has_changed) push_desired();
    stats_.certificates = files_.certificates.expiries();
    const auto fault = files_.certificates.faults().empty() ? "" : *files_.certificates.faults().begin();
    if (std::exchange(observed_.troubles.certificate, fault) != fault) schedule_publish();
    certificate_watch_.arm();
}

// ---- roles ------------------------------------------------------------------------------------------------

void Director::on_role(const std::string& router, Family family, bool is_master) {
    if (family == Family::ipv4) conflicts_.on_role(router, is_master);
    engine::Changes changes;
    engine_.on_role(monotonic_now(), router, family, is_master, changes);
    apply_engine_changes(changes);
}

// ---- ability ----------------------------------------------------------------------------------------------

// The kernel does not report sysctl changes, so this polls every second while there are services.
void Director::arm_self_check() {
    update_self_check();
    const auto before = observed_.late_binding;
    engine::Changes changes;
    update_late_binding(engine_.config(), changes);
    if (observed_.late_binding != before) {
        apply_engine_changes(changes);
        schedule_publish();
    }
    if (!proxy_.refusal().empty()) configure_proxy();
    if (std::exchange(observed_.troubles.listen, proxy_.refusal()) != proxy_.refusal()) schedule_publish();
    proxy_.reopen_logs();
    if (std::exchange(observed_.troubles.proxy, proxy_.trouble()) != proxy_.trouble()) schedule_publish();
    if (observed_.troubles.drift != kernel_watch_->repeated_drift()) schedule_publish();
    if (observed_.unheld.poll(is_local_address)) schedule_publish();
    if (engine_.config().services.empty()) return;
    self_check_timer_.expires_after(kSelfCheckInterval);
    self_check_timer_.async_wait([this](error_code error) {
        if (!error && !lifecycle_.is_ending()) arm_self_check();
    });
}

void Director::update_self_check() {
    if (lifecycle_.phase() != Phase::serving) return;
    SelfCheck::Inputs inputs;
    inputs.ipvs_error = kernel_watch_->status().last_error;
    inputs.checks_run = !checks_->lacks_workers();
    inputs.forwards4 = !self_check_.needs_forwarding(Family::ipv4) || forwards(Family::ipv4);
    inputs.forwards6 = !self_check_.needs_forwarding(Family::ipv6) || forwards(Family::ipv6);
    inputs.proxy_error = proxy_.obstacle();
    if (inputs.proxy_error.empty()) inputs.proxy_error = files_.certificates.obstacle(engine_.config());
    const bool changed = self_check_.update(monotonic_now(), inputs);
    if (changed) emit(unable_event(self_check_.why()));
    routers_.set_unable(self_check_.why());
    if (changed) announce();
    if (changed) schedule_publish();
}

void Director::apply_resolved_names() {
    if (!lifecycle_.is_running() || !written_) return;
    engine::Changes changes;
    engine_.configure(monotonic_now(), with_addresses(*written_, resolver_.known()), changes);
    self_check_.configure(engine_.config());
    routers_.update_service_trackers(engine_);  // also after a failed lookup, which changes nothing in the engine
    apply_engine_changes(changes);
    checks_->configure();
    update_handoff();
    start_routers_if_ready();
    schedule_publish();
}

void Director::reconcile_sync() {
    conn_sync_->reconcile_daemons();
    const auto compares = [](const state::Peer& peer) { return peer.connections.has_value(); };
    if (std::ranges::any_of(observed_.cluster.peers, compares)) reconciler_->want_counters();
    if (conn_sync_->runs_a_daemon()) kernel_watch_->set_sync_refresh_period();
}

}  // namespace lvs::director
