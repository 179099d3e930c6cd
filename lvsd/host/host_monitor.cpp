// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/host_monitor.hpp"

#include <fmt/core.h>

#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

void HostMonitor::read() {
    if (!is_probing()) out_.add(ReadHost{&engine_.config(), engine_.binds_late()});
}

void HostMonitor::read_paths(const model::VirtualService& service) {
    auto servers = full_nat_servers(service);
    std::erase_if(servers, [this](const IpAddress& each) { return facts().full_nat.paths.contains(each); });
    if (!servers.empty()) out_.add(ReadPaths{std::move(servers)});
}

void HostMonitor::on_paths(const PathsRead& read) {
    note_rerouted(read.paths);
    for (const auto& [server, path] : read.paths)
        facts_.edit().full_nat.paths[server] = path;
}

void HostMonitor::note_rerouted(const std::map<IpAddress, Path>& paths) {
    const auto& known = facts().full_nat.paths;
    for (const auto& [server, path] : paths)
        if (const auto found = known.find(server); found == known.end() || found->second != path)
            rerouted_.insert(server);
}

void HostMonitor::begin_probe(const model::Config& config) {
    probe_ = Probe::asked;
    out_.add(ReadHost{&config, engine_.binds_late()});
}

void HostMonitor::on_facts(Time now, HostFacts next) {
    if (is_probing()) probe_ = Probe::answered;
    update_overflows(now, next.neighbor_tables);
    if (next == facts()) return;

    const auto& [module, paths, has_idle_timeout, abilities] = next.full_nat;
    network_.set({module, {}, has_idle_timeout, abilities});
    note_rerouted(paths);
    facts_.replace(std::move(next));
    if (out_.desired().is_ending()) return;
    for (const auto family : {Family::ipv4, Family::ipv6})
        engine_.on_late_binding(now, family, facts().late.support(family), out_.changes());
}

// The first reading shows none, because the kernel has counted since it started.
void HostMonitor::update_overflows(Time now, const preflight::NeighborTables& tables) {
    constexpr Duration kShown = std::chrono::minutes(1);
    std::map<Family, Time> overflows;
    for (const auto& [family, before] : facts().neighbor_tables) {
        if (!tables.contains(family) || tables.at(family).limit != before.limit) continue;

        const auto last = overflows_.value.find(family);
        if (tables.at(family).overflows > before.overflows)
            overflows[family] = now;
        else if (last != overflows_.value.end() && now - last->second < kShown)
            overflows.insert(*last);
    }
    overflows_.set(std::move(overflows));
}

// Without a service nothing reads the facts, so no overflow would end.
void HostMonitor::describe(Readings& readings) const {
    if (engine_.config().services.empty()) return;

    for (const auto& [family, time] : overflows_.value) {
        const auto limit = facts().neighbor_tables.at(family).limit;
        readings.problems.push_back({status::Cause::neighbors_full,
                                     fmt::format("it has {} places for {}", limit, to_string(family)),
                                     preflight::larger_limit(family, limit)});
    }
}

}  // namespace lvs::director
