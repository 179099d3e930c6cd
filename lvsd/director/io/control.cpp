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

constexpr Duration kDrainLook = std::chrono::seconds(1);  // polls the connections of draining servers
constexpr Duration kAbilityLook = std::chrono::seconds(1);

}  // namespace

void Daemon::after_engine(const engine::Changes& changes) {
    backlog_.add(monotonic_now(), changes);
    const auto is_of_override = [](const engine::Change& change) {
        return std::holds_alternative<engine::OverrideEnded>(change) ||
               std::holds_alternative<engine::OverrideMoved>(change);
    };
    if (std::ranges::any_of(changes, is_of_override)) store_orders();
    if (!changes.empty()) routers_.tell_services(engine_);
    push_desired();
    arm_engine();
    watch_drains();
}

// Runs at most once per turn of the loop, so a thousand check results make one batch.
void Daemon::push_desired() {
    if (push_scheduled_) return;
    push_scheduled_ = true;
    asio::post(loop_, [this] {
        push_scheduled_ = false;
        if (life_.is_ending() || !reconciler_) return;
        announce();
        configure_proxy();
        // While IPVS is missing, the reconciler has desired services that it does not own yet.
        const bool concerned = uses_ipvs() || !reconciler_->owned().empty() || !reconciler_->desired().empty();
        if (!concerned) return;
        const auto begin = monotonic_now();
        engine::Patch patch;
        for (const auto& key : engine_.take_touched()) {
            const auto found = engine_.desired().find(key);
            patch.emplace_hint(patch.end(), key,
                               found == engine_.desired().end() ? std::nullopt : std::optional(found->second));
        }
        reconciler_->change_desired(std::move(patch));
        stats_.plan_duration.observe(monotonic_now() - begin);
    });
}

// The warden has copies of the listening sockets.
void Daemon::configure_proxy() {
    const auto obstacle = proxy_.obstacle();
    if (proxy_.configure(proxied_services(engine_, files_.certificates))) give_estate();
    if (proxy_.obstacle() != obstacle) look_at_ability();
}

// Call this before a configuration is applied. Otherwise a restart would remove the late-bound connections from the
// kernel.
void Daemon::look_at_late_binding(const model::Config& config, engine::Changes& changes) {
    auto& late = facts_.late_binding;
    if (late.look(config, engine_.binds_late())) proxy_.join_late_binding();
    engine_.on_own_addresses(monotonic_now(), late.own_addresses(), changes);
    for (const auto family : {Family::ipv4, Family::ipv6})
        engine_.on_late_binding(monotonic_now(), family, late.means(family), changes);
}

void Daemon::arm_engine() {
    const auto due = engine_.deadline();
    if (!due || life_.is_ending()) {
        engine_timer_.cancel();
        return;
    }
    engine_timer_.expires_after(std::max(Duration{}, *due - monotonic_now()));
    engine_timer_.async_wait([this](error_code error) {
        if (error || life_.is_ending()) return;
        engine::Changes changes;
        engine_.advance(monotonic_now(), changes);
        after_engine(changes);
        touch();
    });
}

// ---- drains -----------------------------------------------------------------------------------------------

void Daemon::watch_drains() {
    if (drain_armed_ || life_.is_ending() || engine_.draining().empty()) return;
    drain_armed_ = true;
    drain_timer_.expires_after(kDrainLook);
    drain_timer_.async_wait([this](error_code error) {
        drain_armed_ = false;
        if (error || life_.is_ending()) return;
        if (uses_ipvs() || !reconciler_->owned().empty()) reconciler_->look_at(engine_.draining());
        const auto requests = [this](const std::string& service, const Endpoint& server) {
            return static_cast<std::uint32_t>(proxy_.total(service, proxy::part_of(server)).active);
        };
        if (engine::Changes changes; engine_.on_proxy(monotonic_now(), requests, changes)) {
            after_engine(changes);
            touch();
        }
        watch_drains();
    });
}

