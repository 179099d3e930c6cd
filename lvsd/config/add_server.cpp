// SPDX-License-Identifier: GPL-2.0-or-later
//
// Adds a server to a service of a valid configuration, by the rules of the file.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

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

// Runs the rules of the file on the service with only this server. Other parts of the service have no place here, so
// the errors that have one concern the server.
Result<void> validate_added(VirtualService service, const RealServer& server, std::span<const KindSpec> kinds) {
    constexpr Place kServer{1, 1};
    const Table keys{{"late_binding", kServer, {kServer, {}}}};
    service.servers.clear();
    service.sorry_server.reset();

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

Result<std::vector<Pool*>> pools_for(VirtualService& service, std::string_view name) {
    if (service.runs_on(Planes::layer4)) {
        if (name.empty()) return {};
        return refuse_server(fmt::format("{} has no routes; leave out `--route`", service.name));
    }

    std::vector<Pool*> pools;
    std::string names;
    for (auto& route : service.routes) {
        if (!takes_servers(route)) continue;
        names += (names.empty() ? "" : ", ") + name_of(route);
        if (!name.empty() && name != name_of(route)) continue;
        if (!name.empty() && route.number != 0)  // after a reload, that number may mean another route
            return refuse_server(fmt::format("route {} has only a number; give it a `name` in the file", name));
        pools.push_back(&service.pools[std::get<ToPool>(route.action).pool]);
    }

    if (names.empty()) return refuse_server(fmt::format("no route of {} takes servers", service.name));
    if (pools.empty())
        return refuse_server(
            fmt::format("{} has no route {} with servers; give `--route` with one of {}", service.name, name, names));

    const auto reference = [](const PoolServer& each) { return ServerReference(each.host, each); };
    const auto is_like_first = [&](const Pool* pool) {
        return std::ranges::is_permutation(pool->servers, pools.front()->servers, {}, reference, reference);
    };
    if (std::ranges::all_of(pools, is_like_first)) return pools;
    return refuse_server(
        fmt::format("the routes of {} have different servers; give `--route` with one of {}", service.name, names));
}

// The file has the servers in the order in which the routes first name them.
void order_by_pools(VirtualService& service) {
    std::map<ServerReference, std::size_t> places;
    for (const auto& pool : service.pools)
        for (const auto& server : pool.servers)
            places.emplace(ServerReference{server.host, server}, places.size());
    std::ranges::sort(service.servers, {}, [&places](const RealServer& server) {
        return places.at({server.host, server.address});
    });
}

// The server is in VirtualService::servers already. It then has the checks of all its pools, as if the file had it.
void join_pools(VirtualService& service, std::span<Pool* const> pools, const Endpoint& address) {
    const auto is_it = [&address](const auto& host, const Endpoint& at) { return host.empty() && at == address; };
    auto& server =
        *std::ranges::find_if(service.servers, [&](const auto& each) { return is_it(each.host, each.address); });
    const auto former = std::exchange(server.checks, {});

    std::vector<PoolServer*> uses;
    for (auto& pool : service.pools) {
        if (std::ranges::count(pools, &pool) != 0) pool.servers.emplace_back(address).checks = pool.checks;
        for (auto& each : pool.servers)
            if (is_it(each.host, each)) uses.push_back(&each);
    }

    for (auto* use : uses) {
        if (!use->checks) use->checks = former;
        for (const auto& check : *use->checks)
            if (std::ranges::count(server.checks, check) == 0) server.checks.push_back(check);
    }
    for (auto* use : uses)
        if (use->checks == server.checks) use->checks.reset();

    settle_route_weights(service);
    order_by_pools(service);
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

Result<void> add_server(VirtualService& service, const Endpoint& address, std::optional<Weight> weight,
                        std::string_view route, std::span<const KindSpec> kinds) {
    auto settings = service.added_servers ? *service.added_servers : usual_server(service);
    const auto pools = pools_for(service, route);
    if (!pools) return std::unexpected(pools.error());

    const auto is_there = [&address](const RealServer& each) { return each.host.empty() && each.address == address; };
    const auto known = std::ranges::find_if(service.servers, is_there);
    const bool is_new = known == service.servers.end();
    auto server = is_new ? settings : *known;
    server.address = address;
    server.weight = weight.value_or(server.weight);

    const auto& list_key = *std::ranges::find(model::service_members().keys(), "servers", &KeySpec::key);
    const auto count = pools->empty() ? service.servers.size() : pools->front()->servers.size();
    const bool is_listed =
        pools->empty() ? !is_new : std::ranges::count(pools->front()->servers, address, &PoolServer::endpoint) != 0;
    if (is_listed || (service.sorry_server && is_there(*service.sorry_server)))
        return refuse_server(fmt::format("{} already has server {}", service.name, to_string(address)));
    if (!is_new && *known != server)
        return refuse_server(
            fmt::format("another route of {} has server {} with another weight", service.name, to_string(address)));
    if (count >= static_cast<std::size_t>(list_key.max))
        return refuse_server(fmt::format("{} has {} servers, and cannot have more", service.name, count));
    if (!pools->empty() && address.port == 0)
        return refuse_server("a server of a route cannot have port 0, expected a port from 1 to 65535");

    if (auto valid = validate_added(service, server, kinds); !valid) return valid;
    const bool changes_plane = address.address.family() != service.family &&
                               !service.runs_on(kind_of(resolve_plane(service, {.has_other_family = true})));
    if (changes_plane)
        return refuse_server(
            fmt::format("a server of another IP version moves {} from IPVS to lvsd-proxy, which cuts its connections; "
                        "add it in the file",
                        service.name));

    if (is_new) service.servers.push_back(std::move(server));
    if (!pools->empty()) join_pools(service, *pools, address);
    set_added_servers(service, std::move(settings));
    return {};
}

}  // namespace lvs::config
