// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/service_parts.hpp"

#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;

// Its services are called s0, s1 and so on.
class ManyServices {
public:
    ManyServices(int services, int servers_each) {
        std::vector<model::VirtualService> all;
        for (int i = 0; i < services; ++i) {
            std::vector<model::RealServer> servers;
            for (int port = 1; port <= servers_each; ++port)
                servers.push_back(engine::server(fmt::format("10.0.0.1:{}", port), 1, {}));
            all.push_back(engine::service(fmt::format("s{}", i), fmt::format("192.0.2.10:{}", 1 + i), servers));
        }

        engine.configure(Time{}, engine::config_of(all), changes);
        table = engine.desired();
        update(0s);
    }

    // Lets time pass, and returns the names of the services that the next snapshot does not share with the last.
    std::vector<std::string> update(Duration passed, std::optional<status::Selection> wanted = std::nullopt) {
        readings.taken += passed;
        readings.wanted = std::move(wanted);
        const auto before = std::exchange(snapshot, build_snapshot(readings, engine, parts));

        std::vector<std::string> replaced;
        for (std::size_t i = 0; i < before.services.size(); ++i)
            if (&before.services[i] != &snapshot.services[i]) replaced.push_back(snapshot.services[i].name);
        return replaced;
    }

    engine::Engine engine;
    engine::Changes changes;
    ipvs::Table table;
    Readings readings{.table = &table};
    ServiceParts parts;
    status::Snapshot snapshot;
};

TEST(ServiceParts, AChangeReplacesOnlyItsService) {
    ManyServices site(3, 2);
    EXPECT_THAT(site.update(1s), IsEmpty());

    site.engine.set_admin(Time{}, {"s1", *parse_endpoint("10.0.0.1:1")}, engine::AdminOverride{}, site.changes);
    EXPECT_THAT(site.update(1s), ElementsAre("s1"));
    EXPECT_EQ(site.snapshot.daemon.totals.overrides, 1U);

    site.table.at(site.engine.service("s2")->key).dests.begin()->second.active_connections = 7;
    EXPECT_THAT(site.update(1s), IsEmpty()) << "a counter is no change";
    site.update(1s, status::Selection{});
    EXPECT_EQ(site.snapshot.daemon.totals.active_connections, 7U);

    site.readings.problems.push_back({status::Cause::path_checks, "refused", "s0"});
    EXPECT_THAT(site.update(1s), ElementsAre("s0"));
    EXPECT_EQ(site.snapshot.services[0].state, status::ServiceState::failing);
    EXPECT_EQ(site.snapshot.services[0].since, site.readings.taken);
}

TEST(ServiceParts, AReaderGetsItsServicesAndOneSweep) {
    ManyServices site(300, 9);
    const auto replaced = site.update(1s, status::Selection{.pattern = "s250", .count = 1});
    EXPECT_EQ(replaced.size(), ServiceParts::kSweptRows / 10 + 1);
    EXPECT_EQ(replaced.back(), "s250");

    EXPECT_EQ(site.update(1s, status::kAllServices).size(), 300U);
    EXPECT_THAT(site.update(1ms, status::kAllServices), IsEmpty()) << "the counters are still fresh";
}

TEST(ServiceParts, OldCountersAreReadWithoutAReader) {
    for (const int servers_each : {1, 2500}) {
        ManyServices site(2, servers_each);
        std::set<std::string> replaced;
        for (int second = 0; second < 30; ++second) {
            site.readings.taken += 1s;
            if (!site.parts.is_old(site.readings.taken)) continue;

            EXPECT_GE(second, 9);
            std::ranges::copy(site.update(0s), std::inserter(replaced, replaced.end()));
        }
        EXPECT_THAT(replaced, ElementsAre("s0", "s1")) << servers_each;
    }
}

TEST(ServiceParts, TheAlertsOfAllServicesShareOneLimit) {
    ManyServices site(20, 1);
    for (const auto& service : site.snapshot.services)
        site.engine.set_weight(Time{}, {service.name, service.servers[0].address},
                               engine::WeightOverride{.weight = Weight::of(0), .reason = "", .expires = {}},
                               site.changes);
    site.update(1s);

    const auto& alerts = site.snapshot.daemon.alerts;
    ASSERT_EQ(alerts.size(), status::kMaxAlertsPerKind + 1);
    EXPECT_EQ(alerts.front().service, "s0");
    EXPECT_EQ(alerts.back().more, 20 - status::kMaxAlertsPerKind);
}

}  // namespace
}  // namespace lvs::director
