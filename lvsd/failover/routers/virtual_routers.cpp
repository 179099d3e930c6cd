// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/virtual_routers.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/suggest.hpp"
#include "lvsd/failover/trackers/self_check.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

model::Config routers_of(const model::Config& config, bool is_stale) {
    auto out = with_balancing(config, config.global.track_self_check && !config.services.empty());
    out.global = config.global;
    for (auto& router : out.routers)
        router.preempt = router.preempt && !is_stale;
    return out;
}

std::set<std::string> group_of(const model::Config& config, const std::string& router) {
    std::set<std::string> out{router};
    for (const auto& group : config.sync_groups)
        if (std::ranges::count(group.routers, router) != 0) out.insert(group.routers.begin(), group.routers.end());
    return out;
}

Moves::Names all_routers(const model::Config& config) {
    Moves::Names out;
    for (const auto& router : config.routers)
        out.insert(router.name);
    return out;
}

Moves::Names moved_by(const model::Config& config, const dbus::OverrideRouter& command) {
    if (command.action == dbus::RouterAction::release) return {};
    const auto group = group_of(config, command.router);
    const auto obeys = [&](const model::VirtualRouter& router) {  // an owner ignores a failover
        return group.contains(router.name) &&
               (command.action == dbus::RouterAction::hold || router.priority.value() != vrrp::kOwner);
    };
    return std::ranges::any_of(config.routers, obeys) ? group : Moves::Names();
}

// After these the address is often back at once, and its connections go on. Otherwise lvsd-proxy notices the loss.
bool may_be_brief(vrrp::Reason reason) {
    return reason == vrrp::Reason::stalled || reason == vrrp::Reason::interface || reason == vrrp::Reason::group ||
           reason == vrrp::Reason::stopped || reason == vrrp::Reason::no_lease;
}

// The held routers under their new names. A hold of a router that is not configured waits for that name. A director
// that holds all its routers is drained, and so it holds the new ones, too.
std::set<std::string> follow_routers(const std::set<std::string>& held,
                                     const std::vector<model::RouterIdentity>& before,
                                     const std::vector<model::RouterIdentity>& after) {
    const auto is_held = [&held](const model::RouterIdentity& each) { return held.contains(each.name); };
    const bool is_drained = !before.empty() && std::ranges::all_of(before, is_held);

    // The remaining routers carry a drain on, so a removed one needs no hold of its own.
    auto waiting = held;
    if (is_drained && !after.empty())
        for (const auto& router : before)
            waiting.erase(router.name);

    std::set<std::string> followed;
    const auto predecessors = model::predecessors(before, after);
    for (std::size_t i = 0; i < after.size(); ++i) {
        if (is_drained) followed.insert(after[i].name);
        if (!predecessors[i]) continue;
        const auto& former = before[*predecessors[i]].name;
        if (held.contains(former)) followed.insert(after[i].name);
        waiting.erase(former);
        waiting.erase(after[i].name);
    }
    followed.merge(waiting);
    return followed;
}

}  // namespace

void VirtualRouters::on_event(Time now, const vrrp::Event& event) {
    const auto& routers = engine_.config().routers;
    const auto router = std::ranges::find(routers, event.router, &model::VirtualRouter::name);
    auto shown = event_of(event, router == routers.end() ? nullptr : &*router);
    if (router != routers.end()) shown.details.emplace_back("priority", fmt::format("{}", router->priority.value()));
    out_.emit(event.time, out_.transitions().on_event(event, std::move(shown)));

    if (event.kind != vrrp::Event::Kind::state) return;
    replica_.redial();  // a cable may be back
    if (event.is_of_removed) return;

    if (event.to == vrrp::State::master) {
        lost_.erase(event.router);
        moves_.on_master(event.router, event.family);
    }
    if (event.from == vrrp::State::master) on_loss(now, event);
    on_role(now, {event.router, event.family, event.to == vrrp::State::master});
}

// The events of a sync group follow that of the member which has caused them. The two families of a router are a group,
// too.
void VirtualRouters::on_loss(Time now, const vrrp::Event& event) {
    const bool follows = event.reason == vrrp::Reason::group && lost_.contains(event.router);
    if (!follows && may_be_brief(event.reason)) return;
    lost_.merge(group_of(engine_.config(), event.router));
    moves_.on_loss(now, event.router, event.family);
}

void VirtualRouters::end_sessions(Time now, const std::set<IpAddress>& lost) {
    for (const auto& address : lost)
        moves_.on_loss(now, address);
}

void VirtualRouters::on_role(Time now, const RoleRead& role) {
    if (!desired_.is_ending()) engine_.on_role(now, role.router, role.family, role.is_master, out_.changes());
    last_role_.replace(role);
    out_.emit(now, out_.transitions().on_role(role.router, role.family, role.is_master));
}

void VirtualRouters::on_phase(Time now, Phase phase) {
    if (phase == Phase::serving) {
        for (const auto& router : engine_.config().routers)
            if (handoff_->held.contains(router.name)) out_.emit(now, router_command_event(router.name, "hold"));
    } else if (phase == Phase::stopping) {
        if (!desired_.ending.detaches) out_.emit(now, out_.transitions().on_stop());
        for (const auto& [id, failover] : sending_)
            out_.add(Reply{id, refuse_for_stop()});
        sending_.clear();
        for (const auto& each : waiting_)
            out_.add(Reply{each.id, refuse_for_stop()});
        waiting_.clear();
    }
}

// ---- commands ---------------------------------------------------------------------------------------------

