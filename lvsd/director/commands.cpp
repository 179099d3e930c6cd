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

std::set<std::string> group_of(const model::Config& config, const std::string& router) {
    std::set<std::string> out{router};
    for (const auto& group : config.sync_groups)
        if (std::ranges::count(group.routers, router) != 0) out.insert(group.routers.begin(), group.routers.end());
    return out;
}

}  // namespace

void Director::run_commands(Time now, const Observed& observed) {
    using enum dbus::Command::Verb;
    for (const auto& [id, obstacle] : std::exchange(sent_, {})) {
        const auto request = sending_.extract(id);
        if (request && obstacle.empty())
            command_router(now, request.mapped(), observed);
        else if (request)
            add(Reply{id, refuse("Guarded", "this director stays master: " + obstacle)});
    }
    for (auto& request : std::exchange(requests_, {})) {
        auto& command = request.command;
        const bool verifies = command.action == "hand-over";
        const bool is_master =
            engine_.is_master(command.target, Family::ipv4) || engine_.is_master(command.target, Family::ipv6);
        if (command.verb == server) {
            override_servers(now, request);
        } else if (command.verb == added) {
            command_added_server(now, request);
        } else if (command.verb == count) {
            command_count(now, request);
        } else if (command.verb == dbus::Command::Verb::confirm) {
            command_confirm(now, request);
        } else if (command.verb == dbus::Command::Verb::cluster) {
            command_cluster(now, request);
        } else if (command.verb == member) {
            command_member(now, request, observed);
        } else if (verifies || (command.action == "failover" && is_master)) {
            command.action = "failover";
            add(SendConnections{request.id, verifies});
            sending_.emplace(request.id, request);
        } else {
            command_router(now, request, observed);
        }
    }
}

void Director::override_servers(Time now, const Request& request) {
    const auto& command = request.command;
    auto servers = servers_named(engine_, command.target);
    if (servers.empty())
        return add(Reply{request.id, refuse("NoSuchServer", fmt::format("there is no server {}", command.target))});
    const auto wanted = override_request(now, command);
    if (!wanted) return add(Reply{request.id, wanted.error()});
    if (!wanted->admin && !wanted->weight)
        std::ranges::copy(former_addresses(engine_, command.target), std::back_inserter(servers));
    for (const auto& server : servers)
        emit(now, override_event(server, command.action, command.reason));
    orders_.give(now, command, servers);
    if (command.action == "enable" && !engine_.has_server(servers.front())) {
        auto reset = command;
        reset.action = "reset-weight";
        orders_.give(now, reset, servers);
    }
    reply_when_arrived(now, request, servers);
}

void Director::command_router(Time now, const Request& request, const Observed& observed) {
    const auto& [router, action] = std::tie(request.command.target, request.command.action);
    const auto refusal = [&](std::string name, std::string text) {
        add(Reply{request.id, refuse(std::move(name), std::move(text))});
    };
    const auto& config = engine_.config();
    const bool is_known = std::ranges::count(config.routers, router, &model::VirtualRouter::name) != 0;
    if (!is_known && !(action == "release" && handoff_.held.contains(router)))
        return refusal("NoSuchRouter", fmt::format("there is no virtual router {}", router));
    if (!desired_.is_serving() || (is_known && !observed.routers_run))
        return refusal("NotReady", "the virtual routers are not started yet");
    if (action != "hold" && action != "release" && action != "failover")
        return refusal("InvalidArgument", fmt::format("there is no action {}", action));
    using enum Steer::Action;
    add(Steer{router, action == "hold" ? hold : action == "release" ? release : failover});
    emit(now, router_command_event(router, action));
    if (action == "failover") return add(Reply{request.id, router_answer(router, action, true)});
    for (const auto& name : group_of(config, router))
        is_handoff_new_ |= action == "hold" ? handoff_.held.insert(name).second : handoff_.held.erase(name) != 0;
    reply_when_stored(now, request.id, router_answer(router, action, true), router_answer(router, action, false));
}

void Director::command_member(Time now, const Request& request, const Observed& observed) {
    const auto& command = request.command;
    const auto refusal = [&](std::string name, std::string text) {
        add(Reply{request.id, refuse(std::move(name), std::move(text))});
    };
    const bool leaves = command.action == "leave";
    const auto& announcing = engine_.config().announcing;
    if (!announcing.table && (leaves || !handoff_.has_left))
        return refusal("InvalidArgument", "this director announces nothing: there is no `table` in [announce]");
    if (stop_) return refusal("NotReady", "lvsd is stopping");
    const bool serves =
        announcer_.membership() == peers::Membership::joined && announcer_.summary() != announce::kNothingAnnounced;
    if (leaves && serves && !command.force && !observed.has_other_member)
        return refusal("Guarded",
                       "no other director announces anything, so clients would get no response; to leave anyway: "
                       "lvsctl leave --force");
    emit(now, events::daemon_event(ev::override_changed, Level::notice, "this director: " + command.action,
                                   {{"override", command.action}}));
    leaves ? announcer_.leave(now, announcing.leave_timeout) : announcer_.join();
    is_handoff_new_ |= std::exchange(handoff_.has_left, leaves) != leaves;
    reply_when_stored(now, request.id, member_answer(command.action, true), member_answer(command.action, false));
}

// ---- replies ----------------------------------------------------------------------------------------------

void Director::reply_when_stored(Time now, RequestId id, dbus::Answer stored, dbus::Answer not_stored) {
    ++sources_.commands;
    unstored_.push_back({id, std::move(stored), std::move(not_stored), now + kStoreTimeout});
}

void Director::send_replies(Time now) {
    for (auto& waiting : unstored_)
        if (waiting.serial == 0) waiting.serial = handoff_.serial;
    for (; !unstored_.empty(); unstored_.pop_front()) {
        auto& [id, stored, not_stored, deadline, serial] = unstored_.front();
        if (store_.answered < serial && now < deadline) break;
        add(Reply{id, std::move(store_.written >= serial ? stored : not_stored)});
    }
}

void Director::refuse_all() {
    const auto refusal = refuse("NotReady", "lvsd is stopping");
    for (const auto& reload : std::exchange(reloads_, {}))
        reply(reload, refusal);
    for (const auto& request : std::exchange(requests_, {}))
        add(Reply{request.id, refusal});
    for (const auto& [id, request] : std::exchange(sending_, {}))
        add(Reply{id, refusal});
    for (const auto& each : std::exchange(rollouts_, {}))
        add(Reply{each.id, each.rollout.is_committed() ? rollout_answer(each.own, each.rollout) : refusal});
    answer_waiting(Time::max());
}

}  // namespace lvs::director
