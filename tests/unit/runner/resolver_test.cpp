// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/runner/resolver.hpp"

#include <gtest/gtest.h>

namespace lvs::runner {
namespace {

IpAddress ip(std::string_view text) {
    return IpAddress::parse(text).value();
}

TEST(Resolver, TakesOnlyTheLinesOfHostsThatHaveTheName) {
    const auto* hosts =
        "# 10.0.0.1 web\n10.0.0.2 other # web\n10.0.0.3 web1 pool\n \t10.0.0.4\tWeb pool\r\nnonsense web\n\n"
        "2001:db8::1 alias web";
    EXPECT_EQ(addresses_in_hosts(hosts, "web"), (std::set{ip("10.0.0.4"), ip("2001:db8::1")}));
    EXPECT_EQ(addresses_in_hosts(hosts, "pool"), (std::set{ip("10.0.0.3"), ip("10.0.0.4")}));
    EXPECT_TRUE(addresses_in_hosts(hosts, "we").empty());
}

TEST(Resolver, KeepsTheCurrentAddressWhileTheAnswerHasIt) {
    const std::set answer{ip("10.0.0.10"), ip("10.0.0.9"), ip("2001:db8::1")};
    EXPECT_EQ(choose_address(answer, Family::ipv4, ip("10.0.0.10")), (AddressChoice{ip("10.0.0.10"), 2}));
    EXPECT_EQ(choose_address(answer, Family::ipv4, ip("10.0.0.4")), (AddressChoice{ip("10.0.0.9"), 2}));
    EXPECT_EQ(choose_address(answer, Family::ipv6, std::nullopt), (AddressChoice{ip("2001:db8::1"), 1}));
    EXPECT_EQ(choose_address({}, Family::ipv4, ip("10.0.0.9")), std::nullopt);
}

TEST(Resolver, ChoosesNoAddressThatNoServerCanHave) {
    const std::set answer{ip("0.0.0.0"), ip("224.0.0.1"), ip("::"), ip("::ffff:192.0.2.99"), ip("ff02::1")};
    EXPECT_EQ(choose_address(answer, Family::ipv4, std::nullopt), std::nullopt);
    EXPECT_EQ(choose_address(answer, Family::ipv6, ip("::ffff:192.0.2.99")), std::nullopt);
}

TEST(Resolver, OnlyAWholeLineIsAChoice) {
    const AddressChoice choice{ip("192.0.2.11"), 14};
    const auto line = print_choice(choice);
    EXPECT_EQ(parse_choice(line, Family::ipv4), choice);
    EXPECT_EQ(parse_choice(line, Family::ipv6), std::nullopt);
    for (std::size_t size = 0; size < line.size(); ++size)
        EXPECT_EQ(parse_choice(line.substr(0, size), Family::ipv4), std::nullopt) << size;
    for (const auto& bad : {line + line, std::string("192.0.2.11 0\n"), std::string("0.0.0.0 1\n"), std::string(" \n")})
        EXPECT_EQ(parse_choice(bad, Family::ipv4), std::nullopt) << bad;
}

}  // namespace
}  // namespace lvs::runner
