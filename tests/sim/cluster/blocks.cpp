// SPDX-License-Identifier: GPL-2.0-or-later
//
// Operators block and unblock clients on any member, while another one restarts, reboots with a wrong clock, returns from a
// snapshot or is cut off, and while services change. Afterwards each director blocks exactly the ordered clients, at all
// its services.
#include <algorithm>

#include "lvsd/balancing/engine/convert.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

using BlockEnds = std::map<IpAddress, Time>;

void order_block(World& world, Host& host, Random& random, BlockEnds& ends) {
    const auto client = IpAddress::from_v4(0xcb007100U + static_cast<std::uint32_t>(random.between(1, 3)));
    const auto must_work = [&world, &host](const dbus::Answer& answer) {
        if (answer.error) world.fail(host, "a block is refused: " + answer.error_text);
    };
    if (random.chance(35)) {
        host.daemon->command(dbus::UnblockClient{to_string(client)}, must_work);
        ends[client] = world.now;
        return;
    }
    const Duration span = std::chrono::seconds(random.chance(40) ? 0 : random.between(1, 200));
    host.daemon->command(dbus::BlockClient{to_string(client), span}, must_work);
    ends[client] = span == Duration{} ? Time::max() : world.now + span;
}

void check_blocks(const World& world, const Host& host, const BlockEnds& ends) {
    for (const auto& [client, end] : ends) {
        const bool is_blocked = host.blocked.networks.contains(client);
        if (!is_blocked && end > world.now + 5s) world.fail(host, to_string(client) + " is not blocked");
        if (is_blocked && end < world.now - 5s) world.fail(host, to_string(client) + " is still blocked");
    }
    if (host.blocked.networks.sorted.empty()) return;
    for (const auto& service : host.daemon->desired().config->services)
        for (const auto& key : engine::service_keys(service))
            if (service.runs_on(model::Planes::ipvs) &&
                std::ranges::count(host.blocked.matches, key, &ipvs::ServiceMatch::key) == 0)
                world.fail(host, "blocked clients reach " + service.name);
}

}  // namespace

void Proxy::reconcile_blocks(const ipvs::BlockedClients& blocked) {
    host_.blocked = blocked;
}

void Proxy::remove_blocks() {
    host_.blocked = {};
}

void Proxy::carry_out(const director::CountClients&) {
    world_.at(world_.now + world_.delay(3s), [&host = host_, start = host_.starts] {
        if (host.daemon && host.starts == start) host.daemon->handle(director::ClientsCounted{});
    });
}

void World::run_blocks() {
    enum class Trouble : std::uint8_t { restart, reboot, snapshot, cut, apply };
    play({});
    BlockEnds ends;
    std::map<std::size_t, std::optional<std::string>> snapshots;
    for (int round = 0; round < 6; ++round) {
        auto& host = pick(delays_, hosts);
        auto& other = hosts.at((host.number + 1) % hosts.size());
        const auto trouble = static_cast<Trouble>(delays_.between(0, 4));
        snapshots.emplace(other.number, other.handoff);
        other.downtime = delay(3s);
        served_.clear();
        other.daemon->command(dbus::ListClients{});
        wait(delay(1s));
        if (trouble == Trouble::restart) other.daemon->handle(director::Signal::restart);
        if (trouble == Trouble::reboot || trouble == Trouble::snapshot) lose_power(other);
        if (trouble == Trouble::snapshot) {
            other.handoff = snapshots.at(other.number);
            other.may_have_lost_state = true;
        }
        is_partitioned = trouble == Trouble::cut;
        had_partition_ |= is_partitioned;
        on_partition();
        order_block(*this, host, delays_, ends);
        wait(5s);
        check_blocks(*this, host, ends);
        if (trouble == Trouble::apply) {
            auto added = config_.services.back();
            added.name += "x";
            ++added.ports.front().first.port;
            config_.services.push_back(added);
            if (!parsed(config_).config) config_.services.pop_back();
            apply_new_files(host);
        }
        is_partitioned = false;
        on_partition();
        wait(30s);
        for (const auto& each : hosts)
            check_blocks(*this, each, ends);
    }
}

}  // namespace lvs::sim
