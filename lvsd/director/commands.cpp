// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's commands to servers, routers and this director (lvsd/dbus/api.md).
#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/replies.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {
namespace {

template <class C>
constexpr bool kIsForCluster = requires(ClusterRequests& requests, const C& command, Effects& out) {
    requests.run(Time{}, RequestId{}, command, out);
};

// These commands wait in the queue of reloads. Any other one needs a run() in Director or in ClusterRequests.
template <class C>
constexpr bool kIsReload =
    std::same_as<C, dbus::Plan> || std::same_as<C, dbus::Apply> || std::same_as<C, dbus::Rollback>;

std::set<std::string> group_of(const model::Config& config, const std::string& router) {
    std::set<std::string> out{router};
    for (const auto& group : config.sync_groups)
        if (std::ranges::count(group.routers, router) != 0) out.insert(group.routers.begin(), group.routers.end());
    return out;
}

}  // namespace

void Director::run_commands(Time now, const Observed& observed) {
    for (const auto& [id, error] : std::exchange(sent_, {})) {
        const auto router = sending_.extract(id);
        if (router && error.empty())
            steer(now, id, {router.mapped(), dbus::RouterAction::failover}, observed);
        else if (router)
            refuse_call(id, ErrorName::guarded, "this director stays master: " + error);
    }
    for (const auto& request : std::exchange(requests_, {})) {
        const Call call{request.id, observed, request.addresses};
        const auto run_it = [&]<class C>(const C& command) {
            if constexpr (kIsForCluster<C>)
                cluster_requests_.run(now, call.id, command, effects());
            else if constexpr (!kIsReload<C>)
                this->run(now, call, command);
        };
        std::visit(run_it, request.command);
    }
}

void Director::run(Time now, const Call& call, const dbus::OverrideServer& command) {
    auto servers = servers_named(engine_, command.target);
    if (servers.empty()) return refuse_call(call.id, ErrorName::no_such_server, "there is no server " + command.target);
    const auto wanted = override_request(now, command);
    if (!wanted) return add(Reply{call.id, wanted.error()});
    if (!wanted->admin && !wanted->weight)
        std::ranges::copy(former_addresses(engine_, command.target), std::back_inserter(servers));
    for (const auto& server : servers)
        emit(now, override_event(server, std::string(to_string(command.action)), command.reason));
    orders_.give(now, command, servers);
    if (command.action == dbus::ServerAction::enable && !engine_.has_server(servers.front())) {
        auto reset = command;
        reset.action = dbus::ServerAction::reset_weight;
        orders_.give(now, reset, servers);
    }
    reply_when_arrived(now, call.id, servers, command.is_local);
}

// A master sends its connections before it gives up its role.
void Director::run(Time now, const Call& call, const dbus::OverrideRouter& command) {
    const bool verifies = command.action == dbus::RouterAction::switchover;
    const bool is_master =
        engine_.is_master(command.router, Family::ipv4) || engine_.is_master(command.router, Family::ipv6);
    if (verifies || (command.action == dbus::RouterAction::failover && is_master)) {
        add(SendConnections{call.id, verifies});
        sending_.emplace(call.id, command.router);
    } else {
        steer(now, call.id, command, call.observed);
    }
}

void Director::steer(Time now, RequestId id, const dbus::OverrideRouter& command, const Observed& observed) {
    const auto& router = command.router;
    const std::string action(to_string(command.action));
    const bool holds = command.action == dbus::RouterAction::hold;
    const bool releases = command.action == dbus::RouterAction::release;
    const auto& config = engine_.config();
    const bool is_known = std::ranges::count(config.routers, router, &model::VirtualRouter::name) != 0;
    if (!is_known && !(releases && handoff_->held.contains(router)))
        return refuse_call(id, ErrorName::no_such_router, "there is no virtual router " + router);
    if (!desired_.is_serving() || (is_known && !observed.routers_run))
        return refuse_call(id, ErrorName::not_ready, "the virtual routers are not started yet");
    using enum Steer::Action;
    add(Steer{router, holds ? hold : releases ? release : failover});
    emit(now, router_command_event(router, action));
    if (!holds && !releases) return add(Reply{id, router_answer(router, action, true)});
    auto held = handoff_->held;
    for (const auto& name : group_of(config, router)) {
        if (holds)
            held.insert(name);
        else
            held.erase(name);
    }
    handoff_.set(&Handoff::held, held);
    reply_when_stored(now, id, router_answer(router, action, true), router_answer(router, action, false));
}

void Director::run(Time now, const Call& call, const dbus::Leave& command) {
    const bool serves =
        !stop_ && announcer_.membership() == peers::Membership::joined && announcer_.announces_anything();
    if (serves && !command.force && !call.observed.has_other_member)
        return refuse_call(call.id, ErrorName::guarded,
                           "no other director announces anything, so clients would get no response; to leave anyway: "
                           "lvsctl leave --force");
    change_membership(now, call.id, true);
}

void Director::run(Time now, const Call& call, const dbus::Join&) {
    change_membership(now, call.id, false);
}

void Director::change_membership(Time now, RequestId id, bool leaves) {
    const auto& announcing = engine_.config().announcing;
    if (!announcing.table && (leaves || !handoff_->has_left))
        return refuse_call(id, ErrorName::invalid_argument,
                           "this director announces nothing: there is no `table` in [announce]");
    if (stop_) return refuse_call(id, ErrorName::not_ready, "lvsd is stopping");
    const std::string action = leaves ? "leave" : "join";
    emit(now,
         events::daemon_event(ev::override_changed, Level::notice, "this director: " + action, {{"override", action}}));
    leaves ? announcer_.leave(now, announcing.leave_timeout) : announcer_.join();
    handoff_.set(&Handoff::has_left, leaves);
    reply_when_stored(now, id, member_answer(action, true), member_answer(action, false));
}

// ---- replies ----------------------------------------------------------------------------------------------

void Director::refuse_call(RequestId id, ErrorName error, std::string text) {
    add(Reply{id, refuse(error, std::move(text))});
}

void Director::reply_when_stored(Time now, RequestId id, dbus::Answer stored, dbus::Answer not_stored) {
    ++sources_.commands;
    handoff_.reply_when_stored(now, id, std::move(stored), std::move(not_stored));
}

void Director::refuse_all() {
    const auto refusal = refuse(ErrorName::not_ready, "lvsd is stopping");
    for (const auto& reload : std::exchange(reloads_, {}))
        reply(reload, refusal);
    for (const auto& request : std::exchange(requests_, {}))
        add(Reply{request.id, refusal});
    for (const auto& [id, router] : std::exchange(sending_, {}))
        add(Reply{id, refusal});
    for (const auto& each : std::exchange(rollouts_, {}))
        add(Reply{each.id, each.rollout.is_committed() ? rollout_answer(each.own, each.rollout) : refusal});
    cluster_requests_.answer_all(last_step_, effects());
}

}  // namespace lvs::director
