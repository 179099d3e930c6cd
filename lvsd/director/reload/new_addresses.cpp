// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/new_addresses.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace lvs::director {
namespace {

// Returns a description of each host that the configuration names.
std::map<IpAddress, std::string> configured_hosts(const model::Config& config) {
    std::set<Endpoint> services;
    for (const auto& service : config.services)
        for (const auto& address : addresses_of(service))
            services.insert(address);

    // A server can be another service of this director.
    std::map<IpAddress, std::string> hosts;
    const auto add_server = [&](const model::RealServer& server, const std::string& description) {
        if (!services.contains(server.address)) hosts.emplace(server.address.address, description);
    };
    for (const auto& service : config.services) {
        for (const auto& server : service.servers)
            add_server(server, "a server of " + service.name);
        if (service.sorry_server) add_server(*service.sorry_server, "the sorry server of " + service.name);
    }

    for (const auto& router : config.routers) {
        for (const auto& peer : router.peers)
            hosts.emplace(peer.address, "a peer of " + router.name);
        for (const auto& route : router.routes)
            if (route.via) hosts.emplace(*route.via, "a gateway of " + router.name);
    }

    for (const auto& peer : config.cluster.peers)
        if (const auto address = IpAddress::parse(peer)) hosts.emplace(*address, "a peer of the cluster");
    return hosts;
}

// An announced address and a firewall mark need no interface, so they count as reachable.
bool is_reachable(const model::VirtualService& service, const std::set<IpAddress>& vips,
                  const std::set<IpAddress>& local) {
    const auto is_assigned = [&](const Endpoint& endpoint) {
        const auto& address = endpoint.address;
        return address.is_unspecified() || address.is_loopback() || vips.contains(address) || local.contains(address);
    };
    const auto addresses = addresses_of(service);
    return service.announce != model::Announce::never || addresses.empty() ||
           std::ranges::any_of(addresses, is_assigned);
}

}  // namespace

std::set<IpAddress> router_addresses(const std::vector<model::VirtualRouter>& routers) {
    std::set<IpAddress> addresses;
    for (const auto& router : routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                addresses.insert(each.address);
    return addresses;
}

std::vector<std::string> foreign_addresses(const model::Config& running, const model::Config& next,
                                           const std::map<IpAddress, std::string>& directors,
                                           const AddressProbe& probe) {
    auto added = router_addresses(next.routers);
    for (const auto& address : router_addresses(running.routers))
        added.erase(address);
    if (added.empty()) return {};

    // A name tells the operator more than a MAC address, so the probe comes last.
    auto holders = configured_hosts(next);
    for (const auto& [address, name] : directors)
        holders[address] = "the director " + name;
    holders.insert(probe.foreign.begin(), probe.foreign.end());

    std::vector<std::string> sentences;
    for (const auto& address : added)
        if (holders.contains(address) && !probe.advertised.contains(address))
            sentences.push_back(
                fmt::format("the new virtual address {} belongs to {}", to_string(address), holders.at(address)));
    return sentences;
}

std::vector<std::string> unreachable_services(const model::Config& running, const model::Config& next,
                                              const std::set<IpAddress>& local) {
    if (local.empty()) return {};

    const auto former_vips = router_addresses(running.routers);
    std::map<std::string, const model::VirtualService*> reached;
    for (const auto& service : running.services)
        if (is_reachable(service, former_vips, local)) reached.emplace(service.name, &service);

    const auto vips = router_addresses(next.routers);
    std::vector<std::string> sentences;
    for (const auto& service : next.services) {
        if (!reached.contains(service.name) || is_reachable(service, vips, local)) continue;

        const auto addresses = addresses_of(service);
        if (addresses != addresses_of(*reached.at(service.name)))
            sentences.push_back(fmt::format("no virtual router and no interface has {}, so no client would reach {}",
                                            to_string(addresses.front().address), service.name));
    }
    return sentences;
}

}  // namespace lvs::director
