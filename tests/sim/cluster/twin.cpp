// SPDX-License-Identifier: GPL-2.0-or-later
//
// A restart within the lease is invisible: main.cpp compares a world that has one with its twin.
#include <algorithm>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

void describe(const Host& host, const std::string& when, std::vector<std::string>& out) {
    const auto add = [&](const std::string& text) { out.push_back(when + text); };
    host.daemon->turn();
    const auto& desired = host.daemon->desired();
    for (const auto& command : ipvs::diff(*desired.table, {}, {}))
        if (command.verb == ipvs::Verb::add_dest && command.dest_settings.weight != 0) add(to_string(command));
    for (const auto& each : host.connections)
        if (desired.table->contains(each.service) && desired.table->at(each.service).dests.contains({each.server}))
            add(fmt::format("a connection to {} of {}", to_string(each.server), ipvs::to_string(each.service)));
    for (const auto& service : host.daemon->status().services)
        for (const auto& server : service.servers)
            if (server.effective_weight != 0 || !server.overrides.empty())
                add(fmt::format("{} of {} has weight {} and {} overrides", to_string(server.address), service.name,
                                server.effective_weight, server.overrides.size()));
    for (const auto& [election, router] : host.routers)
        add(fmt::format("{} is {}{}", router.name, to_string(router.machine.state()),
                        router.machine.held() ? ", held" : ""));
    for (const auto& [address, level] : host.exports.levels)
        add(to_string(address) + " is announced");
}

}  // namespace

// Empty: the director is not at rest, or has no lease.
std::vector<std::string> World::run_twin(const std::vector<Action>& actions, bool restarts) {
    play(actions);
    auto& host = hosts.front();
    if (dns_fails || is_partitioned || !host.daemon) return {};
    // An lvsd that starts refuses the reload. It then repeats a failed lookup later than a restart would.
    if (had_dns_fault_ && !host.daemon->desired().is_running()) return {};
    write_files(delays_, Edit::none);
    host.daemon->command(local_apply(true));
    wait(4s);  // the checks have reported
    // If the warden wins an election, only the next lvsd can add the services of a master.
    if (std::ranges::count(config_.services, model::Active::master, &model::VirtualService::active) != 0) wait(4s);
    const auto is_idle = [](const Host& each) { return each.daemon && each.daemon->is_idle(); };
    if (!std::ranges::all_of(hosts, is_idle) || !host.daemon->has_warden() || host.had_no_module || host.had_refusal())
        return {};
    if (host.disk == Host::Disk::slow) return {};  // the old lvsd waits up to 3 s for its last write
    const auto expires = [](const auto& entry) {
        return (entry.second.admin && entry.second.admin->expires) ||
               (entry.second.weight && entry.second.weight->expires);
    };
    if (std::ranges::any_of(host.daemon->desired().handoff->overrides, expires))
        return {};  // a slow start follows that

    dns_fails = delays_.chance(30);
    denies_names = false;  // a denial is news, and a new lvsd would rightly learn it before its twin
    host.downtime = 50ms;
    if (restarts) {
        say(nullptr, "restart of d0, which its twin does not have");
        host.daemon->handle(director::Signal::restart);
    }
    std::vector<std::string> out;
    for (const auto time : {1s, 9s, 5s, 15s}) {
        wait(time);
        describe(host, fmt::format("at {}s: ", (now - Time(1h)) / 1s), out);
    }
    std::ranges::sort(out);
    return out;
}

}  // namespace lvs::sim