// A master sends its connections before it gives up its role.
void VirtualRouters::run(Time now, const Call& call, const dbus::OverrideRouter& command) {
    const bool verifies = command.action == dbus::RouterAction::switchover;
    if (const auto why = mastership_.objection_to_switchover(); verifies && !why.empty()) {
        out_.refuse(call.id, ErrorName::guarded, "this director stays master: " + why);
        return;
    }

    const bool is_master = engine_.is_master(command.router);
    if (verifies || (command.action == dbus::RouterAction::failover && is_master)) {
        out_.add(SendConnections{call.id, verifies});
        sending_.emplace(call.id, Waiting{call.id, {command.router, dbus::RouterAction::failover}, call.caller.user});
    } else {
        waiting_.push_back({call.id, command, call.caller.user});
        steer_drained(now, call.observed);
    }
}

void VirtualRouters::finish_failovers(Time now, const Observed& observed) {
    for (const auto& [id, error] : sent_) {
        const auto failover = sending_.extract(id);
        if (failover && error.empty())
            waiting_.push_back(failover.mapped());
        else if (failover)
            out_.refuse(id, ErrorName::guarded, "this director stays master: " + error);
    }
    sent_.clear();
    steer_drained(now, observed);
}

void VirtualRouters::update_moves(Time now, const Observed& observed, const std::set<IpAddress>& silent,
                                  bool is_stopping) {
    auto leaving = is_stopping ? all_routers(engine_.config()) : mastership_.leaving();
    for (const auto& each : waiting_)
        leaving.merge(moved_by(engine_.config(), each.command));
    moves_.update(now, leaving, silent, observed.open_connections);
    steer_drained(now, observed);
    for (const auto& router : mastership_.leaving())
        if (moves_.are_drained(group_of(engine_.config(), router))) mastership_.let_go(now, router);
}

bool VirtualRouters::are_all_drained() const {
    return moves_.are_drained(all_routers(engine_.config()));
}

// Before the routers run, steer() refuses. So nothing drains for such a command.
void VirtualRouters::steer_drained(Time now, const Observed& observed) {
    for (; !waiting_.empty(); waiting_.pop_front()) {
        const auto& command = waiting_.front().command;
        if (observed.routers_run && !moves_.are_drained(moved_by(engine_.config(), command))) return;
        steer(now, waiting_.front(), observed);
    }
}

void VirtualRouters::steer(Time now, const Waiting& request, const Observed& observed) {
    const auto& [id, command, user] = request;
    const auto& router = command.router;
    const std::string action(to_string(command.action));
    const bool holds = command.action == dbus::RouterAction::hold;
    const bool releases = command.action == dbus::RouterAction::release;

    const auto& config = engine_.config();
    const bool is_known = std::ranges::count(config.routers, router, &model::VirtualRouter::name) != 0;
    if (!is_known && !(releases && handoff_->held.contains(router))) {
        std::vector<std::string_view> names;
        for (const auto& each : config.routers)
            names.push_back(each.name);
        out_.refuse(id, ErrorName::no_such_router, "there is no virtual router " + router + suggest(router, names));
        return;
    }
    if (!desired_.is_serving() || (is_known && !observed.routers_run)) {
        out_.refuse(id, ErrorName::not_ready, "the virtual routers are not started yet");
        return;
    }

    auto order = RouterCommand::Action::failover;
    if (holds) order = RouterCommand::Action::hold;
    if (releases) order = RouterCommand::Action::release;
    out_.add(RouterCommand{router, order});
    out_.emit(now, by_user(router_command_event(router, action), user));
    if (!holds && !releases) {
        out_.add(Reply{id, router_answer(router, action, true)});
        return;
    }

    auto held = handoff_->held;
    for (const auto& name : group_of(config, router)) {
        if (holds)
            held.insert(name);
        else
            held.erase(name);
    }
    handoff_.set(&Handoff::held, held);
    handoff_.reply_when_stored(now, id, router_answer(router, action, true), router_answer(router, action, false));
}

// ---- output -----------------------------------------------------------------------------------------------

void VirtualRouters::derive(const Versioned<bool>& is_stale) {
    const auto& config = engine_.config();
    record_holds();

    if (masters_.catch_up(config_.reloads() + last_role_.generation)) {
        std::set<std::string> masters;
        for (const auto& router : config.routers)
            if (engine_.is_master(router.name, Family::ipv4)) masters.insert(router.name);
        own_.masters.set(std::move(masters));
    }

    if (!desired_.is_serving()) return;
    if (routers_.catch_up(config_.reloads() + is_stale.generation))
        own_.routers.replace({routers_of(config, is_stale.value), handoff_->held});
}

void VirtualRouters::record_transitions() {
    static_cast<void>(out_.effects());  // marks the engine's last changes
    const auto& notified = out_.transitions().notified();
    if (notified_.catch_up(notified.generation)) handoff_.set(&Handoff::notified, notified.value);
}

// The handoff has the identities of the routers only while one is held.
void VirtualRouters::record_holds() {
    const auto& config = engine_.config();
    const bool is_reloaded = holds_.catch_up(config_.reloads());
    if (is_reloaded) {
        const auto held = follow_routers(handoff_->held, handoff_->routers, identities_of(config.routers));
        handoff_.set(&Handoff::held, held);
    }

    if (handoff_->held.empty())
        handoff_.set(&Handoff::routers, {});
    else if (is_reloaded || handoff_->routers.empty())
        handoff_.set(&Handoff::routers, identities_of(config.routers));
}

void VirtualRouters::describe(Readings& readings) const {
    for (const auto& router : handoff_->held)
        if (std::ranges::count(engine_.config().routers, router, &model::VirtualRouter::name) == 0)
            readings.problems.push_back({.cause = status::Cause::absent_hold, .subject = router});
}

}  // namespace lvs::director
