// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/new_addresses.hpp"

#include <fmt/core.h>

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

}  // namespace lvs::director
