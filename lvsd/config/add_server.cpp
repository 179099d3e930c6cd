// SPDX-License-Identifier: GPL-2.0-or-later
//
// The servers that commands add to a service of a valid configuration.
#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

auto refuse_server(std::string sentence) {
    return fail(std::errc::invalid_argument, std::move(sentence));
}

RealServer usual_server(const VirtualService& service) {
    auto out = inherited_from(service);
    if (share_checks(service)) out.checks = service.servers.front().checks;
    return out;
}

RealServer settings_for_added(const VirtualService& service) {
    return service.added_servers ? *service.added_servers : usual_server(service);
}

// Runs the rules of the file on a service that has only this server. Other parts of the service have no place here, so
// the errors that have one concern the server.
Result<void> validate_added(VirtualService service, const RealServer& server, std::span<const KindSpec> kinds) {
    constexpr Place kServer{1, 1};
    const Table keys{{"late_binding", kServer, {kServer, {}}}};

    Draft draft;
    auto& only = draft.services.emplace_back();
    only.service = std::move(service);
    only.fields.table = &keys;
    only.match_known = true;
    only.servers.push_back({server, kServer, std::vector<CheckDraft>(), true, true});
    for (const auto& check : server.checks)
        only.servers.front().checks->push_back({check, kServer});

    Report report("");
    validate_services(draft, kinds, report);
    validate_full_nat(draft, report);
    validate_via(draft, kinds, report);
    for (auto& error : report.take())
        if (error.line != 0) return refuse_server(std::move(error.message));
    return {};
}

Result<std::set<Pool*>> pools_for(VirtualService& service, std::string_view name) {
    if (service.runs_on(Planes::layer4)) {
        if (name.empty()) return {};
        return refuse_server(fmt::format("{} has no routes; leave out `--route`", service.name));
    }

    std::set<Pool*> pools;
    std::string names;
    for (auto& route : service.routes) {
        if (!takes_servers(route)) continue;
        names += (names.empty() ? "" : ", ") + name_of(route);
        if (!name.empty() && name != name_of(route)) continue;
        if (!name.empty() && route.number != 0)  // after a reload, that number may mean another route
            return refuse_server(fmt::format("route {} has only a number; give it a `name` in the file", name));
        pools.insert(&service.pools[std::get<ToPool>(route.action).pool]);
    }

    if (names.empty()) return refuse_server(fmt::format("no route of {} takes servers", service.name));
    if (pools.empty())
        return refuse_server(
            fmt::format("{} has no route {} with servers; give `--route` with one of {}", service.name, name, names));

    const auto reference = [](const PoolServer& each) { return ServerReference(each.host, each); };
    const auto is_like_first = [&](const Pool* pool) {
        return std::ranges::is_permutation(pool->servers, (*pools.begin())->servers, {}, reference, reference);
    };
    if (std::ranges::all_of(pools, is_like_first)) return pools;
    return refuse_server(
        fmt::format("the routes of {} have different servers; give `--route` with one of {}", service.name, names));
}

}  // namespace

bool share_checks(const VirtualService& service) {
    const auto& servers = service.servers;
    const auto checks_apart = [](const Pool& pool) {
        return std::ranges::any_of(pool.servers, [](const PoolServer& each) { return each.checks.has_value(); });
    };
    return !servers.empty() && std::ranges::none_of(service.pools, checks_apart) &&
           std::ranges::all_of(
               servers, [&servers](const RealServer& server) { return server.checks == servers.front().checks; });
}

void set_added_servers(VirtualService& service, RealServer settings) {
    service.added_servers.reset();
    if (settings != usual_server(service)) service.added_servers = std::move(settings);
}

Result<void> add_own_list(VirtualService& service, std::string_view route) {
    const auto pools = pools_for(service, route);
    if (!pools) return std::unexpected(pools.error());

    const auto settings = settings_for_added(service);
    auto entry = settings;
    entry.host = model::own_list_name(route);
    entry.source = model::ServerSource::command;

    // As in the file, the entry has the checks of all its pools.
    if (!pools->empty()) entry.checks.clear();
    for (auto* pool : *pools) {
        auto& member = pool->servers.emplace_back(entry.address, entry.host);
        member.checks = pool->checks.value_or(settings.checks);
        for (const auto& check : *member.checks)
            if (std::ranges::count(entry.checks, check) == 0) entry.checks.push_back(check);
    }

    service.servers.push_back(std::move(entry));
    set_added_servers(service, settings);
    return {};
}

AddedServerRules::AddedServerRules(const VirtualService& service, std::span<const KindSpec> kinds)
    : service_(service), settings_(settings_for_added(service)), kinds_(kinds) {
    service_.servers.clear();
    service_.sorry_server.reset();
    for (auto& pool : service_.pools)
        pool.servers.clear();
}

Result<void> AddedServerRules::validate(const Endpoint& address) const {
    if (service_.runs_on(Planes::layer7) && address.port == 0)
        return refuse_server("a server of a route cannot have port 0, expected a port from 1 to 65535");

    auto server = settings_;
    server.address = address;
    if (auto valid = validate_added(service_, server, kinds_); !valid) return valid;

    const bool changes_plane = !service_.has(address.address.family()) &&
                               !service_.runs_on(kind_of(resolve_plane(service_, {.has_other_family = true})));
    if (!changes_plane) return {};
    return refuse_server(
        fmt::format("a server of another IP version moves {} from IPVS to lvsd-proxy, which cuts its connections; "
                    "add it in the file",
                    service_.name));
}

}  // namespace lvs::config
