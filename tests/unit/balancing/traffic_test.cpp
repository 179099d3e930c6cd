// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/traffic.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::director {
namespace {

TEST(RecentRates, GapsGetTheMeanAndAQuietMinuteIsEmpty) {
    RecentRates recent;
    const auto read = [&recent](int second, std::uint64_t connections, std::uint64_t rate) {
        status::Service service;
        service.traffic = {.connections = connections, .connection_rate = rate};
        recent.fill(status::WallTime(std::chrono::seconds(1'000'000 + second)), {}, service);
        return service.recent_rates;
    };
    EXPECT_EQ(read(0, 100, 5).back(), 5U);
    const auto rates = read(6, 160, 20);
    ASSERT_EQ(rates.size(), status::kRecentRates);
    EXPECT_THAT(std::vector(rates.end() - 5, rates.end()), testing::ElementsAre(0, 5, 10, 10, 20));
    EXPECT_EQ(read(6, 160, 20), rates) << "another snapshot of the same reading";
    EXPECT_TRUE(read(100, 3, 0).empty()) << "somebody zeroed the counters";
}

TEST(RecentRates, CountRequestsOnOpenConnectionsWithoutTheKernel) {
    RecentRates recent;
    status::Service service;
    service.mode = status::ServiceMode::http;
    service.responses.requests = 1;
    recent.fill({}, status::WallTime(std::chrono::seconds(1000)), service);
    service.responses.requests = 23;
    recent.fill({}, status::WallTime(std::chrono::seconds(1002)), service);
    EXPECT_THAT(service.recent_rates, testing::Contains(11));
}

TEST(FastShares, CountBetweenTwoReadings) {
    const ipvs::ServiceKey key = ipvs::FwmarkKey{Family::ipv4, 7};
    FastShares shares;
    EXPECT_FALSE(shares.of({key}));
    const auto read = [&](std::uint64_t packets, std::uint32_t fast, const char* blocker = "") {
        ipvs::Table table;
        table[key].counters.in_packets = packets;
        shares.on_read({{key, {false, fast, blocker}}}, table);
        return shares.of({key}).value();
    };
    EXPECT_FALSE(read(5'000'000'000, UINT32_MAX - 9).percent);
    EXPECT_EQ(read(5'000'000'100, 80).percent, 90U) << "32 bits began again";
    EXPECT_EQ(read(5'000'000'200, 3).percent, 90U) << "a server was removed";
    EXPECT_EQ(read(5'000'000'300, 3, "nft_do_chain_inet in FORWARD: filter_forward"),
              (status::FastPath{0, "nftables has a chain in FORWARD: filter_forward"}));
}

TEST(FastShares, NameTheCauseOfSlowPackets) {
    const ipvs::ServiceKey key = ipvs::FwmarkKey{Family::ipv4, 7};
    FastShares shares;
    shares.on_read({{key, {.blocker = "", .cause = ipvs::FastPath::Cause::rp_filter}}}, {{key, {}}});
    EXPECT_TRUE(shares.of({key}).value().cause.contains("rp_filter"));
    shares.on_read({{key, {.blocker = "", .cause = ipvs::FastPath::Cause{999}}}}, {{key, {}}});
    EXPECT_EQ(shares.of({key}), status::FastPath{}) << "a newer module";
}

TEST(FastShares, NameTheRuleWhileTheModuleIsBlocked) {
    const ipvs::ServiceKey key = ipvs::FwmarkKey{Family::ipv4, 7};
    const ipvs::FastPaths blocked{{key, {false, 0, "nft_do_chain_inet in FORWARD: c"}}},
        unblocked{{key, {false, 0, ""}}};
    FastShares shares;
    shares.on_read(blocked, {{key, {}}});
    shares.on_judged({{key, {"a rule"}}}, blocked);
    EXPECT_EQ(shares.of({key}), (status::FastPath{{}, "a rule"}));
    shares.on_judged({{key, {"a rule"}}}, unblocked);
    EXPECT_EQ(shares.of({key}), status::FastPath{}) << "the mode is `always`";
    shares.on_judged({{key, {.skips_counters = true}}}, unblocked);
    EXPECT_EQ(shares.of({key}), (status::FastPath{{}, "", true}));
}

}  // namespace
}  // namespace lvs::director
