// SPDX-License-Identifier: GPL-2.0-or-later
//
// The bytes that release 1.0 gives to another director and to the next lvsd. tests/stable/bytes.txt has them, and its
// lines never change. This version must read the same values from them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>

#include "checkers/io/client.hpp"
#include "lvsd/balancing/clients/blocks.hpp"
#include "lvsd/balancing/flows/answering_targets.hpp"
#include "lvsd/balancing/servers/primaries.hpp"
#include "lvsd/balancing/servers/shared_drains.hpp"
#include "lvsd/base/codec.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/cluster/cluster_status.hpp"
#include "lvsd/cluster/heartbeat/message.hpp"
#include "lvsd/cluster/replication/store.hpp"
#include "lvsd/cluster/report_link.hpp"
#include "lvsd/proxy/shared_memory.hpp"
#include "rig.hpp"
#include "tests/unit/protobuf.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::director::stable {
namespace {

using namespace std::chrono_literals;

const Endpoint kEnd = *parse_endpoint("10.0.0.1:80");
const IpAddress kSix = *IpAddress::parse("2001:db8::1");

struct Rules {
    using Count = std::uint32_t;
};

// For a new name, the failure has the line to add.
std::string recorded(const std::string& name, std::string_view present) {
    std::ifstream file(LVSD_STABLE_BYTES);
    for (std::string key, hex; file >> key >> hex;)
        if (key == name + ":") return from_hex(hex).value();
    ADD_FAILURE() << "not recorded:\n" << name << ": " << to_hex(present);
    return std::string(present);
}

template <class T>
void expect_stable(const std::string& name, const T& value) {
    SCOPED_TRACE(name);
    const auto present = cluster::encode(value);
    const auto former = recorded(name, present);
    for (const auto& bytes : {former, present + bytes_field(900, "a later field")}) {
        auto read = cluster::decode<T>(bytes).value();
        if constexpr (requires { read.unknown; }) read.unknown = {};
        EXPECT_EQ(to_hex(cluster::encode(read)), to_hex(present));
    }
}

// For values that must stay exactly the same.
template <class T>
void expect_same(const std::string& name, const T& value) {
    std::vector<std::uint8_t> bytes;
    WireWriter out(bytes);
    Codec<Rules>::write(out, value);
    const std::string present(bytes.begin(), bytes.end());
    EXPECT_EQ(to_hex(present), to_hex(recorded(name, present))) << name;
}

template <class T>
void expect_stable_item(const T& value) {
    expect_stable("item-" + std::to_string(static_cast<int>(T::kKind)), value);
}

cluster::SetState some_set() {
    return {{{1, 2}}, {{{1, 1}, std::nullopt}, {{1, 2}, cluster::Payload{3, 4s, "value", cluster::make_blob("blob")}}}};
}

cluster::Revision some_revision() {
    return {1, 2, "user", "lb-a", "summary", 3s, false, {4}, {5}};
}

status::MemberReport some_member_report() {
    using namespace status;
    const WallTime time(1s);
    const Responses responses{1, 2, 3, 4, 5s, 6s};
    const Load load{1, 2, 3, 4, 5, 6, 7, 8, responses};
    const ServiceFigures service{.has_clients = true,
                                 .state = ServiceState::sorry,
                                 .reason = "reason",
                                 .since = time,
                                 .servers_up = 1,
                                 .load = load,
                                 .recent_rates = {1},
                                 .queues = {{"pool", 1, 2, 3, 4}},
                                 .routes = {{"route", responses, "failure"}},
                                 .servers = {{kEnd, load, {{"pool", responses, "outlier", true}}}}};
    return {.taken = time,
            .has_clients = true,
            .alerts = {{"summary", "detail", "command", AlertKind::no_master, true, time, HostFault::forwarding_off,
                        "web", 1}},
            .totals = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11},
            .services = {{"web", service}},
            .trend = {{"web", {time, time, 1, 2, 0.5, 3, 4, 5, {6}}}},
            .wanted = {{"w*", SortOrder::name, 1, 2, true}}};
}

