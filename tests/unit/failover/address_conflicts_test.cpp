// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/address_conflicts.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;

class AddressConflictsTest : public testing::Test {
protected:
    AddressConflictsTest() {
        model::Config config;
        auto& router = config.routers.emplace_back();
        router.name = "web";
        router.addresses.emplace_back().address = claim.address;
        conflicts.configure(config);
        conflicts.set_masters(now, {"web"});
    }

    // Returns "warning", "garp" and "settled" in their order.
    std::vector<std::string> run_for(Duration span) {
        std::vector<std::string> out;
        const auto end = now + span;
        for (; now < end; now = std::min(end, conflicts.deadline())) {
            const auto effects = conflicts.step(now);
            out.insert(out.end(), effects.garps.size(), "garp");
            for (const auto& event : effects.events)
                out.push_back(event.to.empty() ? "warning" : event.to);
            if (rival_replies && !effects.probes.empty()) conflicts.on_arp(now, {claim.address, claim.mac, true});
        }
        return out;
    }

    vrrp::ArpSender claim{IpAddress::from_bytes(std::array<std::uint8_t, 4>{192, 0, 2, 10}), {2, 0, 0, 0, 0, 7}};
    bool rival_replies = false;
    Time now = Time{} + 1h;
    AddressConflicts conflicts;
};

TEST_F(AddressConflictsTest, AHostThatRepliesIsReportedEveryTenMinutesUntilItStops) {
    rival_replies = true;
    EXPECT_THAT(run_for(15min), ElementsAre("warning", "warning"));
    rival_replies = false;
    EXPECT_THAT(run_for(3s), ElementsAre("garp", "settled"));
    rival_replies = true;
    EXPECT_THAT(run_for(6s), ElementsAre("warning"));
}

TEST_F(AddressConflictsTest, AHostThatNeverRepliedIsNotCalledSettled) {
    EXPECT_THAT(run_for(1min), IsEmpty());
    conflicts.on_arp(now, claim);
    EXPECT_THAT(run_for(1min), ElementsAre("warning", "garp"));
    conflicts.on_arp(now, claim);
    EXPECT_THAT(run_for(1min), ElementsAre("garp"));
}

TEST_F(AddressConflictsTest, AFailoverIsNoConflict) {
    EXPECT_FALSE(conflicts.on_arp(now, claim));
    EXPECT_THAT(run_for(1min), IsEmpty()) << "the last master";
    conflicts.on_arp(now, {claim.address, vrrp::virtual_mac(Family::ipv4, model::VirtualRouter().vrid)});
    EXPECT_THAT(run_for(1min), IsEmpty()) << "the virtual MAC address";
    EXPECT_TRUE(conflicts.on_arp(now, claim));
    EXPECT_THAT(run_for(100ms), IsEmpty());
    conflicts.set_masters(now, {});
    EXPECT_THAT(run_for(1min), IsEmpty()) << "the next master";
}

TEST_F(AddressConflictsTest, AnyNumberOfConflictsIsFoundWithThreeProbesASecond) {
    model::Config config;
    std::set<std::string> names;
    for (std::uint32_t i = 1; i <= 100; ++i) {
        auto& router = config.routers.emplace_back();
        router.name = std::to_string(i);
        router.addresses.emplace_back().address = IpAddress::from_v4(i);
        names.insert(router.name);
    }
    conflicts.configure(config);
    conflicts.set_masters(now, names);

    std::vector<Time> sent;
    std::size_t warnings = 0;
    for (const auto end = now + 105s; now < end; now = conflicts.deadline()) {
        const auto effects = conflicts.step(now);
        warnings += effects.events.size();
        for (const auto& probe : effects.probes) {
            sent.push_back(now);
            conflicts.on_arp(now, {probe.address, claim.mac, true});
        }
    }

    EXPECT_EQ(warnings, names.size());
    for (std::size_t i = 3; i < sent.size(); ++i)
        ASSERT_GE(sent[i] - sent[i - 3], 1s);
}

TEST_F(AddressConflictsTest, ForgedMacAddressesCannotFloodTheLog) {
    EXPECT_THAT(run_for(1min), IsEmpty());
    for (int i = 0; i < 5000; ++i) {
        claim.mac = {2, 0, 0, 0, static_cast<std::uint8_t>(i >> 8), static_cast<std::uint8_t>(i)};
        conflicts.on_arp(now, claim);
    }
    EXPECT_EQ(run_for(1s).size(), 1024U);
}

}  // namespace
}  // namespace lvs::director
