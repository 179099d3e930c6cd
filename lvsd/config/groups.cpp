// SPDX-License-Identifier: GPL-2.0-or-later
//
// The settings of a [server_group] that all its users share. expand.cpp gives them its servers, checks and scheduler.
#include <fmt/core.h>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

std::set<std::string> group_names(const ServiceDraft& draft) {
    const auto listed_names = draft.fields.get_or("groups", std::vector<std::string>());
    std::set<std::string> out(listed_names.begin(), listed_names.end());
    for (const auto& pool : draft.service.pools)
        out.insert(pool.group.name);
    return out;
}

void warn_of_unshared_limits(const Draft& draft, Report& report) {
    std::map<std::string, std::size_t> users;
    for (const auto& each : draft.services)
        for (const auto& name : group_names(each))
            ++users[name];

    const auto has_limit = [](const ServerDraft& each) { return each.server.upper_threshold != 0; };
    for (const auto& each : draft.services) {
        if (!each.service.runs_on(Planes::ipvs) || std::ranges::none_of(each.servers, has_limit)) continue;
        for (const auto& name : group_names(each))
            if (users.at(name) > 1)
                report.warn(each.fields.place_of("groups"),
                            fmt::format("{} services use [server_group.{}], but IPVS counts `upper_threshold` for each "
                                        "service alone; divide the limit, or see `forward = \"proxy\"`",
                                        users.at(name), name));
    }
}

void warn_of_unshared_sessions(const Draft& draft, Report& report) {
    std::set<std::string> proxied;
    for (const auto& each : draft.services)
        if (each.service.runs_on(Planes::proxy)) proxied.merge(group_names(each));

    for (const auto& each : draft.services) {
        const auto& group = each.service.group;
        if (each.service.runs_on(Planes::ipvs) && group.persistence && proxied.contains(group.name))
            report.warn(each.fields.place_of("groups"),
                        fmt::format("IPVS shares no sessions with the users of [server_group.{}] in lvsd-proxy; see "
                                    "`forward = \"proxy\"`",
                                    group.name));
    }
}

// The first user of each group with `persistence`, for each IP version.
class FirstUsers {
public:
    struct User {
        std::set<ServerReference> servers;
        std::string service;
        Place place;
    };

    // Returns the first user of the group if it has other servers than `user`, or else null.
    const User* add(const ServerGroup& group, Family family, const User& user) {
        const auto& first = users_.try_emplace({group.name, family}, user).first->second;
        return first.servers != user.servers ? &first : nullptr;
    }

private:
    std::map<std::pair<std::string, Family>, User> users_;
};

// In IPVS, the first user of a group chooses the server of each session.
void warn_of_unshared_servers(const Draft& draft, Report& report) {
    FirstUsers first_users;
    for (const auto& each : draft.services) {
        const auto& service = each.service;
        if (!service.runs_on(Planes::ipvs) || !service.group.persistence) continue;

        std::set<ServerReference> hosts;
        for (const auto& server : each.servers)
            hosts.emplace(server.server.host, Endpoint{server.server.address.address, 0});

        const auto place = each.fields.place_of("groups");
        if (const auto* first = first_users.add(service.group, service.family, {hosts, service.name, place}))
            report.warn(place, fmt::format("[server_group.{}] has `persistence`, so sessions use only servers that "
                                           "[virtual_service.{}] has, too; write all servers into the group",
                                           service.group.name, first->service));
    }
}

}  // namespace

ServerGroups read_groups(const Value& root) {
    ServerGroups by_name;
    const auto* section = find(std::get<Table>(root.data), "server_group");
    const auto* groups = section != nullptr ? std::get_if<Table>(&section->value.data) : nullptr;
    if (groups == nullptr) return by_name;

    Report ignored("");
    for (const auto& each : *groups) {
        if (!std::holds_alternative<Table>(each.value.data)) continue;
        auto& group = by_name[each.key];
        group.name = each.key;
        static_cast<void>(read_object(&group, model::group_members(), each.value, "", ignored));
    }
    return by_name;
}

void take_group(ServiceDraft& draft, const ServerGroups& groups, Report& report) {
    const auto* names = draft.fields.get<std::vector<std::string>>("groups");
    if (names == nullptr || names->size() != 1 || !groups.contains(names->front())) return;

    const auto& group = groups.at(names->front());
    if (group.persistence && group.persistence != draft.service.persistence)
        report.add(draft.fields.place_of("persistence"),
                   fmt::format("[server_group.{}] has another `persistence`; remove one of them", group.name));

    const bool is_proxied = draft.service.runs_on(Planes::proxy);
    if (is_proxied || group.persistence) draft.service.group = group;
    if (!is_proxied && group.queue_timeout)
        report.warn(draft.fields.place_of("groups"),
                    fmt::format("IPVS has no queue, so `queue_timeout` of [server_group.{}] has no effect here; see "
                                "`forward = \"proxy\"`",
                                group.name));
}

// A client has one entry for the group. A user that lacks the server in it would replace it.
void validate_groups(const Draft& draft, Report& report) {
    warn_of_unshared_limits(draft, report);
    warn_of_unshared_sessions(draft, report);
    warn_of_unshared_servers(draft, report);

    using Servers = std::set<ServerReference>;
    FirstUsers first_users;
    for (const auto& each : draft.services) {
        const auto& service = each.service;
        const auto compare = [&](const ServerGroup& group, const Servers& servers, Place place) {
            const auto* first = first_users.add(group, service.family, {servers, service.name, place});
            if (first == nullptr) return;
            report.add(place, fmt::format("[server_group.{}] has `persistence`, but other servers here than on {}; "
                                          "write all servers into the group, each with its port",
                                          group.name, report.where(first->place, place)));
        };

        if (service.group.persistence && service.runs_on(Planes::proxy)) {
            Servers servers;
            for (const auto& server : each.servers)
                servers.emplace(server.server.host, server.server.address);
            compare(service.group, servers, each.fields.place_of("groups"));
        }

        for (std::size_t i = 0; i < each.routes.size(); ++i) {
            const auto* pool = pool_of(service, service.routes[i]);
            if (pool == nullptr || !pool->group.persistence) continue;
            Servers servers;
            for (const auto& server : pool->servers)
                servers.emplace(server.host, server.endpoint());
            compare(pool->group, servers, each.routes[i].place_of("group"));
        }
    }
}

}  // namespace lvs::config
