// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules for `select = "one"`, and for the sessions of servers that leave the table.
#include <algorithm>

#include "lvsd/balancing/engine/convert.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

std::optional<Endpoint> weighted_server(const ipvs::Table& table, const ipvs::ServiceKey& key) {
    if (const auto entry = table.find(key); entry != table.end())
        for (const auto& [at, dest] : entry->second.dests)
            if (dest.settings.weight > 0) return at.address;
    return std::nullopt;
}

}  // namespace

bool is_master_of_first(const Host& host) {
    return !host.routers.empty() && host.routers.begin()->second.machine.state() == vrrp::State::master;
}

bool is_master_of_all(const Host& host) {
    return !host.routers.empty() && std::ranges::all_of(host.routers, [](const auto& entry) {
        return entry.second.machine.state() == vrrp::State::master;
    });
}

// At most one server has a weight, and a server enters the table only alone.
void World::check_one_writer(Host& host, const engine::Patch& patch, const ipvs::Table& sent) {
    for (const auto& [key, entry] : patch) {
        const auto* service = find_server(*host.daemon->desired().config, key, {}).first;
        if (!entry || service == nullptr || service->select != model::Select::one) continue;
        if (service->runs_on(model::Planes::proxy))
            continue;  // the entry is that of a former service, which is being removed
        const auto is_new = [&, &at = key](const auto& dest) {
            return !sent.contains(at) || !sent.at(at).dests.contains(dest.first);
        };
        if (std::ranges::count_if(entry->dests, [](const auto& dest) { return dest.second.settings.weight > 0; }) > 1 ||
            (entry->dests.size() > 1 && std::ranges::any_of(entry->dests, is_new)))
            fail(host, service->name + " has two servers at once");
    }
}

void World::check_listed(Host& host, const ipvs::Command& command) {
    using enum ipvs::Verb;
    if (command.verb == add_dest) host.listed.erase({command.service, command.dest.address});
    if ((command.verb != delete_dest && command.verb != delete_service) || !host.daemon->desired().is_serving() ||
        host.had_bad_disk || host.had_no_module || host.had_refusal() || host.has_crashed)
        return;
    const auto* address = std::get_if<ipvs::AddressKey>(&command.service);
    if (address == nullptr || address->protocol != ipvs::Protocol::tcp) return;
    for (const auto& each : host.connections)
        if (each.service == command.service &&
            (command.verb == delete_service || each.server == command.dest.address) &&
            !host.listed.contains({each.service, each.server}))
            fail(host, "a session of " + to_string(each.server) + " ends, and its client gets no reset");
}

// Clients keep their server while nothing happens to it, through restarts, reboots, failovers and preemption.
void World::check_no_failback() {
    const auto is_doubtful = [this](const Host& host) {
        return host.had_bad_disk ||
               (host.daemon && host.daemon->desired().is_running() &&
                host.daemon->desired().written->services != certificates.added_to(config_).services);
    };
    if (!config_.cluster.channel || had_partition_ || had_dns_fault_ || std::ranges::any_of(hosts, is_doubtful))
        return served_.clear();
    const auto master = std::ranges::find_if(hosts, is_master_of_all);
    if (std::ranges::count_if(hosts, is_master_of_all) != 1 || !master->daemon || !master->daemon->is_idle()) return;
    for (const auto& service : config_.services) {
        const auto key = engine::service_keys(service).front();
        const auto server = weighted_server(*master->daemon->desired().table, key);
        if (service.select != model::Select::one || service.failback || service.sorry_server || !server) continue;
        const auto before = std::exchange(served_.try_emplace(key, *server).first->second, *server);
        const auto* former = find_server(*master->daemon->desired().config, key, before).second;
        if (before != *server && former != nullptr && works(*former, before) && !disturbed_.contains(before.address))
            fail(*master, fmt::format("{} goes from the healthy server {} to {}", service.name, to_string(before),
                                      to_string(*server)));
    }
}

void World::check_same_choices() {
    if (!config_.cluster.channel) return;
    const auto master = std::ranges::find_if(hosts, is_master_of_all);
    if (master == hosts.end()) return;
    for (const auto& host : hosts)
        for (const auto& known : master->daemon->desired().handoff->choices) {
            const auto [service, server] = find_server(*host.daemon->desired().config, known.key, known.choice.server);
            if (server != nullptr &&
                std::ranges::count(service->servers, server->address, &model::RealServer::address) != 0 &&
                std::ranges::count(host.daemon->desired().handoff->choices, known) == 0)
                fail(host, "the directors have different servers for " + known.service);
        }
}

}  // namespace lvs::sim
