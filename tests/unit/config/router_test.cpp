// SPDX-License-Identifier: GPL-2.0-or-later
//
// Virtual routers, sync groups and trackers: valid ones, and the text and place of every error.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/config/value.hpp"
#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

using namespace std::chrono_literals;
using test::errors_of;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::string_view kHead = "[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\n";

// Errors of `text` in an otherwise valid router with addresses of both families; its first line is line 5.
std::string in_router(std::string_view text) {
    return errors_of(fmt::format("{}addresses = ['192.0.2.1/24', '2001:db8::1/64']\n{}\n", kHead, text));
}
std::string in_router4(std::string_view text) {
    return errors_of(fmt::format("{}addresses = ['192.0.2.1/24']\n{}\n", kHead, text));
}
std::string in_tracker(std::string_view text) {
    return errors_of(fmt::format("[tracker.t]\n{}\n", text));
}

Config good(const std::string& text) {
    auto loaded = parse(text, "f", test::kKinds);
    for (const auto& diagnostic : loaded.diagnostics)
        ADD_FAILURE() << to_string(diagnostic);
    return loaded.config.value_or(Config{});
}
VirtualRouter router(std::string_view text) {
    const auto config = good(fmt::format("{}addresses = ['192.0.2.1/24', '2001:db8::1/64']\n{}\n", kHead, text));
    return config.routers.empty() ? VirtualRouter{} : config.routers.front();
}

// ---- what is read -----------------------------------------------------------------------------------------

TEST(Router, EverySetting) {
    const auto out = router(R"(
version = 3
preempt_delay = "30s"
startup_delay = "10s"
families = "independent"
checksum = "pseudo-header"
garp_repeat = ["50ms", "2s"]
garp_refresh = "0s"
peers = ["10.0.0.3", "10.0.0.4 min_ttl 250", { address = "fe80::3", min_ttl = 254 }]
)");
    EXPECT_EQ(out.preempt_delay, 30s);
    EXPECT_EQ(out.startup_delay, 10s);
    EXPECT_EQ(out.families, Families::independent);
    EXPECT_EQ(out.checksum, AdvertChecksum::pseudo_header);
    EXPECT_THAT(out.garp_repeat, ElementsAre(50ms, 2s));
    EXPECT_EQ(out.garp_refresh, 0s);
    ASSERT_EQ(out.peers.size(), 3U);
    EXPECT_EQ(out.peers[0].min_ttl, 255);
    EXPECT_EQ(out.peers[1].min_ttl, 250);
    EXPECT_EQ(to_string(out.peers[2].address), "fe80::3");
}

TEST(Router, AStringOfWordsAndATableAreTheSame) {
    const auto words = router("excluded_addresses = ['192.0.2.9/24 dev eth1 label eth1:a', '2001:db8::9/64 dad']");
    const auto table = router(
        "excluded_addresses = [{ address = '192.0.2.9/24', dev = 'eth1', label = 'eth1:a' }, "
        "{ address = '2001:db8::9/64', dad = true }]");
    EXPECT_EQ(words, table);
    ASSERT_EQ(words.excluded.size(), 2U);
    EXPECT_EQ(words.excluded[0].device, "eth1");
    EXPECT_EQ(words.excluded[0].label, "eth1:a");
    EXPECT_TRUE(words.excluded[1].dad);
}

TEST(Router, Routes) {
    const auto out = router(R"(
routes = ["198.51.100.0/24 via 192.0.2.254", "default via 2001:db8::254 dev eth1 table 100 metric 5",
          "blackhole 203.0.113.0/24", { to = "198.51.100.7", dev = "eth2", src = "192.0.2.1" },
          "203.0.113.1 via 10.1.1.1 dev eth1 onlink", "default via 192.0.2.254 table 100"])");
    ASSERT_EQ(out.routes.size(), 6U);
    EXPECT_EQ(to_string(out.routes[0].to), "198.51.100.0/24");
    EXPECT_EQ(to_string(*out.routes[0].via), "192.0.2.254");
    EXPECT_EQ(out.routes[0].table, 254U);
    EXPECT_EQ(to_string(out.routes[1].to), "::/0");
    EXPECT_EQ(out.routes[1].device, "eth1");
    EXPECT_EQ(out.routes[1].table, 100U);
    EXPECT_EQ(out.routes[1].metric, 5U);
    EXPECT_EQ(out.routes[2].type, RouteType::blackhole);
    EXPECT_EQ(to_string(out.routes[3].to), "198.51.100.7/32");
    EXPECT_EQ(to_string(*out.routes[3].source), "192.0.2.1");
    EXPECT_TRUE(out.routes[4].onlink);
    EXPECT_EQ(to_string(out.routes[5].to), "0.0.0.0/0");
}

