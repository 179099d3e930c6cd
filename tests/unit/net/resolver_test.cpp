// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/names/resolver.hpp"

#include <gtest/gtest.h>

namespace lvs::resolver {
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

TEST(Resolver, SortsTheAddressesAndDropsThoseThatNoServerCanHave) {
    std::vector<model::HostRecord> records;
    for (const auto* each :
         {"10.0.0.10", "0.0.0.0", "224.0.0.1", "10.0.0.9", "10.0.0.10", "::", "::ffff:192.0.2.99", "ff02::1"})
        records.push_back({ip(each)});
    auto v6 = records;
    tidy(records, Family::ipv4);
    EXPECT_EQ(records, (std::vector<model::HostRecord>{{ip("10.0.0.9")}, {ip("10.0.0.10")}}));
    tidy(v6, Family::ipv6);
    EXPECT_TRUE(v6.empty());
}

TEST(Resolver, OnlyAWholeTextIsAnAnswer) {
    const Answer answer{{{ip("192.0.2.11"), 80, 1, 0, "a.example"}, {ip("192.0.2.11"), 81, 2, 5, "b.example"}},
                        14,
                        Answer::Transport::tcp};
    const model::HostKey key{"_http._tcp.example", Family::ipv4, true};
    const auto text = print_answer(answer);
    EXPECT_EQ(parse_answer(text, key), answer);
    EXPECT_EQ(parse_answer(text, {key.name, Family::ipv6, true}), std::nullopt);
    EXPECT_EQ(parse_answer(text, {key.name, Family::ipv4, false}), std::nullopt);
    for (std::size_t size = 0; size < text.size(); ++size)
        EXPECT_EQ(parse_answer(text.substr(0, size), key), std::nullopt) << size;
    for (const auto* bad :
         {"ttl 1 0\n", "0.0.0.0\nttl 1 0\n", "10.0.0.1\n[...]\nttl 1 0\n", "10.0.0.1\n10.0.0.1\nttl 1 0\n"})
        EXPECT_EQ(parse_answer(bad, {"a"}), std::nullopt) << bad;
}

}  // namespace
}  // namespace lvs::resolver
