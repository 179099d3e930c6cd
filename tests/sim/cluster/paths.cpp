// SPDX-License-Identifier: GPL-2.0-or-later
//
// Clients come to one director, and their way breaks while the checks pass: first in the director, and then at one server.
// unit/balancing/flows_test.cpp has single packets, and many more kinds of faults.
#include <algorithm>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

// Returns the servers to which the kernel gives the new TCP clients of this address.
std::vector<Endpoint> servers_in_use(const Host& host, const Endpoint& address) {
    std::vector<Endpoint> servers;
    for (const auto& [key, entry] : host.table) {
        const auto* service = std::get_if<ipvs::AddressKey>(&key);
        if (service == nullptr || service->address != address || service->protocol != ipvs::Protocol::tcp) continue;

        for (const auto& [at, dest] : entry.dests)
            if (dest.settings.weight != 0) servers.push_back(at.address);
    }
    return servers;
}

bool pages(const Host& host) {
    const auto alerts = host.daemon->status().daemon.alerts;
    return std::ranges::count(alerts, status::AlertKind::no_answers, &status::Alert::kind) != 0;
}

}  // namespace

// Each server in use gets three clients.
void Daemon::take_sample() {
    if (!host_.has_clients || !wanted_sample_) return;

    const auto request = *std::exchange(wanted_sample_, std::nullopt);
    after(request.length, [this, request] {
        director::FlowsSampled sampled{request, {.length = request.length}};
        for (const auto& [target, sparsity] : request.targets) {
            const auto position = static_cast<std::uint16_t>(sampled.sample.packets.size());
            sampled.sample.packets.push_back(1);
            if (target.is_udp) continue;

            std::uint16_t port = 1024;
            for (const auto& server : servers_in_use(host_, target.address))
                for (std::uint32_t client = 1; client <= 3; ++client) {
                    flows::Flow flow{position, target.address.port, {IpAddress::from_v4(0xc6120000 + client), ++port}};
                    const bool is_lost = host_.drops_clients || world_.without_vip == server.address;
                    (is_lost ? flow.request.stalled : flow.request.passed) = flows::kOpening;

                    sampled.sample.flows.push_back(flow);
                    if (!host_.drops_clients) sampled.servers[director::key_of(request, flow)] = server;
                }
        }
        handle(std::move(sampled));
    });
}

void World::break_paths(Host& host) {
    const auto& services = host.daemon->desired().config->services;
    const auto has_clients = [&host](const model::VirtualService& service) {
        const auto addresses = addresses_of(service);
        const bool is_open = service.runs_on(model::Planes::ipvs) && !service.proxy.rules.filters_clients();
        return is_open && !addresses.empty() && !servers_in_use(host, addresses.front()).empty();
    };
    const auto service = std::ranges::find_if(services, has_clients);
    if (service == services.end() || host.had_refusal()) return;

    const auto address = addresses_of(*service).front();
    const auto servers = servers_in_use(host, address);
    host.has_clients = true;
    host.daemon->take_sample();
    wait(7s);
    if (pages(host)) fail(host, "it pages, although all clients are served");

    say(&host, "it drops all clients");
    host.drops_clients = true;
    wait(16s);
    if (!pages(host)) fail(host, "no client is served, and nobody is paged");
    if (servers_in_use(host, address) != servers) fail(host, "a sample has taken a server out");
    host.drops_clients = false;

    remove_vip_from(host, address, servers.front());
    host.has_clients = false;
}

void World::remove_vip_from(Host& host, const Endpoint& service, const Endpoint& server) {
    const auto is_in_use = [&] { return std::ranges::count(servers_in_use(host, service), server) != 0; };
    const auto set_fault = [&](std::optional<IpAddress> address) {
        without_vip = address;
        for (auto& each : hosts)
            each.daemon->recheck(1s);
    };

    say(nullptr, to_string(server) + " loses the virtual address");
    disturbed_.insert(server.address);
    cuttable_.insert(server.address);
    set_fault(server.address);
    wait(24s);
    if (is_in_use() && !pages(host)) fail(host, "a server fails its clients, stays in use, and nobody is paged");

    if (!is_in_use()) {
        host.has_clients = false;
        host.downtime = 100ms;
        host.daemon->handle(director::Signal::restart);
        wait(12s);
        if (is_in_use()) fail(host, "a restart gives clients to a server that has failed its path check");
    }

    set_fault(std::nullopt);
    host.has_clients = true;
    host.daemon->take_sample();
    wait(10s);
    if (pages(host) || !host.daemon->desired().handoff->failed_paths.empty()) fail(host, "the repair is not noticed");
}

}  // namespace lvs::sim