TEST(Router, Rules) {
    const auto out = router(R"(
rules = ["from 192.0.2.1 table 100 priority 1000", { to = "2001:db8:9::/48", priority = 7, action = "prohibit" },
         "fwmark 7 iif eth1 oif eth2 priority 9 family ipv6"])");
    ASSERT_EQ(out.rules.size(), 3U);
    EXPECT_EQ(to_string(*out.rules[0].from), "192.0.2.1/32");
    EXPECT_EQ(out.rules[0].table, 100U);
    EXPECT_EQ(out.rules[1].family, Family::ipv6);
    EXPECT_EQ(out.rules[1].action, RuleAction::prohibit);
    EXPECT_EQ(out.rules[2].mark, 7U);
    EXPECT_EQ(out.rules[2].family, Family::ipv6);
    EXPECT_EQ(out.rules[2].input, "eth1");
}

TEST(Router, TrackersAndGroups) {
    const auto config = good(R"(
[virtual_router.a]
interface = "eth0"
vrid = 1
addresses = ["192.0.2.1/24"]
track = ["uplink", "drain weight -20", { tracker = "web", weight = 30 }]
[virtual_router.b]
interface = "eth1"
vrid = 1
addresses = ["192.0.2.2/24"]
[virtual_service.web]
address = "192.0.2.1:80"
[sync_group.site]
routers = ["a", "b"]
[tracker.uplink]
interface = "eth2"
address = "10.0.0.2"
up_delay = "5s"
[tracker.drain]
file = "/run/drain"
invert = true
[tracker.web]
service = "web"
[tracker.proxy]
process = "haproxy"
interval = "250ms"
[tracker.script]
script = ["/bin/true", "-x"]
interval = "2s"
rise = 2
[tracker.other]
router = "b"
)");
    ASSERT_EQ(config.routers.size(), 2U);
    EXPECT_THAT(config.routers[0].track, ElementsAre(Track{"uplink", 0}, Track{"drain", -20}, Track{"web", 30}));
    ASSERT_EQ(config.sync_groups.size(), 1U);
    EXPECT_THAT(config.sync_groups[0].routers, ElementsAre("a", "b"));
    ASSERT_EQ(config.trackers.size(), 6U);
    EXPECT_EQ(config.trackers[0].up_delay, 5s);
    EXPECT_TRUE(config.trackers[1].invert);
    EXPECT_EQ(config.trackers[2].kind, Tracker::Kind::service);
    EXPECT_EQ(config.trackers[3].interval, 250ms);
    EXPECT_THAT(config.trackers[4].script, ElementsAre("/bin/true", "-x"));
    EXPECT_EQ(config.trackers[5].target, "b");
}

// ---- what is refused --------------------------------------------------------------------------------------

TEST(RouterErrors, Version) {
    EXPECT_EQ(in_router4("password = 'secret'"),
              "5:12: VRRP version 3 has no passwords; remove `password` or set `version = 2`\n");
    EXPECT_EQ(in_router4("version = 2\npassword = 'secret'"), "");
    EXPECT_EQ(in_router4("version = 2\npassword = 'with spa'"), "");
    EXPECT_EQ(in_router4("version = 2\npassword = 'schlüss'"), "");
    EXPECT_EQ(in_router4("version = 2\npassword = '0xe4f6fc0000000000'"), "");
    EXPECT_EQ(in_router4("version = 2\npassword = 'toolong12'"),
              "6:12: `password` has 9 bytes, expected at most 8, or \"0x\" and 16 hexadecimal digits\n");
    EXPECT_THAT(in_router4("version = 2\npassword = '0xe4f6fc000000000g'"), testing::HasSubstr("hexadecimal"));
    EXPECT_EQ(in_router("version = 2"),
              "5:11: VRRP version 2 has no IPv6; set `version = 3` or use IPv4 `addresses` only\n");
    EXPECT_EQ(in_router4("version = 2\nadvert_interval = '1.5s'"),
              "6:19: `advert_interval` is 1.5s, expected whole seconds with VRRP version 2\n");
    EXPECT_EQ(in_router4("version = 2\nchecksum = 'message'"),
              "6:12: `checksum` works with `version = 3` only; remove it\n");
    EXPECT_EQ(in_router4("version = 4"), "5:11: `version` is 4, expected an integer from 2 to 3\n");
}

