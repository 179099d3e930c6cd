// SPDX-License-Identifier: GPL-2.0-or-later
//
// vm/failures/test_select.py shows that real kernels accept the segments.
#include "ipvs/resets.hpp"

#include <gtest/gtest.h>

namespace lvs::ipvs {
namespace {

std::vector<TcpSession> sessions_of(const char* service, const char* server) {
    SessionList list({{{*parse_service_key(service), *parse_endpoint(server)}, {Forward::nat}}});
    for (const auto* line : {"Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData",
                             "TCP C6336407 0001 C000020A 0050 0A000001 0050 ESTABLISHED 896",
                             "TCP C6336407 0002 C000020A 0050 0A000001 0050 ESTABLISHED 896",
                             "TCP C6336407 0003 C000020A 0050 0A000001 0050 SYN_RECV 50",
                             "TCP C6336407 0004 C000020A 0050 0A000002 0050 ESTABLISHED 896",
                             "TCP C6336407 0005 C000020B 0050 0A000001 0050 ESTABLISHED 896"})
        EXPECT_TRUE(list.add(line));
    list.add_source("TCP C6336407 0002 C000020A 0050 0A000001 0050 0A0000FE F000 ESTABLISHED");
    return list.take();
}

TEST(Resets, OnlyTheSessionsOfTheDepartingServerAreListed) {
    const auto sessions = sessions_of("TCP 192.0.2.10:80", "10.0.0.1:80");
    ASSERT_EQ(sessions.size(), 2U);
    EXPECT_EQ(sessions[0].source, std::nullopt);
    EXPECT_EQ(sessions[1].source, parse_endpoint("10.0.0.254:61440"));
    EXPECT_EQ(sessions_of("FWM 7 IPv4", "10.0.0.1:0").size(), 3U);
}

TEST(Resets, ARangeHasSessionsOnAllItsPorts) {
    SessionList list(
        {{{*parse_service_key("TCP 192.0.2.10:80"), *parse_endpoint("10.0.0.1:80")}, {.has_range = true}}});
    EXPECT_TRUE(list.add("TCP C6336407 0002 C000020A 0051 0A000001 0051 ESTABLISHED 896"));
    EXPECT_TRUE(list.add("TCP C6336407 0003 C000020A 0051 0A000002 0051 ESTABLISHED 896"));
    EXPECT_EQ(list.take().size(), 1U);
}

TEST(Resets, ConnectionTrackingNamesTheSourceWithTheKernelsModule) {
    const auto source_with = [](const std::string& reply) {
        SessionList list({{{FwmarkKey{Family::ipv4, 7}, *parse_endpoint("10.0.0.1:80")}, {Forward::nat}}});
        EXPECT_TRUE(list.add("TCP C6336407 0002 C000020A 0050 0A000001 0050 ESTABLISHED 896"));
        list.add_tracked_source(
            "ipv4     2 tcp      6 431999 ESTABLISHED src=198.51.100.7 dst=192.0.2.10 sport=2 dport=80 " + reply);
        return list.take().at(0).source;
    };
    EXPECT_EQ(source_with("packets=2 bytes=112 src=10.0.0.1 dst=10.0.0.254 sport=80 dport=9 [ASSURED] mark=0"),
              parse_endpoint("10.0.0.254:9"));
    EXPECT_EQ(source_with("src=10.0.0.1 dst=198.51.100.7 sport=80 dport=2"), std::nullopt);
    EXPECT_EQ(source_with("src=10.0.0.2 dst=10.0.0.254 sport=80 dport=9"), std::nullopt);
    EXPECT_EQ(source_with("src=10.0.0.1 dst=10.0.0.254 sport=80"), std::nullopt);
}

TEST(Resets, TicklesAreRepeatedAndEverythingIsBounded) {
    Resets resets;
    resets.add(sessions_of("TCP 192.0.2.10:80", "10.0.0.1:80"));
    EXPECT_EQ(resets.deadline(), std::nullopt);
    std::vector<Segment> out;
    std::vector<std::uint8_t> answer{0, 1, 0, 80, 1, 2, 3, 4, 0, 0, 0, 0, 0x50, 0x04, 0, 0, 0, 0, 0, 0};
    for (int i = 0; i < 100; ++i)
        resets.on_segment(*IpAddress::parse("198.51.100.7"), answer, out);
    ASSERT_EQ(out.size(), 8U);
    EXPECT_TRUE(std::ranges::equal(std::span(out[0].packet).subspan(20, 8), std::span(answer).first(8)));

    out.clear();
    resets.start(Time{});
    while (const auto due = resets.deadline())
        resets.advance(*due, out);
    EXPECT_TRUE(resets.empty());
    ASSERT_EQ(out.size(), 10U) << "five rounds for both ends of the session with full NAT; the other client has closed";
    EXPECT_EQ(to_string(out[1].own) + " " + to_string(out[1].next_hop), "10.0.0.254 10.0.0.1");
}

}  // namespace
}  // namespace lvs::ipvs
