// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/names.hpp"

#include "tests/unit/providers/servers.hpp"

namespace lvs::providers {
namespace {

using Kind = model::ProviderKind;

TEST(Names, ASelectorIsAJobOrLabelsOrAll) {
    EXPECT_EQ(parse_selector("web").value(), (Selector{{"job", "web"}}));
    EXPECT_EQ(parse_selector("a=b,c=").value(), (Selector{{"a", "b"}, {"c", ""}}));
    EXPECT_EQ(parse_selector("*").value(), Selector{});
    for (const auto* bad : {"", ",", "a,b", "=b", "a=b,a=c", "a=b, c=d", "a\n"})
        EXPECT_FALSE(validate_name(Kind::file, bad)) << bad;
}

TEST(Names, TheLastDotEndsTheTagOfConsul) {
    const auto name = parse_consul_name("v1.2.web_a").value();
    EXPECT_EQ(name.tag, "v1.2");
    EXPECT_EQ(name.service, "web_a");
    for (const auto* bad : {"", ".web", "web.", "../kv/x", "web?dc=x", "a&b.web"})
        EXPECT_FALSE(validate_name(Kind::consul, bad)) << bad;
}

TEST(Names, KubernetesNeedsANamespace) {
    const auto name = parse_kubernetes_name("shop/web:443@nodes").value();
    EXPECT_EQ(name.service, "shop/web");
    EXPECT_EQ(name.port, "443");
    EXPECT_TRUE(name.wants_nodes);
    EXPECT_TRUE(validate_name(Kind::kubernetes, "shop/web"));

    for (const auto* bad : {"/web", "shop/", "shop/Web", "shop/web:", "shop/web@pods", "a/b/c"})
        EXPECT_FALSE(validate_name(Kind::kubernetes, bad)) << bad;
    EXPECT_TRUE(to_string(validate_name(Kind::kubernetes, "web").error()).starts_with("expected NAMESPACE/SERVICE"));
}

TEST(Names, AUrlMayLeaveOutItsPort) {
    const auto url = parse_url("https://[2001:db8::1]/a/b?c=/d").value();
    EXPECT_EQ(std::tie(url.has_tls, url.host, url.port), std::tuple(true, "2001:db8::1", 443));
    EXPECT_EQ(std::tie(url.authority, url.path, url.query), std::tuple("[2001:db8::1]", "/a/b", "c=/d"));
    EXPECT_EQ(parse_url("http://consul").value().port, 80);
    EXPECT_EQ(parse_url("http://consul:8500?dc=a").value().port, 8500);

    for (const auto* bad :
         {"consul", "ftp://a", "http://", "http://a:b@c", "http://a:0", "http://a/b c", "http://a/#b"})
        EXPECT_FALSE(parse_url(bad)) << bad;
}

TEST(Listing, IsSortedAndHasOnlyAddressesThatAServerCanHave) {
    model::ListedServers servers;
    for (const auto* each : {"10.0.0.10:1", "0.0.0.0:1", "224.0.0.1:1", "10.0.0.9:1", "10.0.0.10:1",
                             "255.255.255.255:1", "[::]:1", "[::ffff:192.0.2.99]:1", "[ff02::1]:1"})
        servers.push_back(server(each));

    EXPECT_EQ(text_of(listing_of(servers, Family::ipv4)), "10.0.0.9:1, 10.0.0.10:1");
    EXPECT_EQ(text_of(listing_of(servers, Family::ipv6)), "empty; it has no IPv6 address");
    EXPECT_EQ(text_of(listing_of({}, Family::ipv6)), "empty");
}

TEST(Listing, ANewPodWinsOverATerminatingOneWithItsAddress) {
    const auto address = server("10.0.0.1:80").address;
    const model::ListedServers servers{{.address = address, .host = "a", .is_terminating = true},
                                       {.address = address, .host = "B"}};
    EXPECT_EQ(text_of(listing_of(servers, Family::ipv4)), "10.0.0.1:80 host=b");
}

}  // namespace
}  // namespace lvs::providers
