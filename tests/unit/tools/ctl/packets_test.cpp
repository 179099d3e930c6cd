// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/trace/packets.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "tests/unit/status/sample.hpp"

namespace lvs::ctl {
namespace {

class Journeys : public testing::Test {
protected:
    using Bytes = std::vector<std::uint8_t>;
    static constexpr std::uint8_t kSyn = 2, kReset = 4, kAck = 16;
    static constexpr auto kFrom = "203.0.113.7:200", kVirtual = "192.0.2.10:80", kReal = "10.0.0.1:80";

    static Bytes ip(const char* from, const char* to, std::uint8_t protocol, const Bytes& payload) {
        const auto source = parse_endpoint(from)->address, target = parse_endpoint(to)->address;
        Bytes out = source.is_v4() ? Bytes{0x45, 0, 0, 0, 0, 0, 0, 0, 64, protocol, 0, 0}
                                   : Bytes{0x60, 0, 0, 0, 0, 0, protocol, 64};
        for (const auto part : {source.bytes(), target.bytes(), std::span(payload)})
            std::ranges::copy(part, std::back_inserter(out));
        return out;
    }
    static Bytes tcp(const char* from, const char* to, std::uint8_t flags) {
        const auto port = [](const char* end) { return static_cast<std::uint8_t>(parse_endpoint(end)->port); };
        return ip(from, to, 6, {0, port(from), 0, port(to), 0, 0, 0, 0, 0, 0, 0, 0, 0x50, flags});
    }
    void expect_after(bool is_leaving, const Bytes& bytes, const char* words) {
        journey_.add({is_leaving, "eth0", bytes});
        EXPECT_THAT(journey_.text({}), testing::HasSubstr(words));
    }

    PacketTrace journey_{*parse_client("203.0.113.7"), status::sample_service("web")};
};

TEST_F(Journeys, WithNatEachLegMovesTheEnd) {
    expect_after(false, tcp(kFrom, "192.0.2.10:22", kSyn), "No packet of this client");
    expect_after(false, tcp(kFrom, kVirtual, kSyn), "The packets end in this director");
    expect_after(true, tcp(kFrom, kReal, kSyn), "no response comes back here");
    expect_after(false, tcp(kReal, kFrom, kSyn | kAck), "The responses end in this director");
    expect_after(true, tcp(kVirtual, kFrom, kSyn | kAck), "The client gets responses");
    expect_after(true, tcp(kVirtual, kFrom, kReset), "The server refuses");
}

TEST_F(Journeys, TheWayToTheServerOfAProxyIsNotJudged) {
    auto service = status::sample_service("web");
    service.forward = "proxy";
    service.addresses = {*parse_endpoint("0.0.0.0:80")};
    PacketTrace trace(*parse_client("203.0.113.7"), service);
    trace.add({false, "eth0", tcp(kFrom, kVirtual, kSyn)});
    EXPECT_THAT(trace.json(), testing::HasSubstr("The client gets no response. The packets to the server have"));
}

TEST_F(Journeys, WithATunnelTheClientShowsWhetherItWasAnswered) {
    expect_after(false, tcp(kFrom, kVirtual, kSyn), "1 came from the client on eth0");
    expect_after(true, ip("[2001:db8::1]:1", "[2001:db8::2]:1", 4, tcp(kFrom, kVirtual, kSyn)),
                 "1 went into the tunnel to 2001:db8::2 on eth0\nThe packets go to the server, and the client gets no "
                 "connection");
    expect_after(false, tcp(kFrom, kVirtual, kAck), "answers the client directly");
}

TEST_F(Journeys, DamagedPacketsOfOthersAreNotCounted) {
    std::mt19937 random(1);
    for (int i = 0; i < 20'000; ++i) {
        auto bytes =
            ip(kReal, kReal, std::array<std::uint8_t, 3>{4, 17, 47}.at(random() % 3), tcp(kReal, kVirtual, kSyn));
        bytes.at(random() % bytes.size()) = static_cast<std::uint8_t>(random());
        bytes.resize(random() % (bytes.size() + 1));
        journey_.add({false, "eth0", Bytes(bytes)});
    }
    EXPECT_THAT(journey_.json(), testing::StartsWith(R"({"seen":[],)"));
}

}  // namespace
}  // namespace lvs::ctl