TEST(Stable, MessagesOfTheReplicationLink) {
    using namespace cluster;
    const Versions versions{{{1, 2}}, {{3, 4}}};
    expect_stable<Message>("hello", Hello{5, 6, "lb-a", versions, {{"192.0.2.10"}, {7}, {{8, 9}}, {{10, 11}}}});
    expect_stable<Message>("welcome", Welcome{"key", "refusal"});
    expect_stable<Message>("update", Update{Topic::shared, some_set()});
    expect_stable<Message>("saved", Saved{versions});
    expect_stable<Message>("prepare", Prepare{some_revision(), make_blob("files"), true, {6}});
    expect_stable<Message>("vote", Vote{1, "refusal", 2, 3, true, false, {"note"}});
    expect_stable<Message>("propose-change", ProposeChange{1, {"a", "drain", 2}, true});
    expect_stable<Message>("change-vote", ChangeVote{1, "no", {{"a", "drain", 2}}});
    expect_stable<Message>("switch", Switch{1});
    expect_stable<Message>("finish", Finish{1});
    expect_stable<Message>("count", CountConnections{1, "web/10.0.0.1:80"});
    expect_stable<Message>("counted", Counted{1, 2, true, false, true});
    expect_stable<Message>("want-events", WantEvents{{{1, 2}}, 3});
    expect_stable<Message>("events", Events{{{1, 2, "lb-a", 3, 4, "{}"}}, 5, 6, 7, 8s});
    expect_stable<Message>("await-checks", AwaitChecks{1, "a", 2ns});
    expect_stable<Message>("checks-ended", ChecksEnded{1, "no"});
    expect_stable<Message>("report", Report{1, 2s, "value"});
    expect_stable("report-drains", DrainReport{{{"web", kEnd, model::Forward::tun, true, 1s}}});
    expect_stable("report-answers", AnswerReport{{{{"web", {kEnd, false}}, true}, {{"web", {kEnd, true}}, false}}});
    expect_stable<Message>("ask-clients", AskClients{1, "web", "bytes", 2});
    expect_stable<Message>("clients-listed", ClientsListed{1, {{2, 3, 4, 5, 6, 7, 8, 9}}, false});
    expect_stable("report-status", StatusReport{some_member_report()});
    static_assert(std::variant_size_v<Message> == 20, "record the new message here");
    expect_stable("bundle", Bundle{{{"name", "text", true}}, {"*.toml"}});
    expect_same("bundle-hash", blob_of({{{"name", "text", true}}, {"*.toml"}})->hash);
    expect_same("secret", secret_of("key"));
}

TEST(Stable, ItemsOfTheReplicatedSets) {
    const ServerRef server{"web", "TCP 192.0.2.10:80", kEnd, "host"};
    const tls::CertificateInfo info{{"example.org"}, "issuer", 1, 2};
    expect_stable_item(ServerOrder{1, server, "drain", "reason", 2, 3s, 4s, "lb-a", {5}, {"old", "", kEnd, ""}});
    expect_stable_item(AddedServer{server, 1, "route"});
    expect_stable_item(DeposedServer{server, kEnd});
    expect_stable_item(BlockedClient{"192.0.2.0/24", 1s, "reason", "user", "lb-a", true});
    expect_stable_item(cluster::Member{1, "lb-a", kSix});
    expect_stable_item(cluster::RemovedMember{1});
    expect_stable_item(cluster::NextKey{"key", "replaces", true});
    expect_stable_item(some_revision());
    expect_stable_item(cluster::DueRevision{1, 2});
    expect_stable_item(cluster::Confirmation{1});
    expect_stable_item(cluster::BranchEntry{1, "lb-a", {.id = 2, .lineage = {{3, 4, true}}, .is_reload = true}});
    expect_stable_item(cluster::OwnFiles{"lb-a", "lb-b"});
    expect_stable_item(SharedFile{"path", 1, "lb-a", 2, info, true});
    expect_stable_item(TicketKey{"secret", 1, true});
    expect_stable_item(AcmeAccount{"directory", "key"});
    expect_stable_item(AcmeAttempt{"directory", "host", 1, 2, false, {"reason", true}});
    expect_stable_item(AcmeChallenge{"host", {"token", "authorization"}});
    expect_stable_item(AcmeCertificate{"directory", "host", "lb-a", info});
}

