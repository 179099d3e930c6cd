// SPDX-License-Identifier: GPL-2.0-or-later
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/tools/ctl/trace/trace.hpp"

namespace lvs::ctl {
namespace {

using testing::HasSubstr;

// The table of the kernel's own module, in its order: the newest server first.
constexpr const char* kTable =
    "IP Virtual Server version 1.2.1 (size=4096)\n"
    "Prot LocalAddress:Port Scheduler Flags\n"
    "  -> RemoteAddress:Port Forward Weight ActiveConn InActConn\n"
    "TCP  C000020A:0050 wlc persistent 300 FFFFFF00\n"
    "  -> 0A00000B:0050      Masq    1      0          0         \n"
    "TCP  C000020A:0051 wlc \n"
    "  -> 0A00000D:0050      Masq    0      0          2         \n"
    "  -> 0A00000C:0050      Route   7      3          1         \n"
    "UDP  C000020A:0051 rr ops \n"
    "FWM  00000007 wlc \n"
    "  -> [2001:0db8:0001:0000:0000:0000:0000:0011]:0050      Masq    1      0          0         \n"
    "FWM  00000007 rr persistent 360 FFFFFFFF\n"
    "  -> 0A00000B:0050      Masq    1      0          0         \n"
    "TCP  [2001:0db8:0000:0000:0000:0000:0000:0010]:0050 wlc persistent 300 40000000\n";

status::Service service() {
    status::Service out;
    out.name = "web";
    out.addresses = {*parse_endpoint("192.0.2.10:80")};
    out.protocol = "tcp";
    for (const auto* address : {"10.0.0.11:80", "10.0.0.12:80", "10.0.0.13:80"}) {
        auto& server = out.servers.emplace_back();
        server.address = *parse_endpoint(address);
        server.state = status::ServerState::up;
    }
    out.servers[2].state = status::ServerState::down;
    out.servers[2].reason = "connect refused";
    return out;
}

Tables tables(std::vector<ConnectionRow> connections = {}, std::optional<std::uint8_t> persistence = std::nullopt) {
    return {Entry{"wlc",
                  persistence,
                  {{*parse_endpoint("10.0.0.13:80"), 0, 0, 0},
                   {*parse_endpoint("10.0.0.12:80"), 1, 0, 0},
                   {*parse_endpoint("10.0.0.11:80"), 1, 3, 0}}},
            std::move(connections), true};
}

std::string next(const Tables& tables, const status::Service& service) {
    const auto traced = trace({*IpAddress::parse("203.0.113.7"), std::nullopt}, service, tables);
    return traced.server ? to_string(*traced.server) : "";
}

TEST(Trace, PassesOverAServerAtItsThreshold) {
    auto limited = service();
    auto kernel = tables();
    kernel.entry->servers[1].inactive = 4;
    limited.servers[1].upper_threshold = 5;
    EXPECT_EQ(next(kernel, limited), "10.0.0.12:80");
    limited.servers[1].upper_threshold = 4;
    EXPECT_EQ(next(kernel, limited), "10.0.0.11:80");
}

ConnectionRow row(const char* line) {
    const auto out = parse_connection(line);
    EXPECT_TRUE(out) << line;
    return out.value_or(ConnectionRow{});
}

const Client kClient{*IpAddress::parse("203.0.113.7"), std::nullopt};

TEST(Trace, ReadsTheKernelsLines) {
    const auto one = row("TCP CB007107 D2F0 C000020A 0050 0A00000B 0050 ESTABLISHED     896");
    EXPECT_EQ(to_string(one.client), "203.0.113.7:54000");
    EXPECT_EQ(to_string(one.service), "192.0.2.10:80");
    EXPECT_EQ(to_string(one.server), "10.0.0.11:80");
    EXPECT_EQ(one.left, 896U);
    const auto six =
        row("TCP [2001:0db8:0000:0000:0000:0000:0000:0007] D2F0 [2001:0db8:0000:0000:0000:0000:0000:0010] 0050 "
            "[2001:0db8:0001:0000:0000:0000:0000:0011] 0050 FIN_WAIT 7 sip abc");
    EXPECT_EQ(to_string(six.server), "[2001:db8:1::11]:80");
    for (const auto* line :
         {"", "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Expires PEName PEData",
          "TCP CB007107 D2F0 C000020A 0050 0A00000B 0050 ESTABLISHED", "TCP x D2F0 y 0050 z 0050 A 1"})
        EXPECT_FALSE(parse_connection(line)) << line;
}

TEST(Trace, FindsAServiceInTheTable) {
    auto web = service();
    const auto first = parse_entry(kTable, web);
    ASSERT_TRUE(first);
    EXPECT_EQ(first->persistence, 24);
    EXPECT_EQ(first->servers.size(), 1U);
    web.addresses[0].port = 81;
    const auto second = parse_entry(kTable, web);
    ASSERT_TRUE(second);
    EXPECT_EQ(second->persistence, std::nullopt);
    EXPECT_EQ(second->scheduler, "wlc");
    ASSERT_EQ(second->servers.size(), 2U);
    EXPECT_EQ(to_string(second->servers[1].address), "10.0.0.12:80");
    EXPECT_EQ(second->servers[1].weight, 7U);
    EXPECT_EQ(second->servers[1].active, 3U);
    EXPECT_EQ(second->servers[1].inactive, 1U);
    web.protocol = "udp";
    EXPECT_EQ(parse_entry(kTable, web)->scheduler, "rr");
    web.protocol = "sctp";
    EXPECT_FALSE(parse_entry(kTable, web));
    web.addresses = {*parse_endpoint("[2001:db8::10]:80")};
    web.protocol = "tcp";
    web.family = Family::ipv6;
    EXPECT_EQ(parse_entry(kTable, web)->persistence, 64);
    web.addresses.clear();
    web.fwmark = 7;
    EXPECT_EQ(parse_entry(kTable, web)->scheduler, "wlc");
    web.family = Family::ipv4;
    EXPECT_EQ(parse_entry(kTable, web)->persistence, 32);
}

TEST(Trace, AnExistingConnectionStays) {
    const auto open = row("TCP CB007107 D2F0 C000020A 0050 0A00000D 0050 ESTABLISHED     896");
    const auto other = row("TCP CB007108 D2F0 C000020A 0050 0A00000D 0050 ESTABLISHED     896");
    const auto udp = row("UDP CB007107 D2F0 C000020A 0050 0A00000C 0050 UDP             896");
    auto client = kClient;
    client.port = 54000;
    const auto known = tables({udp, open, other});
    const auto traced = trace(client, service(), known);
    EXPECT_EQ(to_string(*traced.server), "10.0.0.13:80") << "although it is down";
    EXPECT_EQ(traced.open, std::vector{open});
    EXPECT_THAT(trace_text(client, service(), traced),
                HasSubstr("Its packets go to 10.0.0.13:80: this connection exists (ESTABLISHED).\n"));
    EXPECT_EQ(next(known, service()), "10.0.0.12:80") << "a new one";
    auto without = known;
    without.entry->servers.erase(without.entry->servers.begin());
    EXPECT_THAT(trace_text(client, service(), trace(client, service(), without)),
                HasSubstr("Its packets are dropped: 10.0.0.13:80 is no longer in the kernel's table.\n"));
}

TEST(Trace, PersistenceComesBeforeTheScheduler) {
    const auto kept = row("TCP CB007100 0000 C000020A 0050 0A00000B 0050 NONE             240");
    const auto traced = trace(kClient, service(), tables({kept}, 24));
    EXPECT_EQ(to_string(*traced.server), "10.0.0.11:80");
    EXPECT_EQ(traced.why, "`persistence` keeps the clients of its network there for 4m more");
    EXPECT_EQ(next(tables({kept}, 32), service()), "10.0.0.12:80") << "another client's";
    EXPECT_EQ(next(tables({kept}), service()), "10.0.0.12:80") << "it was switched off";
    const auto of_81 = row("TCP CB007100 0000 C000020A 0051 0A00000B 0050 NONE             240");
    EXPECT_EQ(next(tables({of_81}, 24), service()), "10.0.0.12:80") << "another service's";
}

TEST(Trace, PersistenceEndsAtAServerWithWeight0) {
    const auto kept = row("TCP CB007107 0000 C000020A 0050 0A00000D 0050 NONE             240");
    auto known = tables({kept}, 32);
    EXPECT_EQ(next(known, service()), "10.0.0.12:80");
    known.expires_quiescent_template = false;
    EXPECT_EQ(next(known, service()), "10.0.0.13:80");
}

TEST(Trace, AFirewallMarkTakesThePlaceOfTheAddress) {
    auto marked = service();
    marked.addresses.clear();
    marked.fwmark = 7;
    const auto kept = row("IP  CB007107 0000 00000007 0000 0A00000B 0000 NONE             240");
    EXPECT_EQ(next(tables({kept}, 32), marked), "10.0.0.11:80");
    marked.fwmark = 8;
    EXPECT_EQ(next(tables({kept}, 32), marked), "10.0.0.12:80") << "another mark's";
    const auto here = row("TCP CB007107 D2F0 C000020A 0050 0A00000C 0050 ESTABLISHED     896");
    const auto elsewhere = row("TCP CB007107 D2F1 C000020A 0050 0A0000FF 0050 ESTABLISHED     896");
    EXPECT_EQ(trace(kClient, marked, tables({here, elsewhere})).open, std::vector{here});
}

TEST(Trace, SchedulersAreExplained) {
    const auto wlc = trace(kClient, service(), tables());
    EXPECT_EQ(
        trace_text(kClient, service(), wlc),
        "203.0.113.7 to web (tcp 192.0.2.10:80)\n"
        "A new connection goes to 10.0.0.12:80: scheduler wlc takes the server with the fewest connections for its "
        "weight.\n"
        "  10.0.0.13:80: down: connect refused\n"
        "  10.0.0.11:80: 3 active and 0 inactive connections, weight 1\n");
    EXPECT_THAT(trace_json(wlc), HasSubstr("\"server\":\"10.0.0.12:80\""));
    auto known = tables();
    known.entry->servers[2].active = 0;
    EXPECT_EQ(next(known, service()), "10.0.0.12:80") << "of equal ones the first in the kernel's order";
    known.entry->servers[2].weight = 2;
    known.entry->servers[1].inactive = 1;
    EXPECT_EQ(next(known, service()), "10.0.0.11:80");
    known.entry->scheduler = "rr";
    const auto turns = trace(kClient, service(), known);
    EXPECT_FALSE(turns.server);
    EXPECT_EQ(turns.why, "scheduler rr takes each server in turn");
    EXPECT_EQ(turns.others.size(), 3U);
    known.entry->servers[1].weight = 0;
    EXPECT_EQ(next(known, service()), "10.0.0.11:80") << "the only one";
    known.entry->servers[2].weight = 0;
    EXPECT_EQ(trace(kClient, service(), known).why, "no server takes new connections");
    known.entry.reset();
    EXPECT_EQ(trace(kClient, service(), known).why, "the service is not in the kernel's table");
}

TEST(Trace, AllowAndDenyComeFirst) {
    for (const auto mode : {status::ServiceMode::tcp, status::ServiceMode::ipvs}) {
        auto guarded = service();
        guarded.mode = mode;
        guarded.access.allow = {"10.0.0.0/8"};
        EXPECT_THAT(trace(kClient, guarded, tables()).why, HasSubstr("not in `allow`"));
        guarded.access.allow = {"203.0.113.0/24"};
        EXPECT_THAT(trace(kClient, guarded, tables()).why, HasSubstr("scheduler"));
        guarded.access.deny = {"/blocked"};
        EXPECT_THAT(trace(kClient, guarded, tables()).why, HasSubstr("cannot be read"));
        const ReadText read = [](const std::string&) { return "203.0.113.7\n"; };
        EXPECT_THAT(trace(kClient, guarded, tables(), read).why, HasSubstr("in `deny`"));
    }
}

TEST(Trace, NamesThePersistenceOfTheProxy) {
    auto proxied = service();
    proxied.mode = status::ServiceMode::tcp;
    proxied.is_persistent = true;
    EXPECT_THAT(trace(kClient, proxied, {}).why, HasSubstr("`persistence`"));
    auto& route = proxied.routes.emplace_back();
    route.action = "http";
    route.scheduler = "wrr";
    route.is_persistent = true;
    for (auto& server : proxied.servers) {
        server.effective_weight = 1;
        route.servers.push_back(server.address);
    }
    EXPECT_THAT(trace_of_answer(R"({"steps": [], "route": "", "asks_pool": true})", proxied).why,
                HasSubstr("`persistence`"));
}

}  // namespace
}  // namespace lvs::ctl