TEST(RouterErrors, Owner) {
    EXPECT_EQ(in_router("priority = 255\npreempt = false"),
              "6:11: a router with priority 255 owns its addresses and always preempts; set `preempt = true` or choose "
              "another `priority`\n");
    EXPECT_EQ(in_router("priority = 255\npreempt_delay = '1s'"),
              "6:17: a router with priority 255 owns its addresses and preempts at once; remove `preempt_delay` or "
              "choose another `priority`\n");
    EXPECT_EQ(in_router("preempt = false\npreempt_delay = '1s'"),
              "6:17: `preempt_delay` has no effect with `preempt = false`; remove it\n");
    EXPECT_EQ(in_router("priority = 255\ntrack = ['t weight -1']\n[tracker.t]\ninterface = 'eth1'"),
              "6:10: priority 255 never changes, because the router owns its addresses; remove `weight` or choose "
              "another `priority`\n");
    EXPECT_EQ(in_router("priority = 255\ntrack = ['t']\n[tracker.t]\ninterface = 'eth1'"), "");
}

TEST(RouterErrors, Peers) {
    EXPECT_EQ(in_router("peers = ['224.0.0.18']"),
              "5:10: 224.0.0.18 cannot be a peer, expected the unicast address of another director\n");
    EXPECT_EQ(in_router("source4 = '10.0.0.2'\npeers = ['10.0.0.2']"), "");
    EXPECT_EQ(in_router("peers = ['10.0.0.2', '10.0.0.2']"), "5:22: peer 10.0.0.2 is listed twice; remove one\n");
    EXPECT_EQ(in_router4("peers = ['fe80::2']"),
              "5:10: peer fe80::2 is IPv6, but `addresses` has no address of that family; add one\n");
    EXPECT_EQ(in_router("peers = ['x']"),
              "5:10: `address` is \"x\", expected an address such as \"192.0.2.1\" or \"2001:db8::1\"\n");
}

TEST(RouterErrors, Addresses) {
    EXPECT_EQ(in_router4("excluded_addresses = ['2001:db8::2/64']"),
              "5:23: an excluded address is IPv6, but `addresses` has no address of that family; add one\n");
    EXPECT_EQ(in_router4("excluded_addresses = ['192.0.2.1/24']"),
              "5:23: virtual address 192.0.2.1 already belongs to [virtual_router.r] (line 1); use it only once\n");
    EXPECT_EQ(in_router("excluded_addresses = ['192.0.2.2/24 label eth1:a']"),
              "5:23: `label` is \"eth1:a\", expected a label that begins with \"eth0\"\n");
    EXPECT_EQ(in_router("excluded_addresses = ['2001:db8::2/64 label eth0:a']"),
              "5:23: `label` works with IPv4 addresses only; remove it\n");
    EXPECT_EQ(in_router("excluded_addresses = ['192.0.2.2/24 dad']"),
              "5:23: `dad` works with IPv6 addresses only; remove it\n");
    EXPECT_EQ(in_router("excluded_addresses = [7]"),
              "5:23: `excluded_addresses` contains 7, expected a list of 0 to 16384 addresses such as "
              "\"192.0.2.1/24\" or "
              "\"2001:db8::1/64\"\n");
    EXPECT_EQ(in_router("excluded_addresses = ['192.0.2.2/24 device eth1']"),
              "5:23: address in [virtual_router.r]: unknown word \"device\", expected one of `address`, `dev`, "
              "`label`, `dad`, `no_track`\n");
    EXPECT_EQ(in_router("excluded_addresses = ['192.0.2.2/24 dev']"),
              "5:23: address in [virtual_router.r]: `dev` has no value, expected a string of 1 to 15 "
              "characters from "
              "[A-Za-z0-9._@+-]\n");
    EXPECT_EQ(in_router("excluded_addresses = ['192.0.2.2/24 dev eth1 dev eth2']"),
              "5:23: address in [virtual_router.r]: `dev` is given twice\n");
}

TEST(RouterErrors, Announcements) {
    const std::string wrong = "5:15: `garp_repeat` needs ascending times, each above \"0s\" and at most \"1h\"\n";
    EXPECT_EQ(in_router("garp_repeat = ['1s', '1s']"), wrong);
    EXPECT_EQ(in_router("garp_repeat = ['0s', '1s']"), wrong);
    EXPECT_EQ(in_router("garp_repeat = ['61m']"), wrong);
    EXPECT_EQ(in_router("garp_repeat = []"), "");
    EXPECT_EQ(in_router("garp_repeat = ['1s', 'x']"),
              "5:22: `garp_repeat` contains \"x\", expected a list of 0 to 8 durations such as \"2s\" or "
              "\"100ms\"\n");
    EXPECT_THAT(in_router("garp_repeat = ['1s','2s','3s','4s','5s','6s','7s','8s','9s']"), HasSubstr("has 9 items"));
}