heartbeat::Message some_message(heartbeat::Kind kind) {
    using enum heartbeat::Kind;
    heartbeat::Message out{
        .kind = kind, .from = 1, .counter = 2, .to = 3, .nonce = 4, .report{}, .ids{}, .branch{}, .sums{}};
    if (kind == hello) out.ids = {heartbeat::router_id(51, kEnd.address), heartbeat::announced_id(kSix)};
    if (kind == ask || kind == answer) out.branch = {0xab00000000000000, 2};
    if (kind == answer) out.sums.below[3] = {5, 6};
    if (kind == answer) out.sums.first = {"service web", "weight"};
    if (kind == choices) out.choices = {{5, 6, heartbeat::Rank::former_master}};
    if (kind == sources) out.sources = {{5, kSix, model::Multicast::dropped}};
    if (kind == vote) out.vote = {heartbeat::Vote::Kind::promise, 5s, heartbeat::Standing::serving, {kSix}, {6}};
    if (kind == election_states) {
        out.election_states = {{.group = 5,
                                .vrid = 6,
                                .is_master = true,
                                .may_hold = true,
                                .reach = heartbeat::Reachability{2},
                                .best_reach = heartbeat::Reachability{3},
                                .claim_fails = true,
                                .pools = 7,
                                .unserved = "x",
                                .priority = 8,
                                .priority_loss = 9,
                                .preempts = true,
                                .restraint = heartbeat::Restraint{3},
                                .master = 10,
                                .successor = 11,
                                .has_claimed = true,
                                .misses_adverts = true,
                                .is_missed = true,
                                .cuts = 12,
                                .hints = {kSix}}};
        out.heard = {13};
        out.addresses = {kEnd.address};
    }
    out.is_final = kind == bye;
    out.is_mutual = kind == report;
    if (kind == report)
        out.report = {5,
                      "lb-a",
                      "1.0.0",
                      6,
                      7s,
                      8,
                      9,
                      10,
                      11,
                      "obstacle",
                      "alert",
                      12s,
                      {true, 13, 14, 15},
                      kSix,
                      16,
                      {{17, heartbeat::RouterRole::master}},
                      {heartbeat::Membership::joined, "192.0.2.10", 18},
                      heartbeat::SpotCheck{19, {20}, 21, 22}};
    return out;
}

TEST(Stable, MessagesOfTheClusterLink) {
    for (std::uint8_t kind = 1; kind <= 10; ++kind) {
        SCOPED_TRACE(int{kind});
        const auto message = some_message(heartbeat::Kind{kind});
        const auto written = heartbeat::write(message, "key");
        const std::string present(written.begin(), written.end());
        const auto former = recorded("datagram-" + std::to_string(kind), present);
        EXPECT_TRUE(heartbeat::read(cluster::bytes_of(former), "key") == message);
    }
}

// With another digest, the directors report another configuration during an upgrade. With another place, a router does
// not resume its role.
TEST(Stable, HashesOfAConfiguration) {
    const auto loaded = parsed(R"(
        virtual_router.web = { interface = "eth0", vrid = 51, addresses = ["192.0.2.10/24"] }
        virtual_service.web = { address = "192.0.2.10:80", servers = ["10.0.0.1"], check = { kind = "http" } }
        virtual_service.site = { address = "192.0.2.10:81", routes = [{ path = "/a/", servers = ["10.0.0.1:80"] }] })");
    expect_same("digest", digest_of(loaded.config.value())->hash());
    expect_same("place", vrrp::place_of(loaded.config->routers.at(0), Family::ipv6));
}

TEST(Stable, TheHandoff) {
    const director::Machine machine{"boot", 1'700'000'000'000'000'000};
    const auto key = ipvs::parse_service_key("TCP 192.0.2.10:80").value();
    Handoff handoff;
    handoff.serial = 1;
    handoff.overrides[{"web", kEnd}] = {engine::AdminOverride{"reason", Time(2s), Time(3s), 4},
                                        engine::WeightOverride{Weight::of(5), "", std::nullopt, 6}, "host"};
    handoff.orders = cluster::encode(some_set());
    handoff.orders_taken = Time(7s);
    handoff.passed_over = {8};
    handoff.held = {"outside"};
    handoff.has_left = handoff.filters_clients = true;
    handoff.services = {{{"web", {key, ipvs::FwmarkKey{Family::ipv6, 9}}}, 10s, true}};
    handoff.routers = {{"outside", {{"eth0", 51, Family::ipv6}}}};
    handoff.choices = {{"web", key, {kEnd, "host"}}};
    handoff.owned = {key};
    handoff.timers = {{key, kEnd, true, Time(11s)}};
    handoff.sync_daemons[ipvs::SyncRole::backup] = {.interface = "eth1", .id = 12};
    handoff.sysctls["sloppy_tcp"] = "0";
    handoff.proxies = {{13, 14}};
    auto read = parse_handoff(recorded("handoff", print_handoff(handoff, machine)), machine);
    // The same orders have other bytes once a field is added.
    read.handoff.orders = cluster::encode(cluster::decode<cluster::SetState>(read.handoff.orders).value());
    EXPECT_EQ(read.damage, "");
    EXPECT_TRUE(read.handoff == handoff);
}

