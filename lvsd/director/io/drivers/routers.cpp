// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/routers.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "lvsd/base/io/route.hpp"
#include "lvsd/director/health/self_check.hpp"
#include "lvsd/director/io/drivers/notifier.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {
namespace {

// For a trial. The VRRP thread watches the interfaces of the trackers that are in force.
model::TrackerResult read_tracked_interface(const model::Tracker& tracker) {
    const auto& name = tracker.target;
    const auto link = preflight::read_link_state(name);
    if (link.index == 0) return {false, fmt::format("interface {} does not exist", name)};
    if (!link.has_carrier) return {false, fmt::format("interface {} is down", name)};
    // A tracker without a name stands for a router, which needs an address to send from.
    const bool takes_any = tracker.name.empty() && tracker.address && tracker.address->is_unspecified();
    const auto fits = [&](const IpAddress& own) {
        if (!takes_any) return own == tracker.address;
        return own.family() == tracker.address->family() && (own.family() == Family::ipv4 || own.is_link_local());
    };
    const auto is_wanted = [&](const auto& each) { return fits(each.first.address) && each.second == name; };
    if (!tracker.address || std::ranges::any_of(preflight::read_addresses(), is_wanted)) return {true};
    if (takes_any)
        return {false,
                fmt::format("interface {} has no {} address to send from", name, to_string(tracker.address->family()))};
    return {false, fmt::format("interface {} does not have {}", name, to_string(*tracker.address))};
}

std::string trial_key(const model::Tracker& tracker) {
    return "trial/" + tracker.name;
}

}  // namespace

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
    global_ = config.global;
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
    reconcile_trials({});
    if (runner_) runner_->stop();
    if (events_) events_->close();
}

// ---- trackers -----------------------------------------------------------------------------------------------

void Routers::make_trackers() {
    trackers_.emplace(
        loop_,
        [this](const model::Tracker& tracker, const model::TrackerResult& result) { on_result(tracker, result); },
        [this](const model::Tracker& tracker, TrackerSources::Done done) {
            const bool is_route = tracker.kind == model::TrackerKind::route;
            const auto ended = [this, is_route, name = tracker.name, done = std::move(done)](const Outcome& outcome) {
                auto& failures = is_route ? route_failures_ : script_failures_;
                failures.erase(name);
                if (!outcome) failures[name] = outcome.error();
                done(outcome ? std::optional(*outcome) : std::nullopt);
            };
            if (is_route) return search_route(tracker, ended);
            run_script("tracker/" + tracker.name, tracker, global_, ended);
        });
}

// A tracker that lvsd cannot run fails its trial, also with `invert`.
void Routers::make_trial_sources() {
    trial_sources_.emplace(
        loop_,
        [this](const model::Tracker& tracker, const model::TrackerResult& result) {
            for (const auto& [id, tried] : trials_.trackers)
                if (tried == tracker) callbacks_.on_trial({id, {result.good, result.why}});
        },
        [this](const model::Tracker& tracker, TrackerSources::Done done) {
            const auto ended = [invert = tracker.invert, done = std::move(done)](const Outcome& outcome) {
                done(outcome ? *outcome : model::TrackerResult{invert, outcome.error()});
            };
            if (tracker.kind == model::TrackerKind::route) return search_route(tracker, ended);
            run_script(trial_key(tracker), tracker, trials_.global, ended);
        });
}

void Routers::reconcile_trials(const TrackerTrials& trials) {
    if (!trial_sources_) make_trial_sources();
    for (const auto& [id, tracker] : trials_.trackers)
        if (runner_) runner_->cancel(trial_key(tracker));
    trials_ = trials;
    std::vector<model::Tracker> trackers;
    for (const auto& [id, tracker] : trials_.trackers) {
        trackers.push_back(tracker);
        if (tracker.kind != model::TrackerKind::interface) continue;
        const auto result = read_tracked_interface(tracker);
        callbacks_.on_trial({id, {result.good, result.why}});
    }
    trial_sources_->configure(trackers);
}

void Routers::on_result(const model::Tracker& tracker, const model::TrackerResult& result) {
    vrrp_->set_tracker(tracker.name, result.good);
    const auto [told, is_new] = reported_.try_emplace(tracker.name, !tracker.invert);  // no event if it starts as up
    if (std::exchange(told->second, result.good) != result.good) callbacks_.on_tracker(tracker, result);
}

void Routers::search_route(const model::Tracker& tracker, Ended ended) {
    const auto on_answer = [tracker, ended = std::move(ended)](const Result<bool>& found) {
        if (!found) return ended(std::unexpected(to_string(found.error())));
        const auto why = fmt::format("table {} has no usable route to {}", tracker.table, to_string(tracker.route));
        ended(model::TrackerResult{.good = *found, .why = *found ? "" : why});
    };
    route_thread_.run([to = tracker.route, table = tracker.table] { return has_route(to, table); }, on_answer);
}

// A reload does not cancel a running script. If its tracker is gone by then, the result is ignored.
void Routers::run_script(const std::string& key, const model::Tracker& tracker, const model::Global& global,
                         Ended ended) {
    if (!runner_) runner_ = std::make_unique<runner::Runner>(loop_, runner::Runner::Options{.program = runner_path_});
    const auto& user = tracker.user.empty() ? global.checker_user : tracker.user;
    runner::Command command{.argv = tracker.script, .user = or_nobody(user), .timeout = tracker.timeout};
    command.is_sandboxed = global.script_sandbox;
    runner_->run(key, std::move(command),
                 [name = tracker.name, ended = std::move(ended)](const runner::CommandEnd& end) {
                     if (end.is_own_fault())
                         return ended(std::unexpected("the script of " + name + " " + to_string(end)));
                     ended(model::TrackerResult{.good = end.is_success(),
                                                .why = end.is_success() ? "" : "the script " + to_string(end),
                                                .output = end.output + end.errors,
                                                .took = end.took});
                 });
}

}  // namespace lvs::director