TEST(RouterErrors, Routes) {
    EXPECT_EQ(in_router("routes = ['x via 192.0.2.1']"),
              "5:11: route in [virtual_router.r]: `to` is \"x\", expected \"default\" or a prefix such as "
              "\"198.51.100.0/24\"\n");
    EXPECT_EQ(in_router4("routes = ['default via fe80::1']"),
              "5:11: the route to ::/0 is IPv6, but `addresses` has no address of that family; add one\n");
    EXPECT_EQ(in_router("routes = ['198.51.100.0/24 via fe80::1']"),
              "5:11: the route to 198.51.100.0/24 is IPv4, but fe80::1 is not; use addresses of one family\n");
    EXPECT_EQ(in_router("routes = ['blackhole 198.51.100.0/24 dev eth1']"),
              "5:11: a route of type \"blackhole\" has no next hop; remove `via`, `dev` and `onlink`\n");
    EXPECT_EQ(in_router("routes = ['198.51.100.0/24 onlink']"),
              "5:11: `onlink` has no effect without `via`; remove it\n");
    EXPECT_EQ(in_router("routes = ['198.51.100.0/24', '198.51.100.0/24 dev eth1']"),
              "5:30: the route to 198.51.100.0/24 is listed twice; remove one or change its `table` or `metric`\n");
    EXPECT_EQ(in_router("routes = ['198.51.100.0/24 table x']"),
              "5:11: `table` is \"x\", expected an integer from 1 to 4294967295\n");
}

TEST(RouterErrors, Rules) {
    EXPECT_EQ(in_router("rules = ['table 100 priority 5']"),
              "5:10: the rule with priority 5 matches every packet; add `from`, `to`, `iif`, `oif` or `fwmark`\n");
    EXPECT_EQ(in_router("rules = ['from 192.0.2.1 table 100']"),
              "5:10: rule in [virtual_router.r] has no `priority`, expected an integer from 1 to 32765\n");
    EXPECT_EQ(
        in_router("rules = ['from 192.0.2.1 to fe80::1 priority 5']"),
        "5:10: the rule with priority 5 has `from` and `to` of different families; use addresses of one family\n");
    EXPECT_EQ(in_router4("rules = ['from fe80::1 priority 5']"),
              "5:10: the rule with priority 5 is IPv6, but `addresses` has no address of that family; add one\n");
    EXPECT_EQ(in_router("rules = ['192.0.2.1 priority 5']"),
              "5:10: rule in [virtual_router.r]: unknown word \"192.0.2.1\", expected one of `from`, `to`, `iif`, "
              "`oif`, `fwmark`, `table`, `priority`, `action`, `family`\n");
}

TEST(RouterErrors, Track) {
    EXPECT_EQ(in_router("track = ['other']\n[tracker.uplink]\ninterface = 'eth1'"),
              "5:10: there is no [tracker.other]\n");
    EXPECT_EQ(in_router("track = ['uplnk']\n[tracker.uplink]\ninterface = 'eth1'"),
              "5:10: there is no [tracker.uplnk], did you mean \"uplink\"?\n");
    EXPECT_EQ(in_router("track = ['y', 'y weight 5']\n[tracker.y]\ninterface = 'eth1'"),
              "5:15: tracker \"y\" is listed twice; remove one\n");
    EXPECT_EQ(in_router("track = ['y weight 254']\n[tracker.y]\ninterface = 'eth1'"),
              "5:10: `weight` is 254, expected an integer from -253 to 253\n");
    EXPECT_EQ(in_router("track = ['self']\n[tracker.self]\nrouter = 'r'"),
              "5:9: [virtual_router.r] depends on itself through its trackers; remove one of them\n");
}

TEST(RouterErrors, ACircleOfThree) {
    std::string text;
    for (int i = 0; i < 3; ++i)
        text += fmt::format(
            "[virtual_router.r{}]\ninterface = 'eth{}'\nvrid = 1\naddresses = ['192.0.2.{}/24']\n"
            "track = ['t{}']\n[tracker.t{}]\nrouter = 'r{}'\n",
            i, i, i + 1, (i + 1) % 3, i, i);
    EXPECT_THAT(errors_of(text), HasSubstr("5:9: [virtual_router.r0] depends on itself"));
}

