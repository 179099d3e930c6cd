// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/handoff/handoff.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

const Machine kMachine{"boot-1", 1'700'000'000'000'000'000};
const engine::ServerId kServer{"web", *parse_endpoint("10.0.0.1:80")};
const ipvs::ServiceKey kWebKey = *ipvs::parse_service_key("TCP 192.0.2.10:80");

Handoff full_handoff() {
    Handoff out;
    out.serial = 7;
    out.overrides[kServer] = {engine::AdminOverride{"a\"\n{b", Time(20s), Time(30s)},
                              engine::WeightOverride{Weight::of(7), "", std::nullopt}, "s1.example"};
    out.held = {"inside", "outside"};
    out.has_left = true;
    out.services = {{{"web", {kWebKey, ipvs::FwmarkKey{Family::ipv6, 7}}}, 90s, true}};
    out.routers = {{"outside", {{"eth0", 51, Family::ipv4}, {"eth0", 51, Family::ipv6}}}};
    out.choices = {{"web", kWebKey, {kServer.second, "s1.example"}}};
    out.owned = {kWebKey};
    out.timers = {{kWebKey, kServer.second, true, Time(40s)}, {kWebKey, kServer.second, false, Time(1s)}};
    out.sync_daemons[ipvs::SyncRole::backup] = {.interface = "eth1", .id = 51};
    out.sysctls["sloppy_tcp"] = "0";
    out.proxies = {{1234, 99}};
    out.witness_hosts["s1.example"] = {kServer.second.address, *IpAddress::parse("10.9.9.9")};
    out.proxied = {kServer.second};
    out.filters_clients = true;
    return out;
}

TEST(Handoff, IsReadAsItWasWritten) {
    const auto read = parse_handoff(print_handoff(full_handoff(), kMachine), kMachine);
    EXPECT_EQ(read.damage, "");
    EXPECT_TRUE(read.handoff == full_handoff());
}

TEST(Handoff, OnlyTheOperatorsCommandsOutliveABoot) {
    const Machine later{"boot-2", kMachine.wall_offset_ns + Duration(5s).count()};
    const auto read = parse_handoff(print_handoff(full_handoff(), kMachine), later).handoff;
    EXPECT_EQ(read.overrides.at(kServer).admin->expires, Time(15s));
    EXPECT_EQ(read.held.size(), 2U);
    EXPECT_EQ(read.choices.size(), 1U);
    EXPECT_TRUE(read.owned.empty() && read.sync_daemons.empty() && read.sysctls.empty() && read.proxies.empty() &&
                read.timers.empty());
}

TEST(Handoff, EveryCutIsNoticed) {
    const auto text = print_handoff(full_handoff(), kMachine);
    for (std::size_t size = 0; size < text.size(); ++size)
        EXPECT_NE(parse_handoff(text.substr(0, size), kMachine).damage, "") << size;
    EXPECT_TRUE(parse_handoff(text.substr(0, text.size() - 3), kMachine).handoff == full_handoff());
}

TEST(Handoff, APrinterFollowsEveryChange) {
    HandoffPrinter printer;
    auto handoff = full_handoff();
    const auto expect_same = [&] {
        EXPECT_TRUE(parse_handoff(printer.print(handoff, kMachine), kMachine).handoff == handoff);
    };

    expect_same();
    handoff.held.clear();
    expect_same();
    handoff.services.at(0).is_leaving ^= true;
    expect_same();
    handoff.owned.clear();
    expect_same();
}

TEST(Handoff, ADamagedRecordCostsOnlyItself) {
    auto file = print_handoff(full_handoff(), kMachine);
    file[file.find("inside")] = '?';
    auto rest = full_handoff();
    rest.held.erase("inside");

    const auto read = parse_handoff(file, kMachine);
    EXPECT_THAT(read.damage, testing::MatchesRegex("record [0-9]+ is damaged"));
    EXPECT_TRUE(read.handoff == rest);
}

TEST(Handoff, EveryChangedByteIsNoticed) {
    const auto file = print_handoff(full_handoff(), kMachine);
    for (std::size_t at = 0; at < file.size(); ++at) {
        auto changed = file;
        changed[at] ^= 1;
        EXPECT_NE(parse_handoff(changed, kMachine).damage, "") << at;
    }
}

TEST(Handoff, InvalidValuesAreDamage) {
    std::vector<Handoff> invalid(3);
    invalid[0].sysctls["../ip_forward"] = "0";
    invalid[1].orders = "no set";
    invalid[2].services = {{{"web", {}}, std::chrono::years(2)}};

    for (const auto& handoff : invalid) {
        const auto read = parse_handoff(print_handoff(handoff, kMachine), kMachine);
        EXPECT_NE(read.damage, "");
        EXPECT_TRUE(read.handoff == Handoff{});
    }
}

TEST(Handoff, OrdersOfAnotherFormatAreReportedAndTheOverridesStay) {
    auto handoff = full_handoff();
    handoff.orders = std::string(8, '\0');

    const auto read = parse_handoff(print_handoff(handoff, kMachine), kMachine);
    EXPECT_THAT(read.damage, testing::MatchesRegex("record [0-9]+ is damaged"));
    EXPECT_TRUE(read.handoff == full_handoff());
}

TEST(Handoff, TheNewerCopyCounts) {
    auto older = full_handoff();
    older.serial = 6;
    older.held.clear();
    older.owned.clear();
    Copies copies;
    copies.file = print_handoff(older, kMachine);
    copies.warden = print_handoff(full_handoff(), kMachine);
    EXPECT_TRUE(recover(copies, kMachine).handoff == full_handoff());
    EXPECT_FALSE(recover(copies, kMachine).is_stored);
    std::swap(copies.file, copies.warden);
    EXPECT_TRUE(recover(copies, kMachine).handoff == full_handoff());
    copies.warden.reset();
    EXPECT_TRUE(recover(copies, kMachine).handoff.proxied.empty());
}

}  // namespace
}  // namespace lvs::director
