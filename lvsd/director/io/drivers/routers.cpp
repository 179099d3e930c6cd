// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/routers.hpp"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "lvsd/director/io/drivers/notifier.hpp"
#include "lvsd/director/self_check.hpp"

namespace lvs::director {

Routers::Routers(asio::io_context& loop, const Resolver& resolver, std::string runner_path, Callbacks callbacks)
    : loop_(loop), resolver_(resolver), runner_path_(std::move(runner_path)), callbacks_(std::move(callbacks)) {}

Result<void> Routers::start(vrrp::Roles& roles) {
    vrrp_.emplace(vrrp::VrrpServiceOptions{.roles = &roles, .heartbeat = &heartbeat_});
    if (auto started = vrrp_->start(); !started) {
        vrrp_.reset();
        return fail_in("start the virtual routers", started.error());
    }
    events_.emplace(loop_, ::dup(vrrp_->event_fd()));
    watch_events();
    return {};
}

void Routers::watch_events() {
    events_->async_wait(asio::posix::stream_descriptor::wait_read, [this](error_code error) {
        if (error) return;
        for (const auto& event : vrrp_->drain())
            callbacks_.on_event(event);
        const auto lost = vrrp_->events_lost();
        if (const auto before = std::exchange(events_lost_, lost); lost != before)
            callbacks_.on_events_lost(lost - before);
        watch_events();
    });
}

Result<void> Routers::apply(const engine::Engine& engine, const std::set<std::string>& held) {
    if (!vrrp_) return {};
    const auto& config = engine.config();
    detect_module(config.global.restart_lease);
    vrrp_->set_garp_rate(config.global.garp_rate, config.global.garp_burst);
    const auto wanted = with_balancing(config, config.global.track_self_check && !config.services.empty());
    if (auto applied = vrrp_->apply(wanted, held, {{kBalancing, unable_.empty()}}); !applied) return applied;
    script_user_ = config.global.checker_user;
    if (!trackers_) make_trackers();
    // A tracker believes its first result at once. So that must be the current result of the service it watches now.
    trackers_->drop_service_trackers();
    update_service_trackers(engine);
    trackers_->configure(config.trackers);
    return {};
}

void Routers::set_unable(const std::string& why) {
    const bool was_able = unable_.empty();
    unable_ = why;
    if (vrrp_ && was_able != why.empty()) vrrp_->set_tracker(kBalancing, why.empty());
}

std::map<std::string, model::TrackerResult> Routers::results() const {
    auto out = trackers_ ? trackers_->results() : std::map<std::string, model::TrackerResult>();
    out[kBalancing] = {.good = unable_.empty(), .why = unable_};
    return out;
}

bool Routers::steer(const std::string& router, const std::string& action) {
    if (action == "hold") {
        vrrp_->hold(router);
    } else if (action == "release") {
        vrrp_->release(router);
    } else if (action == "failover") {
        vrrp_->failover(router);
    } else {
        return false;
    }
    return true;
}

void Routers::detach() {
    if (vrrp_) vrrp_->detach();
}

void Routers::stop() {
    if (vrrp_) {
        vrrp_->stop();
        for (const auto& event : vrrp_->drain())
            callbacks_.on_event(event);
    }
    if (trackers_) trackers_->stop();
    if (runner_) runner_->stop();
    if (events_) events_->close();
}

// ---- trackers -----------------------------------------------------------------------------------------------

void Routers::make_trackers() {
    trackers_.emplace(
        loop_,
        [this](const model::Tracker& tracker, const model::TrackerResult& result) { on_result(tracker, result); },
        [this](const model::Tracker& tracker, TrackerSources::Done done) { run_script(tracker, std::move(done)); });
}

void Routers::on_result(const model::Tracker& tracker, const model::TrackerResult& result) {
    vrrp_->set_tracker(tracker.name, result.good);
    const auto [told, is_new] = reported_.try_emplace(tracker.name, !tracker.invert);  // no event if it starts as up
    if (std::exchange(told->second, result.good) != result.good) callbacks_.on_tracker(tracker, result);
}

// A reload does not cancel a running script. If its tracker is gone by then, the result is ignored.
void Routers::run_script(const model::Tracker& tracker, TrackerSources::Done done) {
    if (!runner_) runner_ = std::make_unique<runner::Runner>(loop_, runner::Runner::Options{.program = runner_path_});
    const auto& user = tracker.user.empty() ? script_user_ : tracker.user;
    runner::Command command{.argv = tracker.script, .user = or_nobody(user), .timeout = tracker.timeout};
    runner_->run("tracker/" + tracker.name, std::move(command),
                 [done = std::move(done)](const runner::CommandEnd& end) {
                     if (end.is_own_fault()) return done(std::nullopt);
                     done(model::TrackerResult{.good = end.is_success(),
                                               .why = end.is_success() ? "" : "the script " + to_string(end),
                                               .output = end.output + end.errors,
                                               .took = end.took});
                 });
}

// Only the quorum counts: a sorry server is no reason to keep an address. A service that a reload has added is reported
// only when it has its quorum or all its servers were looked up and checked.
void Routers::update_service_trackers(const engine::Engine& engine) {
    const auto is_service = [](const auto& tracker) { return tracker.kind == model::Tracker::Kind::service; };
    if (!trackers_) return;
    if (std::ranges::none_of(engine.config().trackers, is_service)) return trackers_->forget_services({});
    std::set<std::string_view> kept;
    const bool is_resolving = resolver_.is_waiting();  // then some servers are not in the engine yet
    const auto is_starting = [](const auto& server) { return server.state == engine::ServerState::starting; };
    for (const auto* service : engine.service_list()) {
        if (service->is_leaving) continue;
        const auto& name = service->config->name;
        const bool is_new =
            !trackers_->knows_service(name) && (is_resolving || std::ranges::any_of(service->servers, is_starting));
        if (service->has_quorum || !is_new) trackers_->set_service(name, service->has_quorum);
        kept.insert(name);
    }
    trackers_->forget_services(kept);
}

}  // namespace lvs::director