TEST(TrackerErrors, WhatItWatches) {
    EXPECT_EQ(in_tracker("invert = true"),
              "1:1: [tracker.t] has 0 of the keys `interface`, `file`, `process`, `script`, `check`, `route`, "
              "`service` and `router`, "
              "expected exactly one\n");
    EXPECT_EQ(in_tracker("interface = 'eth0'\nfile = '/x'"),
              "1:1: [tracker.t] has 2 of the keys `interface`, `file`, `process`, `script`, `check`, `route`, "
              "`service` and `router`, "
              "expected exactly one\n");
    EXPECT_EQ(in_tracker("file = 'run/x'"), "2:8: `file` is not an absolute path; begin it with \"/\"\n");
    EXPECT_EQ(in_tracker("file = '/run/'"), "2:8: `file` is not the path of a file; name one in that folder\n");
    EXPECT_EQ(in_tracker("script = ['true']"), "2:10: `script` is not an absolute path; begin it with \"/\"\n");
    EXPECT_EQ(in_tracker("service = 'web'"), "2:11: there is no [virtual_service.web]\n");
    EXPECT_EQ(in_tracker("router = 'web'"), "2:10: there is no [virtual_router.web]\n");
}

TEST(TrackerErrors, WhatGoesWithIt) {
    EXPECT_EQ(in_tracker("file = '/x'\naddress = '10.0.0.1'"),
              "3:11: `address` has no effect with `file`; remove it\n");
    EXPECT_EQ(in_tracker("interface = 'eth0'\nrise = 2\nfall = 2\ntimeout = '1s'\ninterval = '1s'"),
              "3:8: `rise` has no effect with `interface`; remove it\n"
              "4:8: `fall` has no effect with `interface`; remove it\n"
              "5:11: `timeout` has no effect with `interface`; remove it\n"
              "6:12: `interval` has no effect with `interface`; remove it\n");
    EXPECT_EQ(in_tracker("script = ['/bin/x']\ninterval = '500ms'\nuser = 'root'"), "");
    EXPECT_EQ(in_tracker("process = 'x'\nuser = 'root'"), "3:8: `user` has no effect with `process`; remove it\n");
}

// Such a router has one election. Its notify program moves an address of a cloud, for example.
TEST(RouterWithoutAddresses, HasTheFamilyOfItsPeers) {
    const auto config = good(std::string(kHead) + "addresses = []\nversion = 2\npeers = ['10.0.0.2']\n");
    EXPECT_TRUE(has_election(config.routers.at(0), Family::ipv4));
    EXPECT_FALSE(has_election(config.routers.at(0), Family::ipv6));
    const auto other = good(std::string(kHead) + "addresses = []\npeers = ['2001:db8::2']\n");
    EXPECT_TRUE(has_election(other.routers.at(0), Family::ipv6));
    EXPECT_FALSE(has_election(other.routers.at(0), Family::ipv4));
    EXPECT_TRUE(has_election(good(std::string(kHead) + "addresses = []\n").routers.at(0), Family::ipv4));
    EXPECT_EQ(errors_of(std::string(kHead) + "addresses = []\nversion = 2\npeers = ['2001:db8::2']\n"),
              "5:11: VRRP version 2 has no IPv6; set `version = 3` or use IPv4 `addresses` only\n");
}

TEST(SyncGroupErrors, Members) {
    const std::string two =
        "[virtual_router.a]\ninterface='eth0'\nvrid=1\naddresses=['192.0.2.1/24']\n"
        "[virtual_router.b]\ninterface='eth0'\nvrid=2\naddresses=['192.0.2.2/24']\n";
    EXPECT_EQ(errors_of(two + "[sync_group.g]\nrouters = ['a', 'c']\n"),
              "10:11: there is no [virtual_router.c], did you mean \"a\"?\n");
    EXPECT_EQ(errors_of(two + "[sync_group.g]\nrouters = ['a', 'b']\n[sync_group.h]\nrouters = ['b']\n"),
              "12:11: router \"b\" is already in [sync_group.g]; it can be in one group only\n");
    EXPECT_EQ(errors_of(two + "families = 'independent'\n[sync_group.g]\nrouters = ['b']\n"),
              "11:11: router \"b\" has `families = \"independent\"`, but a sync group needs \"together\"\n");
    EXPECT_EQ(errors_of("[sync_group.g]\n"),
              "1:1: [sync_group.g] has no `routers`, expected a list of 1 to 1024 strings\n");
}

}  // namespace
}  // namespace lvs::config
