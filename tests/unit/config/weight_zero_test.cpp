// SPDX-License-Identifier: GPL-2.0-or-later
//
// Where weight 0 harms clients, and what the parser makes of it.
#include "lvsd/config/model/weight_zero.hpp"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include "lvsd/config/config.hpp"
#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

using test::kKinds;

VirtualService service(std::string_view scheduler, Protocol protocol = Protocol::tcp) {
    VirtualService out;
    out.scheduler = scheduler;
    out.ports = {{*parse_endpoint("192.0.2.10:80"), protocol}};
    return out;
}

TEST(WeightZero, HarmsByScheduler) {
    for (const auto* scheduler :
         {"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "sed", "nq", "fo", "ovf", "mh", "twos"})
        EXPECT_EQ(harm_of_weight0(service(scheduler), true), ZeroHarm::none) << scheduler;
    auto dh = service("dh");
    EXPECT_EQ(harm_of_weight0(dh, true), ZeroHarm::refuses_clients);
    dh.fallback = false;
    EXPECT_EQ(harm_of_weight0(dh, true), ZeroHarm::none);
}

TEST(WeightZero, KeepsFlowsAndPersistentClients) {
    EXPECT_EQ(harm_of_weight0(service("rr", Protocol::sctp), true), ZeroHarm::none);
    auto udp = service("rr", Protocol::udp);
    EXPECT_EQ(harm_of_weight0(udp, true), ZeroHarm::keeps_flows);
    udp.one_packet = true;
    EXPECT_EQ(harm_of_weight0(udp, true), ZeroHarm::none);
    auto marked = service("rr");
    marked.ports.clear();
    marked.fwmark = Fwmark::of(7);
    EXPECT_EQ(harm_of_weight0(marked, true), ZeroHarm::keeps_flows);
    auto persistent = service("rr");
    persistent.persistence = std::chrono::seconds(60);
    EXPECT_EQ(harm_of_weight0(persistent, true), ZeroHarm::none);
    EXPECT_EQ(harm_of_weight0(persistent, false), ZeroHarm::keeps_sessions);
}

Loaded load_service(std::string_view keys, std::string_view global = "") {
    return parse(fmt::format("[global]\n{}\n[virtual_service.s]\n{}\n", global, keys), "f", kKinds);
}

OnFailure chosen(std::string_view keys, std::string_view global = "") {
    const auto loaded = load_service(keys, global);
    EXPECT_TRUE(loaded.config) << keys;
    return loaded.config ? loaded.config->services.at(0).on_failure : OnFailure{};
}

TEST(WeightZero, IsTheDefaultWhereItHarmsNobody) {
    constexpr std::string_view kTcp = "address = '192.0.2.1:80'\n",
                               kUdp = "address = '192.0.2.1:53'\nprotocol = 'udp'\n";
    EXPECT_EQ(chosen(kTcp), OnFailure::weight0);
    EXPECT_EQ(chosen(kUdp), OnFailure::remove);
    EXPECT_EQ(chosen(fmt::format("{}one_packet = true", kUdp)), OnFailure::weight0);
    EXPECT_EQ(chosen(fmt::format("{}on_failure = 'weight0'", kUdp)), OnFailure::weight0);
    EXPECT_EQ(chosen("fwmark = 7"), OnFailure::remove);
    EXPECT_EQ(chosen(fmt::format("{}scheduler = 'mh'", kTcp)), OnFailure::weight0);
    EXPECT_EQ(chosen(fmt::format("{}scheduler = 'dh'", kTcp)), OnFailure::remove);
    EXPECT_EQ(chosen(fmt::format("{}persistence = '1m'", kTcp)), OnFailure::remove);
    EXPECT_EQ(chosen(fmt::format("{}persistence = '1m'", kTcp), "expire_quiescent_template = true"),
              OnFailure::weight0);
}

std::string warnings(std::string_view keys, std::string_view global = "") {
    std::string out;
    const auto with_servers = fmt::format("{}\nservers = ['10.0.0.1']", keys);
    for (const auto& warning : load_service(with_servers, global).warnings)
        out += to_string(warning) + "\n";
    return out;
}

TEST(WeightZero, IsWarnedOfWhereItHarms) {
    constexpr std::string_view kUdp = "address = '192.0.2.1:53'\nprotocol = 'udp'\n";
    EXPECT_EQ(warnings(fmt::format("{}on_failure = 'remove'", kUdp)), "");
    EXPECT_EQ(warnings("fwmark = 7\non_failure = 'weight0'"), "");  // the mark can be on TCP alone
    EXPECT_EQ(warnings(fmt::format("{}on_failure = 'weight0'", kUdp)),
              "f:6:14: a UDP client that keeps its port stays with a failed server while that has weight 0; remove "
              "`on_failure` or choose \"remove\"\n");
    EXPECT_EQ(warnings("address = '192.0.2.1:80'\nscheduler = 'dh'\non_failure = 'weight0'"),
              "f:6:14: scheduler \"dh\" refuses the clients of a server with weight 0; remove `on_failure` or choose "
              "\"remove\"\n");
    EXPECT_EQ(warnings("address = '192.0.2.1:80'\npersistence = '1m'\non_failure = 'weight0'"),
              "f:6:14: with `persistence`, lvsd removes a failed server all the same, because its sessions would stay "
              "with it; remove `on_failure`\n");
    EXPECT_EQ(
        warnings(kUdp, "expire_nodest_conn = false"),
        "f:3:1: with `expire_nodest_conn = false` in [global], UDP clients of a server that fails get no response "
        "until they have been silent for some minutes; remove that setting\n");
}

}  // namespace
}  // namespace lvs::config
