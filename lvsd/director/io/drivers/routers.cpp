// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/routers.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "lvsd/director/health/self_check.hpp"
#include "lvsd/director/io/drivers/notifier.hpp"
#include "lvsd/runtime/route.hpp"

namespace lvs::director {

Routers::Routers(asio::io_context& loop, std::string runner_path, Callbacks callbacks)
    : loop_(loop), runner_path_(std::move(runner_path)), callbacks_(std::move(callbacks)) {}

Result<void> Routers::start(vrrp::Roles& roles) {
    vrrp_.emplace(vrrp::VrrpServiceOptions{.roles = &roles, .heartbeat = &heartbeat_});
    if (auto started = vrrp_->start(); !started) {
        vrrp_.reset();
        return fail_in("start the virtual routers", started.error());
    }
    if (grants_) vrrp_->set_grants(grants_);
    events_.emplace(loop_, ::dup(vrrp_->event_fd()));
    watch_events();
    return {};
}

void Routers::watch_events() {
    events_->async_wait(asio::posix::stream_descriptor::wait_read, [this](error_code error) {
        if (error) return;
        for (const auto& event : vrrp_->drain()) {
            neighbors_.on_event(event);
            callbacks_.on_event(event);
        }
        callbacks_.on_change();
        const auto lost = vrrp_->events_lost();
        if (const auto before = std::exchange(events_lost_, lost); lost != before)
            callbacks_.on_events_lost(lost - before);
        watch_events();
    });
}

Result<void> Routers::reconcile(const DesiredRouters& desired, const Results& results) {
    if (!vrrp_) return {};
    const auto& config = desired.config;
    neighbors_.configure(config.routers);
    detect_module(config.global.restart_lease);
    vrrp_->set_garp_rate(config.global.garp_rate, config.global.garp_burst);
    if (auto applied = vrrp_->apply(config, desired.held, {{kBalancing, results.at(kBalancing).good}}); !applied)
        return applied;
    members_.clear();  // a new router has none
    script_failures_.clear();
    route_failures_.clear();
    script_user_ = config.global.checker_user;
    has_script_sandbox_ = config.global.script_sandbox;
    if (!trackers_) make_trackers();
    set_results(desired, results);
    trackers_->configure(config.trackers);
    return {};
}

void Routers::set_results(const DesiredRouters& desired, const Results& results) {
    for (const auto& tracker : desired.config.trackers)
        if (const auto result = results.find(tracker.name); vrrp_ && result != results.end())
            tracker.name == kBalancing ? vrrp_->set_tracker(kBalancing, result->second.good)
                                       : on_result(tracker, result->second);
}

void Routers::send_garp(const std::string& router) {
    if (vrrp_) vrrp_->send_garp(router);
}

void Routers::steer(const Steer& steer) {
    if (!vrrp_) return;
    if (steer.action == Steer::Action::hold) vrrp_->hold(steer.router);
    if (steer.action == Steer::Action::release) vrrp_->release(steer.router);
    if (steer.action == Steer::Action::failover) vrrp_->failover(steer.router);
    if (steer.action == Steer::Action::yield) vrrp_->yield(steer.router);
    if (steer.action == Steer::Action::take_over) vrrp_->take_over(steer.router);
}

void Routers::set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes) {
    if (vrrp_) vrrp_->set_vetoes(vetoes);
}

bool Routers::set_members(const std::vector<model::AdvertMember>& members) {
    if (!vrrp_ || members == members_) return false;
    members_ = members;
    vrrp_->set_members(members);
    return true;
}

void Routers::set_grants(const std::optional<model::Grants>& grants) {
    grants_ = grants;
    if (vrrp_) vrrp_->set_grants(grants);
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
        [this](const model::Tracker& tracker, TrackerSources::Done done) {
            if (tracker.kind == model::TrackerKind::route) return search_route(tracker, std::move(done));
            run_script(tracker, std::move(done));
        });
}

void Routers::on_result(const model::Tracker& tracker, const model::TrackerResult& result) {
    vrrp_->set_tracker(tracker.name, result.good);
    const auto [told, is_new] = reported_.try_emplace(tracker.name, !tracker.invert);  // no event if it starts as up
    if (std::exchange(told->second, result.good) != result.good) callbacks_.on_tracker(tracker, result);
}

void Routers::search_route(const model::Tracker& tracker, TrackerSources::Done done) {
    const auto on_answer = [this, tracker, done = std::move(done)](const Result<bool>& found) {
        if (!found) {
            route_failures_[tracker.name] = to_string(found.error());
            return done(std::nullopt);
        }
        route_failures_.erase(tracker.name);
        const auto why = fmt::format("table {} has no usable route to {}", tracker.table, to_string(tracker.route));
        done(model::TrackerResult{.good = *found, .why = *found ? "" : why});
    };
    route_thread_.run([to = tracker.route, table = tracker.table] { return has_route(to, table); }, on_answer);
}

// A reload does not cancel a running script. If its tracker is gone by then, the result is ignored.
void Routers::run_script(const model::Tracker& tracker, TrackerSources::Done done) {
    if (!runner_) runner_ = std::make_unique<runner::Runner>(loop_, runner::Runner::Options{.program = runner_path_});
    const auto& user = tracker.user.empty() ? script_user_ : tracker.user;
    runner::Command command{.argv = tracker.script, .user = or_nobody(user), .timeout = tracker.timeout};
    command.is_sandboxed = has_script_sandbox_;
    runner_->run("tracker/" + tracker.name, std::move(command),
                 [this, name = tracker.name, done = std::move(done)](const runner::CommandEnd& end) {
                     if (end.is_own_fault()) {
                         script_failures_[name] = "the script of " + name + " " + to_string(end);
                         return done(std::nullopt);
                     }
                     script_failures_.erase(name);
                     done(model::TrackerResult{.good = end.is_success(),
                                               .why = end.is_success() ? "" : "the script " + to_string(end),
                                               .output = end.output + end.errors,
                                               .took = end.took});
                 });
}

}  // namespace lvs::director
