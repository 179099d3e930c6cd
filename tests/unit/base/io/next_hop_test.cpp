// SPDX-License-Identifier: GPL-2.0-or-later
#include <gmock/gmock.h>

#include <cstdlib>

#include "lvsd/base/io/route.hpp"
#include "tests/unit/rights.hpp"

namespace lvs {
namespace {

std::string next_hop_text(const char* address) {
    const auto hop = next_hop_to(*IpAddress::parse(address));
    if (!hop) return "none";
    const auto gateway = hop->gateway ? " via " + to_string(*hop->gateway) : "";
    return hop->interface + gateway + " from " + to_string(hop->source) + "/" + std::to_string(hop->link_length);
}

TEST(KernelRoutes, HaveInterfacesGatewaysAndSources) {
    LVS_NEEDS(rights::has_program("ip") && rights::enter_network_namespace());
    for (const auto* command :
         {"ip link add one up type veth peer name two", "ip link set two up", "ip address add 192.0.2.1/25 dev one",
          "ip address add 2001:db8::1/64 dev one nodad", "ip route add 10.1.0.0/16 via 192.0.2.2",
          "ip route add 10.2.0.0/16 via inet6 2001:db8::2", "ip route add 10.3.0.0/16 nexthop dev one nexthop dev two",
          "ip route add ::/0 via 2001:db8::2"})
        ASSERT_EQ(std::system(rights::with_sbin(command).c_str()), 0) << command;
    EXPECT_EQ(next_hop_text("192.0.2.9"), "one from 192.0.2.1/25");
    EXPECT_EQ(next_hop_text("10.1.0.9"), "one via 192.0.2.2 from 192.0.2.1/25");
    EXPECT_EQ(next_hop_text("10.2.0.9"), "one via 2001:db8::2 from 192.0.2.1/64");
    EXPECT_EQ(next_hop_text("2001:db8:1::9"), "one via 2001:db8::2 from 2001:db8::1/64");
    EXPECT_EQ(next_hop_text("10.4.0.9"), "none");
    EXPECT_THAT(route_to(*IpAddress::parse("10.3.0.9")).value().interfaces, testing::ElementsAre("one", "two"));
}

}  // namespace
}  // namespace lvs
