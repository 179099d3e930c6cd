// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/transitions.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

std::string server_object(const std::string& service, const Endpoint& server) {
    return fmt::format("server {} {}", service, to_string(server));
}

std::string last_word(const Transitions::Notified& notified, const std::string& object, const char* otherwise = "") {
    const auto found = notified.find(object);
    return found == notified.end() ? otherwise : found->second;
}

}  // namespace

void Transitions::configure(const model::Config& config) {
    Notified next;
    configure_routers(config, next);

    services_.clear();
    for (const auto& service : config.services) {
        if (service.notify.empty()) continue;
        services_.insert(service.name);
        next["quorum " + service.name] = last_word(notified_.value, "quorum " + service.name);
        next.merge(words_of_servers(service));
    }

    notified_.set(std::move(next));
}

void Transitions::configure(const model::VirtualService& service) {
    if (service.notify.empty()) return;

    auto words = words_of_servers(service);
    auto& notified = notified_.edit();
    const auto prefix = fmt::format("server {} ", service.name);
    for (auto each = notified.lower_bound(prefix); each != notified.end() && each->first.starts_with(prefix);)
        each = notified.erase(each);
    notified.merge(words);
}

Transitions::Notified Transitions::words_of_servers(const model::VirtualService& service) const {
    Notified words;
    for (const auto& server : service.servers) {
        const bool starts_down = std::ranges::count(server.checks, model::Health::down, &model::Check::start) != 0;
        const auto object = server_object(service.name, server.address);
        words[object] = last_word(notified_.value, object, starts_down ? "DOWN" : "UP");
    }
    return words;
}

// A router with a new name keeps its state.
void Transitions::configure_routers(const model::Config& config, Notified& next) {
    auto former = std::exchange(routers_, {});
    const auto before = std::exchange(identities_, identities_of(config.routers));
    const auto predecessors = model::predecessors(before, identities_);

    for (std::size_t i = 0; i < config.routers.size(); ++i) {
        const auto& each = config.routers[i];
        const auto& former_name = predecessors[i] ? before[*predecessors[i]].name : each.name;
        auto& router = routers_[each.name];
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (has_election(each, family))
                router.families[family] = predecessors[i] ? former[former_name].families[family] : Standing::unknown;
        router.group = each.name;
        router.priority = each.priority.value();
        router.effective_priority = former[former_name].effective_priority;
        router.has_program = !each.notify.empty() || !config.notify.command.empty();
        if (router.has_program) next["router " + each.name] = last_word(notified_.value, "router " + former_name);
    }

    groups_.clear();
    for (const auto& group : config.sync_groups) {
        for (const auto& name : group.routers) {
            routers_[name].group = group.routers.front();
            groups_[group.routers.front()].members.push_back(name);
        }
    }
    for (const auto& [name, router] : routers_) {
        auto& group = groups_[router.group];
        if (group.members.empty()) group.members = {name};
        for (const auto& [family, standing] : router.families)
            ++group.counts[standing];
    }
}

bool Transitions::replace_word(const std::string& object, std::string_view word) {
    const auto found = notified_.value.find(object);
    if (found == notified_.value.end() || found->second == word) return false;
    notified_.edit()[object] = word;
    return true;
}

void Transitions::mark(engine::Changes& changes) {
    using engine::ServerState;
    for (auto& change : changes) {
        if (auto* quorum = std::get_if<engine::QuorumChanged>(&change))
            quorum->is_transition = replace_word("quorum " + quorum->service, quorum->held ? "UP" : "DOWN");

        auto* server = std::get_if<engine::ServerChanged>(&change);
        if (server == nullptr || !services_.contains(server->service)) continue;
        const bool is_up = server->to == ServerState::up || server->to == ServerState::standby;
        if (is_up || server->to == ServerState::down)
            server->is_transition = replace_word(server_object(server->service, server->server), is_up ? "UP" : "DOWN");
    }
}

// ---- routers ----------------------------------------------------------------------------------------------

Transitions::GroupState Transitions::Group::state() const {
    const auto any_is = [this](Standing standing) { return counts.contains(standing) && counts.at(standing) > 0; };
    if (any_is(Standing::fault)) return GroupState::fault;
    return any_is(Standing::unknown) || any_is(Standing::stopped) ? GroupState::open : GroupState::settled;
}

