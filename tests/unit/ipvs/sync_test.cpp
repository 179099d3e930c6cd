// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/sync.hpp"

#include <gtest/gtest.h>

#include <fmt/format.h>

#include "ipvs/sync_records.hpp"

namespace lvs::ipvs {
namespace {

const SyncDaemon kWanted{.interface = "eth0", .id = 51}, kOther{.interface = "eth1", .id = 3};

SyncDaemons both(const SyncDaemon& daemon) {
    return {{SyncRole::master, daemon}, {SyncRole::backup, daemon}};
}

model::Config pair() {
    model::Config config;
    config.routers.resize(2);
    config.routers[0].interface = "eth7";
    config.routers[0].vrid = Vrid::of(52);
    config.routers[1].interface = "eth0";
    config.routers[1].vrid = Vrid::of(51);
    config.services.resize(1);
    config.services[0].servers.resize(1);
    return config;
}

TEST(Sync, APairTellsItsConnections) {
    EXPECT_EQ(desired_sync(pair()), both(kWanted));
    auto config = pair();
    config.sync.interface = "eth1";
    config.sync.id = 3;
    EXPECT_EQ(desired_sync(config), both(kOther));
}

TEST(Sync, WithoutAPairOrAServiceOnBothThereIsNone) {
    auto config = pair();
    config.sync.connections = false;
    EXPECT_TRUE(desired_sync(config).empty());
    config = pair();
    config.routers.clear();
    EXPECT_TRUE(desired_sync(config).empty());
    config = pair();
    config.services[0].active = model::Active::master;
    EXPECT_TRUE(desired_sync(config).empty());
}

TEST(Sync, AServerOfAnotherFamilyPreventsIt) {
    auto config = pair();
    config.services.emplace_back().family = Family::ipv6;
    config.services[1].servers.resize(1);  // with an IPv4 address
    EXPECT_TRUE(desired_sync(config).empty());
}

TEST(Sync, OnlyTheDifferenceIsCarriedOut) {
    EXPECT_EQ(plan_sync(both(kWanted), both(kWanted), {}), SyncPlan{});
    EXPECT_EQ(plan_sync({}, {}, both(kWanted)), SyncPlan{});
    const std::vector<SyncStep> started{{SyncRole::master, kWanted}, {SyncRole::backup, kWanted}};
    EXPECT_EQ(plan_sync(both(kWanted), {}, {}).steps, started);
    const std::vector<SyncStep> stopped{{SyncRole::master, std::nullopt}, {SyncRole::backup, std::nullopt}};
    EXPECT_EQ(plan_sync({}, both(kWanted), both(kWanted)).steps, stopped);
    const std::vector<SyncStep> exchanged{{SyncRole::backup, std::nullopt}, {SyncRole::backup, kWanted}};
    const SyncDaemons half{{SyncRole::master, kWanted}, {SyncRole::backup, kOther}};
    EXPECT_EQ(plan_sync(both(kWanted), half, half).steps, exchanged);
}

TEST(Sync, DaemonsOfOthersAreLeftAlone) {
    EXPECT_EQ(plan_sync({}, both(kOther), {}), SyncPlan{});
    EXPECT_EQ(plan_sync(both(kWanted), both(kOther), both(kWanted)), (SyncPlan{.steps = {}, .foreign = kOther}));
}

TEST(Sync, DaemonsWhoseInterfaceWasMadeAgainAreRestarted) {
    const std::string_view igmp =
        "Idx\tDevice    : Count Querier\tGroup    Users Timer\tReporter\n"
        "2\teth0      :     2      V3\n\t\t\t\t010000E0     1 0:00000000\t\t0\n\t\t\t\t510000E0     1 0:00000000\t\t0\n"
        "21\teth1      :     1      V3\n\t\t\t\t010000E0     1 0:00000000\t\t0\n";
    const SyncDaemon backup{.interface = "eth0", .id = 51, .group = 0x510000e0};
    EXPECT_FALSE(has_lost_interface(backup, 2, igmp));
    EXPECT_TRUE(has_lost_interface(backup, 21, igmp));
    EXPECT_TRUE(has_lost_interface(backup, 0, igmp));
    EXPECT_FALSE(has_lost_interface(kWanted, 21, igmp)) << "an IPv6 group is not in that list";
    EXPECT_EQ(plan_sync(both(kWanted), both(backup), {}), SyncPlan{});
    EXPECT_EQ(plan_sync(both(kWanted), both(backup), {}, true).steps.size(), 4U);
}

const IpAddress kOwn = *IpAddress::parse("192.0.2.2"), kPeer = *IpAddress::parse("192.0.2.3");

RemoteDirectors ours(std::string key) {
    return {.channel = RemoteDirectors::Channel::on,
            .key = std::move(key),
            .unicast = {kPeer},
            .present = {kPeer},
            .is_complete = true};
}

PeersState running(bool has_key, bool is_up) {
    return {.own = kOwn, .has_key = has_key, .multicast = false, .peers = {{kPeer, {.is_up = is_up}}}};
}

TEST(SyncPeers, WithAKeyOnlyAnotherDirectorOpensMulticast) {
    const PeerSettings closed{.own = kOwn, .key = "k", .multicast = false, .peers = {kPeer}};
    EXPECT_EQ(plan_peers(kOwn, ours("k"), {}), closed);
    EXPECT_EQ(plan_peers(kOwn, ours("k"), running(true, false)), closed);
    EXPECT_FALSE(plan_peers(kOwn, {.channel = RemoteDirectors::Channel::on, .key = "k"}, {})->multicast);
    auto mixed = ours("k");
    mixed.has_multicast = true;
    EXPECT_TRUE(plan_peers(kOwn, mixed, running(true, true))->multicast);
    EXPECT_EQ(plan_peers(kOwn, mixed, running(true, true))->peers, closed.peers);
    const auto six = plan_peers(IpAddress::parse("2001:db8::2"), ours("k"), {});
    EXPECT_TRUE(six->multicast && six->peers.empty());
}

TEST(SyncPeers, AnAbsentMemberKeepsItsShareOfThePorts) {
    EXPECT_EQ(port_shares(20, {{10, std::nullopt}, {30, kPeer}}), (PortShares{3, 1, {{kPeer, 2}}}));
    EXPECT_EQ(port_shares(30, {{10, std::nullopt}, {20, kOwn}}), (PortShares{3, 2, {{kOwn, 1}}}));
}

TEST(SyncPeers, WithoutAKeyMulticastGoesOnUntilAllAnswer) {
    EXPECT_TRUE(plan_peers(kOwn, {.channel = RemoteDirectors::Channel::on, .is_complete = true}, {})->multicast);
    EXPECT_TRUE(plan_peers(kOwn, ours(""), running(false, false))->multicast);
    EXPECT_FALSE(plan_peers(kOwn, ours(""), running(false, true))->multicast);
    EXPECT_EQ(plan_peers(kOwn, {}, running(false, true)), PeerSettings{}) << "without the channel";
}

TEST(SyncPeers, WithoutAKeyASessionEndsWithItsDirector) {
    RemoteDirectors nobody{.channel = RemoteDirectors::Channel::on, .is_complete = true};
    EXPECT_TRUE(plan_peers(kOwn, nobody, running(false, true))->peers.empty());
    nobody.is_new = true;
    EXPECT_TRUE(plan_peers(kOwn, nobody, running(false, true))->peers.contains(kPeer));
}

TEST(SyncPeers, OnlyAKeyWithoutMulticastAuthenticates) {
    auto state = running(true, true);
    EXPECT_EQ(why_unauthenticated(state, ours("k")), "");
    EXPECT_EQ(why_unauthenticated(std::nullopt, ours("k")), "the kernel's own IPVS module cannot use a key");
    EXPECT_EQ(why_unauthenticated(running(false, true), ours("")), "there is no `key_file` in [cluster]");
    EXPECT_EQ(why_unauthenticated(PeersState{}, {}), "the cluster link is off");
    EXPECT_EQ(why_unauthenticated(PeersState{}, ours("k")), "this director has no address of its own there");
    state.multicast = true;
    EXPECT_EQ(why_unauthenticated(state, ours("k")), "another director needs multicast");
}

TEST(SyncPeers, ANewProcessChangesNothingThatRuns) {
    RemoteDirectors none_yet{.channel = RemoteDirectors::Channel::on, .key = "k"};
    auto actual = running(true, true);
    for (const bool multicast : {false, true}) {
        actual.multicast = multicast;
        EXPECT_TRUE(actual.has(*plan_peers(kOwn, none_yet, actual)));
    }
    none_yet.is_complete = true;
    EXPECT_FALSE(plan_peers(kOwn, none_yet, actual)->multicast);
    EXPECT_TRUE(plan_peers(kOwn, none_yet, running(true, false))->peers.empty());
    EXPECT_EQ(plan_peers(kOwn, {.channel = RemoteDirectors::Channel::broken}, actual), std::nullopt);
}

TEST(SyncRecords, TellConnectionsInUseAndTemplates) {
    Table table;
    table[*parse_service_key("TCP 192.0.2.10:80")].dests[{*parse_endpoint("10.0.0.1:8080")}];
    auto& marked = table[FwmarkKey{Family::ipv4, 7}];
    marked.settings.flags = kPersistent;
    marked.settings.persistence_seconds = 256;
    marked.dests[{{*IpAddress::parse("10.0.0.2"), 0}}].settings.forward = Forward::dr;
    SyncRecords records(table, 0x33);
    const auto reported = [&records](const char* line) {
        records.add(proc::parse_connection(line).value());
        std::string out;
        for (const auto byte : records.take())
            out += fmt::format("{}{:02x}", out.size() % 9 == 8 ? " " : "", byte);
        return out;
    };
    EXPECT_EQ(reported("TCP CB007107 1234 C000020A 0050 0A000001 1F90 ESTABLISHED 15"),
              "0033002c 01010000 00060024 00000000 00011234 00501f90 00000000 00000010 cb007107 c000020a 0a000001");
    EXPECT_EQ(reported("UDP CB007107 1234 C000020B 0035 0A000002 0035 UDP 15"),
              "0033002c 01010000 00110024 00000183 00001234 00350035 00000007 00000010 cb007107 c000020b 0a000002");
    EXPECT_EQ(reported("IP  CB007107 0000 00000007 0000 0A000002 0000 ASSURED 15"),
              "0033002c 01010000 00000024 00001083 00010000 00000000 00000007 00000100 cb007107 00000007 0a000002");
    EXPECT_EQ(reported("TCP CB007107 1234 C000020A 0050 0A000001 1F90 TIME_WAIT 15"), "");
    EXPECT_EQ(reported("TCP CB007107 1234 C000020A 0050 0A000009 1F90 ESTABLISHED 15"), "") << "a removed server";
    EXPECT_EQ(reported("IP  CB007107 0000 00000007 0000 0A000002 0000 ASSURED 15 sip call-1"), "");
}

}  // namespace
}  // namespace lvs::ipvs
