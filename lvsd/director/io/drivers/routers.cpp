// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/routers.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "lvsd/director/health/self_check.hpp"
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

}  // namespace

Routers::Routers(asio::io_context& loop, Callbacks callbacks) : loop_(loop), callbacks_(std::move(callbacks)) {}

Result<void> Routers::start(vrrp::Roles& roles) {
    vrrp_.emplace(vrrp::VrrpServiceOptions{.roles = &roles, .heartbeat = &heartbeat_});
    if (auto started = vrrp_->start(); !started) {
        vrrp_.reset();
        return fail_in("start the virtual routers", started.error());
    }
    if (grants_) vrrp_->set_grants(grants_);

    if (auto watched = events_.borrow(vrrp_->event_fd()); !watched) return watched;
    watch_events();
    return {};
}

void Routers::watch_events() {
    events_.await_readable([this] {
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
    set_results(desired, results);
    return {};
}

void Routers::set_results(const DesiredRouters& desired, const Results& results) {
    if (!vrrp_) return;

    for (const auto& tracker : desired.config.trackers) {
        const auto result = results.find(tracker.name);
        if (result == results.end()) continue;

        vrrp_->set_tracker(tracker.name, result->second.good);
        if (tracker.name != kBalancing) report(tracker, result->second);
    }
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
    events_.close();
}

// ---- trackers -----------------------------------------------------------------------------------------------

void Routers::reconcile_trials(const InterfaceTrials& trials) {
    for (const auto& [id, tracker] : trials) {
        const auto result = read_tracked_interface(tracker);
        callbacks_.on_trial({id, {result.good, result.why}});
    }
}

// A tracker that starts as up has no event.
void Routers::report(const model::Tracker& tracker, const model::TrackerResult& result) {
    auto& was_good = reported_.try_emplace(tracker.name, !tracker.invert).first->second;
    if (was_good == result.good) return;

    was_good = result.good;
    callbacks_.on_tracker(tracker, result);
}

}  // namespace lvs::director