void Transitions::set_standing(Router& router, Family family, Standing standing) {
    auto& counts = groups_.at(router.group).counts;
    --counts[router.families.at(family)];
    ++counts[standing];
    router.families.at(family) = standing;
}

bool Transitions::has(const std::string& name, Standing standing) const {
    return std::ranges::any_of(routers_.at(name).families,
                               [standing](const auto& each) { return each.second == standing; });
}

std::string_view Transitions::word_for(const std::string& name) const {
    const auto group = groups_.at(routers_.at(name).group).state();
    if (has(name, Standing::master)) return "MASTER";
    if (has(name, Standing::stopped)) return "STOP";
    if (group == GroupState::fault) return "FAULT";
    // A former master does not wait for the rest of the group.
    if (group == GroupState::open && last_word(notified_.value, "router " + name) != "MASTER") return "";
    return has(name, Standing::backup) ? "BACKUP" : "";
}

std::string_view Transitions::advance(const std::string& name) {
    const auto& router = routers_.at(name);
    if (!router.has_program) return "";
    const auto word = word_for(name);
    const auto object = "router " + name;
    // The former lvsd was older, or had another name for the router.
    const bool lacks_record = router.has_resumed && last_word(notified_.value, object).empty();
    if (word.empty() || !replace_word(object, word) || lacks_record) return "";
    return word;
}

void Transitions::advance_group(const std::string& name, Events& out) {
    // The other members depend on this router only through the state of the group.
    auto& group = groups_.at(routers_.at(name).group);
    const auto affected = group.advanced == group.state() ? std::vector{name} : group.members;
    group.advanced = group.state();

    for (const auto& member : affected) {
        const std::string word(advance(member));
        if (word.empty()) continue;
        const auto& router = routers_.at(member);
        auto event = events::daemon_event(
            ev::vrrp_state, Level::info, fmt::format("{} counts as {}", member, word),
            {{"router", member},
             {"priority", std::to_string(router.priority)},
             {"effective_priority",
              std::to_string(router.effective_priority == 0 ? router.priority : router.effective_priority)},
             {"transition", word}});
        event.subject = events::Subject::router;
        event.object = member;
        out.push_back(std::move(event));
    }
}

Transitions::Events Transitions::on_event(const vrrp::Event& event, events::Event shown) {
    Events emitted{std::move(shown)};
    const bool is_waiting = event.kind == vrrp::Event::Kind::waiting && event.waiting != vrrp::Waiting::none;
    if (event.kind != vrrp::Event::Kind::state && !is_waiting) return emitted;

    const auto found = routers_.find(event.router);
    if (found == routers_.end() && event.reason == vrrp::Reason::stopped)  // for the program of [notify]
        emitted.front().details.emplace_back("transition", "STOP");
    if (event.is_of_removed || found == routers_.end() || !found->second.families.contains(event.family))
        return emitted;

    auto& router = found->second;
    auto standing = event.to == vrrp::State::master ? Standing::master : Standing::backup;
    if (event.to == vrrp::State::initialize)
        standing = event.reason == vrrp::Reason::stopped ? Standing::stopped : Standing::fault;
    set_standing(router, event.family, standing);
    router.effective_priority = event.priority;
    router.has_resumed = event.reason == vrrp::Reason::resumed;

    if (const auto word = advance(event.router); !word.empty()) {
        if (is_waiting) emitted.front().details.emplace_back("effective_priority", std::to_string(event.priority));
        emitted.front().details.emplace_back("transition", std::string(word));
    }
    advance_group(event.router, emitted);
    return emitted;
}

Transitions::Events Transitions::on_role(const std::string& name, Family family, bool is_master) {
    Events out;
    const auto found = routers_.find(name);
    if (found == routers_.end() || !found->second.families.contains(family)) return out;
    const auto standing = found->second.families[family];
    if (standing == Standing::unknown || is_master == (standing == Standing::master)) return out;
    set_standing(found->second, family, is_master ? Standing::master : Standing::backup);
    advance_group(name, out);
    return out;
}

Transitions::Events Transitions::on_stop() {
    Events out;
    for (auto& [name, router] : routers_) {
        if (!has(name, Standing::fault)) continue;
        for (auto& [family, standing] : router.families)
            if (standing == Standing::fault) set_standing(router, family, Standing::stopped);
        advance_group(name, out);
    }
    return out;
}

}  // namespace lvs::director
