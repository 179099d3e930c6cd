// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/io/driver.hpp"

#include <gtest/gtest.h>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/cluster/heartbeat/io/socket.hpp"
#include "tests/unit/patience.hpp"

namespace lvs::heartbeat {
namespace {

// Two drivers need two machines: netns/daemon/test_peers.py. Here a second socket on another loopback address listens.
TEST(PeerDriver, AConfiguredPeerGetsHellosOverUdp) {
    constexpr std::uint16_t kPort = 38849;
    asio::io_context loop;
    Driver driver(loop, [](const Notice&) {});
    driver.configure({.key = "key", .links = {}, .peers = {*IpAddress::parse("127.0.0.1")}}, kPort);
    for (const auto end = monotonic_now() + kPatience;
         !driver.failure().empty() || driver.channel().next() == Time{};) {
        ASSERT_LT(monotonic_now(), end);
        loop.run_one_for(std::chrono::milliseconds(100));
    }
    EXPECT_EQ(driver.failure(), "");
    // Its own hello comes back and is no other director.
    loop.run_for(std::chrono::milliseconds(100));
    EXPECT_TRUE(driver.channel().members().empty());
    for (const auto count : driver.channel().ignored())
        EXPECT_EQ(count, 0U);
    EXPECT_EQ(driver.channel().unanswered().size(), 1U);
}

TEST(PeerDriver, APortThatIsInUseIsTold) {
    constexpr std::uint16_t kPort = 38850;
    const auto taken = Socket::open(Family::ipv4, kPort);
    ASSERT_TRUE(taken);
    asio::io_context loop;
    Driver driver(loop, [](const Notice&) {});
    driver.configure({.key = "", .links = {}, .peers = {*IpAddress::parse("127.0.0.1")}}, kPort);
    for (const auto end = monotonic_now() + kPatience; driver.failure().empty();) {
        ASSERT_LT(monotonic_now(), end);
        loop.run_one_for(std::chrono::milliseconds(100));
    }
    EXPECT_EQ(driver.failure(), "open UDP port 38850 (IPv4): Address already in use");
}

}  // namespace
}  // namespace lvs::heartbeat
