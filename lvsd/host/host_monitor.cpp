// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/host_monitor.hpp"

#include <fmt/core.h>

#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

void HostMonitor::read() {
    constexpr std::size_t kPathsAtOnce = 32;
    if (is_probing()) return;

    const bool needs_paths = !paths().empty() || !unrouted_.empty();
    if (needs_paths && round_.empty()) begin_round();

    auto servers = unrouted_;
    for (std::size_t i = 0; i < kPathsAtOnce && !round_.empty(); ++i)
        servers.insert(round_.extract(round_.begin()));

    if (!servers.empty()) out_.add(ReadPaths{std::move(servers)});
    out_.add(ReadHost{&engine_.config(), engine_.binds_late()});
}

// It also forgets the servers that have gone.
void HostMonitor::begin_round() {
    round_ = full_nat_servers(engine_.config());
    std::erase_if(unrouted_, [this](const IpAddress& server) { return !round_.contains(server); });
    std::erase_if(paths_.value, [this](const auto& path) { return !round_.contains(path.first); });
}

void HostMonitor::read_missing_paths(std::set<IpAddress> servers) {
    std::erase_if(servers, [this](const IpAddress& server) { return paths().contains(server); });
    if (servers.empty()) return;

    unrouted_.insert(servers.begin(), servers.end());
    out_.add(ReadPaths{std::move(servers)});
}

void HostMonitor::on_paths(const PathsRead& read) {
    for (const auto& [server, path] : read.paths) {
        const auto known = paths().find(server);
        if (known != paths().end() && known->second == path) continue;

        paths_.edit()[server] = path;
        unrouted_.erase(server);
        rerouted_.insert(server);
    }
}

// The driver answers in order, so the paths are known when the facts arrive.
void HostMonitor::begin_probe(const model::Config& config) {
    probe_ = Probe::asked;
    read_missing_paths(full_nat_servers(config));
    out_.add(ReadHost{&config, engine_.binds_late()});
}

void HostMonitor::on_facts(Time now, HostFacts next) {
    if (is_probing()) probe_ = Probe::answered;
    update_overflows(now, next.neighbor_tables);
    if (next == facts()) return;

    if (next.full_nat != facts().full_nat) ++network_generation_;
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
