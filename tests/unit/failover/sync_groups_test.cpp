// SPDX-License-Identifier: GPL-2.0-or-later
//
// The work for routers in sync groups: its results, and that it grows no faster than their number.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "lvsd/base/io/cpu_time.hpp"
#include "lvsd/failover/routers/router_groups.hpp"
#include "lvsd/failover/trackers/new_trackers.hpp"
#include "lvsd/status/snapshot/transitions.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::director {
namespace {

// Each router has an interface, an address and a service of its own.
model::Config grouped_routers(std::uint32_t count, std::uint32_t group_size) {
    model::Config config;
    config.notify.command = {"/bin/true"};
    for (std::uint32_t i = 0; i < count; ++i) {
        const auto name = std::to_string(i);
        const auto address = IpAddress::from_v4(0x0A000001 + i);

        auto& router = config.routers.emplace_back();
        router.name = name;
        router.interface = name;
        router.addresses.emplace_back().address = address;
        config.services.push_back(engine::service(name, to_string(address) + ":80", {}));

        if (i % group_size == 0) config.sync_groups.push_back({name, {}});
        config.sync_groups.back().routers.push_back(name);
    }
    return config;
}

engine::Engine master_of_all(const model::Config& config) {
    engine::Engine engine;
    engine::Changes changes;
    engine.configure(Time{}, config, changes);
    for (const auto& router : config.routers)
        engine.on_role(Time{}, router.name, Family::ipv4, true, changes);
    return engine;
}

// Returns the least processor time of three reloads, after each of which all routers report.
Duration cost_of_reload(const model::Config& config) {
    const auto engine = master_of_all(config);
    auto least = Duration::max();
    for (int run = 0; run < 3; ++run) {
        const auto before = thread_cpu_time();
        EXPECT_TRUE(NewTrackers(engine, config).faults().empty());
        EXPECT_EQ(router_groups_of(config).size(), config.sync_groups.size());

        Transitions transitions;
        transitions.configure(config);
        for (const auto& router : config.routers) {
            vrrp::Event event;
            event.kind = vrrp::Event::Kind::state;
            event.router = router.name;
            event.to = vrrp::State::backup;
            (void)transitions.on_event(event, {});
        }
        least = std::min(least, thread_cpu_time() - before);

        for (const auto& router : config.routers)
            EXPECT_EQ(transitions.notified().value.at("router " + router.name), "BACKUP");
    }
    return least;
}

TEST(SyncGroups, TheCostOfAReloadIsLinear) {
    for (const std::uint32_t group_size : {2U, 1000U}) {
        const auto small = cost_of_reload(grouped_routers(50, group_size));
        const auto large = cost_of_reload(grouped_routers(1000, group_size));
        EXPECT_LT(large.count(), 80 * small.count()) << "20 times the routers, in groups of " << group_size;
    }
}

TEST(SyncGroups, ABackupThatJoinsAMasterIsAFault) {
    constexpr std::uint32_t kRouters = 6;
    for (unsigned seed = 0; seed < 200; ++seed) {
        std::mt19937 random(seed);
        const auto former_size = static_cast<std::uint32_t>(1 + random() % kRouters);
        const auto next_size = static_cast<std::uint32_t>(1 + random() % kRouters);

        auto engine = master_of_all(grouped_routers(kRouters, former_size));
        engine::Changes changes;
        for (std::uint32_t i = 0; i < kRouters; ++i)
            engine.on_role(Time{}, std::to_string(i), Family::ipv4, random() % 2 == 0, changes);

        std::set<std::uint32_t> joining;
        for (std::uint32_t backup = 0; backup < kRouters; ++backup) {
            for (std::uint32_t master = 0; master < kRouters; ++master) {
                if (engine.is_master(std::to_string(backup)) || !engine.is_master(std::to_string(master))) continue;
                const bool were_grouped = backup / former_size == master / former_size;
                const bool are_grouped = backup / next_size == master / next_size;
                if (are_grouped && !were_grouped) joining.insert(backup);
            }
        }

        const auto faults = NewTrackers(engine, grouped_routers(kRouters, next_size)).faults();
        EXPECT_EQ(faults.size(), joining.size()) << "seed " << seed;
    }
}

}  // namespace
}  // namespace lvs::director
