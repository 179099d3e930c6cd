// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/trends.hpp"

#include <gtest/gtest.h>

namespace lvs::status {
namespace {

// Each request has taken a quarter of a second, and every tenth has failed.
Snapshot after_requests(int second, std::uint64_t requests, std::size_t services = 1) {
    Snapshot out;
    out.taken = WallTime(std::chrono::seconds(1'000'000 + second));
    for (std::size_t i = 0; i < services; ++i) {
        auto& service = out.services.push_back({});
        service.name = std::to_string(i);
        service.mode = ServiceMode::http;
        service.responses.requests = requests;
        service.responses.errors = requests / 10;
        service.responses.time = std::chrono::milliseconds(250 * requests);
    }
    return out;
}

TEST(Trends, APointHasWhatHappenedSinceTheLastOne) {
    Trends trends;
    trends.record(after_requests(0, 1000));
    trends.record(after_requests(2, 1010));
    trends.record(after_requests(7, 1100));
    EXPECT_EQ(
        to_json(trends.of("0")),
        R"([{"from_us":1000000000000,"to_us":1000007000000,"requests":100,"errors":10,"time_us":250000,"p50_us":0,"p90_us":0,"p99_us":0,)"
        R"("active_connections":0,"connection_rate":0,"byte_rate":0}])");
    trends.record(after_requests(12, 50));
    EXPECT_EQ(trends.of("0").at(1).requests, 0U) << "a route was removed";
    trends.record(after_requests(-3600, 60));
    EXPECT_TRUE(trends.of("").empty()) << "the clock was set back";
}

TEST(Trends, AreBoundedInTimeAndInServices) {
    constexpr auto kServices = Trends::kServicesMax + 1;
    Trends trends;
    for (int minute = 0; minute < 20; ++minute)
        trends.record(after_requests(60 * minute, static_cast<std::uint64_t>(minute), kServices));
    EXPECT_EQ(trends.of("0").size(), 16U);
    EXPECT_EQ(trends.last_points().size(), Trends::kServicesMax + 1) << "with the sum";
    EXPECT_EQ(trends.of("").back().requests, kServices);
    trends.record(after_requests(1200, 20));
    EXPECT_TRUE(trends.of("1").empty()) << "it was removed";
}

}  // namespace
}  // namespace lvs::status