TEST(Stable, WhatTheTrafficAndTheChecksHaveTaught) {
    Handoff handoff;
    handoff.rivals = {{"db", kEnd}};
    handoff.answering = {{"web", {kEnd, false}}, {"web", {kEnd, true}}};
    const auto text = recorded("handoff-learnt", print_handoff(handoff, {"boot", 0}));
    EXPECT_TRUE(parse_handoff(text, {"next boot", 0}).handoff == handoff);
}

TEST(Stable, TheListsOfServers) {
    const model::ListedServer server{kEnd, 1, 2, "host", true};
    expect_stable("stored-list", StoredList{{"web", Family::ipv6, true, "192.0.2.1:53", "cluster"}, {server}, "d1"});

    const director::Machine machine{"boot", 0};
    Handoff handoff;
    handoff.departed = {{"web", "cluster/web", {IpAddress(), 3}, server, Time(4s)}};
    handoff.witness_hosts["etcd"] = {kEnd.address, kSix};
    const auto text = recorded("handoff-lists", print_handoff(handoff, machine));
    EXPECT_TRUE(parse_handoff(text, machine).handoff == handoff);
    EXPECT_TRUE(parse_handoff(text, {"next boot", 0}).handoff.departed.empty());
}

TEST(Stable, TheStoreOfTheCluster) {
    const cluster::Store store{
        Time(9s), some_set(), {{some_revision(), Time(1s), cluster::make_blob("files")}}, {1, 2, 3}, {4, 5, true}};
    const auto files = cluster::print_store(store, 0);
    const auto read_blob = [&files](std::uint64_t hash) { return files.blobs.at(hash)->text; };
    const auto read = cluster::parse_store(recorded("store", files.index), read_blob, Time(10s), 0);
    ASSERT_TRUE(read);
    EXPECT_EQ(cluster::print_store(*read, 0).index, files.index);
}

TEST(Stable, AChangedItemKeepsTheFieldsOfALaterVersion) {
    const auto later = bytes_field(2, bytes_field(900, "in its target")) + bytes_field(900, "in the order");
    auto order = cluster::decode<ServerOrder>(cluster::encode(ServerOrder{}) + later).value();
    order.target.service = "renamed";
    const auto again = cluster::decode<ServerOrder>(cluster::encode(order)).value();
    EXPECT_EQ(again.target.service, "renamed");
    EXPECT_EQ(again.unknown.bytes, later);
}

template <class... Numbers>
std::vector<std::uint64_t> numbers(Numbers... each) {
    return {std::uint64_t{each}...};
}

// SharedTable::open() drops a table with another format, size or capacity. So a release that changes one of these must
// also convert the former table, and then test the recorded numbers against the former type.
TEST(Stable, TheLayoutsOfSharedMemory) {
    using Saved = vrrp::SavedRole;
    using Role = vrrp::Role;
    using Check = checkers::SavedResult;
    using Memory = proxy::SharedMemory;
    expect_same("roles", numbers(Saved::kFormat, Saved::kCapacity, sizeof(Saved), offsetof(Saved, key),
                                 offsetof(Saved, role), offsetof(Saved, since), offsetof(Saved, verdict),
                                 offsetof(Saved, routes), offsetof(Saved, checksum), offsetof(Saved, held),
                                 offsetof(Saved, unicast), offsetof(Role, preempt_suspended), offsetof(Role, last_sent),
                                 offsetof(Role, interval), offsetof(Role, master), offsetof(Role, master_priority),
                                 offsetof(Role, lower_since), offsetof(Role, became_master)));
    expect_same("results",
                numbers(Check::kFormat, Check::kCapacity, sizeof(Check), offsetof(Check, at), offsetof(Check, state),
                        offsetof(Check, advice), offsetof(Check, weight_percent), offsetof(Check, reason)));
    expect_same("proxy", numbers(Memory::kFormat, offsetof(Memory, pids), offsetof(Memory, slots),
                                 offsetof(Memory, gap), offsetof(Memory, cells), offsetof(Memory, clients),
                                 offsetof(Memory, rates), offsetof(Memory, connections), sizeof(Memory::connections)));
}

}  // namespace
}  // namespace lvs::director::stable