void Daemon::on_table(const ipvs::Scope& scope) {
    if (life_.is_ending()) return;
    touch();  // counters and rates are new
    if (engine_.draining().empty()) return;
    engine::Changes changes;
    engine_.on_kernel(monotonic_now(), reconciler_->table(), changes, scope);
    after_engine(changes);
}

// ---- certificates -----------------------------------------------------------------------------------------

void Daemon::on_certificates(const CertificateFiles::News& news) {
    for (const auto& fault : news.faults)
        tell(events::daemon_event(ev::certificate_failed, Level::error, fault));
    if (news.has_changed) push_desired();
    stats_.certificates = files_.certificates.expiries();
    const auto fault = files_.certificates.faults().empty() ? "" : *files_.certificates.faults().begin();
    if (std::exchange(facts_.troubles.certificate, fault) != fault) touch();
    certificate_watch_.arm();
}

// ---- roles ------------------------------------------------------------------------------------------------

void Daemon::on_role(const std::string& router, Family family, bool is_master) {
    if (family == Family::ipv4) conflicts_.on_role(router, is_master);
    engine::Changes changes;
    engine_.on_role(monotonic_now(), router, family, is_master, changes);
    after_engine(changes);
}

// ---- ability ----------------------------------------------------------------------------------------------

// The kernel does not report sysctl changes, so this polls every second while there are services.
void Daemon::watch_ability() {
    look_at_ability();
    const auto before = facts_.late_binding;
    engine::Changes changes;
    look_at_late_binding(engine_.config(), changes);
    if (facts_.late_binding != before) {
        after_engine(changes);
        touch();
    }
    if (!proxy_.refusal().empty()) configure_proxy();
    if (std::exchange(facts_.troubles.listen, proxy_.refusal()) != proxy_.refusal()) touch();
    proxy_.look_at_logs();
    if (std::exchange(facts_.troubles.proxy, proxy_.trouble()) != proxy_.trouble()) touch();
    if (facts_.troubles.drift != kernel_watch_->repeated_drift()) touch();
    if (facts_.unheld.look(is_local_address)) touch();
    if (engine_.config().services.empty()) return;
    ability_timer_.expires_after(kAbilityLook);
    ability_timer_.async_wait([this](error_code error) {
        if (!error && !life_.is_ending()) watch_ability();
    });
}

void Daemon::look_at_ability() {
    if (life_.phase() != Phase::serving) return;
    Ability::Means means;
    means.ipvs_error = kernel_watch_->status().last_error;
    means.checks_run = !checks_->lacks_workers();
    means.forwards4 = !ability_.needs_forwarding(Family::ipv4) || forwards(Family::ipv4);
    means.forwards6 = !ability_.needs_forwarding(Family::ipv6) || forwards(Family::ipv6);
    means.proxy_error = proxy_.obstacle();
    if (means.proxy_error.empty()) means.proxy_error = files_.certificates.obstacle(engine_.config());
    const bool changed = ability_.look(monotonic_now(), means);
    if (changed) tell(unable_event(ability_.why()));
    routers_.set_unable(ability_.why());
    if (changed) announce();
    if (changed) touch();
}

void Daemon::follow_names() {
    if (!life_.is_running() || !written_) return;
    engine::Changes changes;
    engine_.configure(monotonic_now(), with_addresses(*written_, host_names_.known()), changes);
    ability_.configure(engine_.config());
    routers_.tell_services(engine_);  // also after a failed lookup, which changes nothing in the engine
    after_engine(changes);
    checks_->configure();
    give_estate();
    start_routers_if_ready();
    touch();
}

void Daemon::keep_sync() {
    sharing_->keep_daemons();
    const auto compares = [](const state::Peer& peer) { return peer.connections.has_value(); };
    if (std::ranges::any_of(facts_.cluster.peers, compares)) reconciler_->want_counters();
    if (sharing_->runs_a_daemon()) kernel_watch_->calm_templates();
}

}  // namespace lvs::director
