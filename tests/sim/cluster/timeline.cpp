// SPDX-License-Identifier: GPL-2.0-or-later
//
// Directors with wrong clocks restart, lose power or their events, and are cut off. In the end each has every event of
// every run, once. And no status calls a service well while one of its routes has no server.
#include <algorithm>
#include <boost/json/parse.hpp>
#include <cstdlib>
#include <filesystem>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

std::uint64_t run_of(const Host& host) {
    return 1000 * host.starts + host.number;
}

std::string timeline_file(const World& world, const Host& host) {
    return fmt::format("{}/d{}", world.timelines, host.number);
}

}  // namespace

timeline::Timeline& Daemon::own_timeline() {
    if (!timeline_) timeline_.emplace(timeline_file(world_, host_), run_of(host_));
    return *timeline_;
}

timeline::Clocks Daemon::clocks() const {
    return {world_.now, status::WallTime(world_.now.time_since_epoch() + 1000h + host_.clock_error)};
}

void Daemon::flush_timeline() {
    after(world_.delay(100ms), [this] {
        for (auto& message : own_timeline().flush(clocks()))
            handle(std::move(message));
    });
}

void Daemon::carry_out(timeline::PeerMessage& message) {
    if (world_.timelines.empty()) return;
    own_timeline().receive(clocks(), std::move(message));
    flush_timeline();
}

void Daemon::record(events::Event event) {
    if (world_.timelines.empty()) return;
    event.sequence = ++events_;
    event.time = clocks().wall;
    own_timeline().add(timeline::record_of(event, run_of(host_), fmt::format("d{}", host_.number)));
    flush_timeline();
}

void World::check_timelines() {
    std::map<std::string, std::set<std::int64_t>> first;
    for (auto& host : hosts) {
        const auto answer = boost::json::parse(host.daemon->own_timeline().read({}, "", {}));
        decltype(first) runs;
        for (const auto& each : answer.at("events").as_array())
            if (!runs[std::string(each.at("run").as_string())].insert(each.at("sequence").as_int64()).second)
                fail(host, "its timeline has an event twice");
        for (const auto& [id, numbers] : runs)
            if (*numbers.rbegin() != std::ssize(numbers)) fail(host, "its timeline has a gap");
        if (first.empty()) first = runs;
        if (runs != first || runs.size() < hosts.size()) fail(host, "its timeline lacks events, or the first one does");
    }
}

void World::run_timeline() {
    timelines = "/dev/shm/lvsd-timelines-XXXXXX";
    LVS_ASSERT(::mkdtemp(timelines.data()) != nullptr);
    const auto remove = [](const std::string* folder) { std::filesystem::remove_all(*folder); };
    const std::unique_ptr<const std::string, decltype(remove)> cleanup(&timelines, remove);
    play({});
    for (int round = 0; round < 4; ++round) {
        auto& host = pick(delays_, hosts);
        is_partitioned = delays_.chance(30);
        had_partition_ = true;
        on_partition();
        host.downtime = delay(3s);
        if (delays_.chance(50)) {
            lose_power(host);
            if (delays_.chance(50)) std::filesystem::remove(timeline_file(*this, host));
        } else {
            host.daemon->handle(director::Signal::restart);
        }
        wait(15s);
    }
    is_partitioned = false;
    on_partition();
    wait(30s);
    check_timelines();
}

void World::check_unserved(Host& host, const status::Snapshot& status) const {
    for (const auto& service : status.services) {
        const bool starts =
            std::ranges::count(service.servers, status::ServerState::starting, &status::Server::state) != 0;
        if (starts || service.is_leaving || !service.is_active || service.state >= status::ServiceState::failing)
            continue;
        for (const auto& route : service.routes) {
            const auto serves = [&route](const status::Server& server) {
                return server.effective_weight != 0 && std::ranges::count(route.servers, server.address) != 0;
            };
            if (!route.servers.empty() && std::ranges::none_of(service.servers, serves))
                fail(host, fmt::format("route {} has no server, but {} is called well", route.name, service.name));
        }
    }
}

}  // namespace lvs::sim
