// SPDX-License-Identifier: GPL-2.0-or-later
//
// nft and iptables load each ruleset into a network namespace, and the judge gets what the kernel then lists.
// tests/vm/module/test_fast_path_firewall.py shows with packets that the rules see what the judge expects.
#include "lvsd/host/firewall/firewall.hpp"

#include <gmock/gmock.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/host/firewall/io/nftables.hpp"
#include "tests/unit/rights.hpp"

namespace lvs::firewall {
namespace {

using model::Forward;
using testing::HasSubstr;

Path path_of(Forward forward, const char* service = "192.0.2.10:80", const char* server = "10.0.0.11:8080",
             model::Protocol protocol = model::Protocol::tcp) {
    return {ipvs::AddressKey{protocol, parse_endpoint(service).value()}, parse_endpoint(server).value(), forward};
}

const Path kNat = path_of(Forward::nat);
const Path kNat6 = path_of(Forward::nat, "[2001:db8::10]:80", "[2001:db8:1::11]:8080");
constexpr Tracking kTracked{.is_on = true}, kStrict{.is_loose = false};

class Firewall : public testing::Test {
protected:
    void SetUp() override {
        LVS_NEEDS(rights::has_program("nft") && rights::has_program("iptables-nft-restore") &&
                  rights::enter_network_namespace());
    }

    void load(const std::string& program, const std::string& input = "") {
        FILE* pipe = ::popen(rights::with_sbin(program).c_str(), "w");
        ASSERT_NE(pipe, nullptr);
        std::fputs(input.c_str(), pipe);
        ASSERT_EQ(::pclose(pipe), 0) << input;
        auto read = read_nftables();
        ASSERT_TRUE(read) << to_string(read.error());
        ruleset = std::move(*read);
    }
    void nft(const std::string& text) { load("nft -f -", "flush ruleset\n" + text + "\n"); }
    // `more` is inside the table, too.
    void chain(const std::string& hook, const std::string& rules, const std::string& more = "") {
        const auto head = hook.contains(' ') ? hook : "filter hook " + hook + " priority 0";
        nft("table inet t {\n" + more + "\nchain c {\ntype " + head + ";\n" + rules + "\n}\n}");
    }
    void iptables(const std::string& rule) { load("iptables-nft-restore", "*filter\n-A INPUT " + rule + "\nCOMMIT\n"); }
    [[nodiscard]] std::string blocker(const Path& path = kNat, Tracking tracking = {}) const {
        return judge(ruleset, tracking, path).blocker;
    }

    Ruleset ruleset;
};

TEST_F(Firewall, NamesTheRuleAndItsEffect) {
    chain("input", "tcp dport 22 accept; tcp dport 80 counter accept");
    EXPECT_EQ(blocker(), "a rule of the firewall can count its packets: table inet t, chain c, handle 3");
    for (const auto& [rule, words] : std::vector<std::pair<const char*, const char*>>{
             {"log", "can log"},
             {"limit rate 5/second accept; drop", "can limit"},
             {"limit rate over 5/second drop", "can limit"},
             {"quota over 5 mbytes drop", "can limit"},
             {"ct count over 5 drop", "can limit"},
             {"meta mark set 1", "can change"},
             {"ct mark set 1", "can change"},
             {"meta nftrace set 1", "can change"},
             {"meta length > 1000 drop", "drop some packets"},
             {"tcp flags & psh != 0 drop", "drop some packets"},
             {"ip ttl > 9 accept; drop", "drop some packets"},
             {"@th,160,8 0x47 drop", "drop some packets"},
             {"numgen random mod 9 0 drop", "drop some packets"},
             {"meta hour 01:00-02:00 drop", "drop some packets"},
             {"ether saddr 02:00:00:00:00:01 accept; drop", "drop some packets"},
             {"socket transparent 1 accept", "does not know `socket`"},
             {"ip saddr 203.0.113.0/24 counter", "can count"},
             {"iifname \"eth7\" counter", "can count"},
             {"ip daddr 192.0.2.0/24 tcp dport 70-90 counter", "can count"},
             {"tcp dport { 1-9, 79-80, 443 } counter", "can count"},
             {"tcp dport != { 22, 443 } counter", "can count"},
             {"ip daddr . tcp dport { 192.0.2.10 . 80, 192.0.2.11 . 22 } counter", "can count"},
             {"ip daddr . tcp dport { 192.0.2.0/24 . 80-90 } counter", "can count"},
             {"counter tcp dport 22 accept", "can count"},
             {"ip saddr 203.0.113.1 accept; counter", "can count"}}) {
        chain("input", rule);
        EXPECT_THAT(blocker(), HasSubstr(words)) << rule;
    }
}

TEST_F(Firewall, NamesARuleThatRewritesAHeader) {
    if (!read_file("/proc/self/uid_map").value_or("").contains("4294967295"))
        GTEST_SKIP() << "the kernel may refuse such a rule in a user namespace";
    chain("input", "ip dscp set 5");
    EXPECT_THAT(blocker(), HasSubstr("can change"));
}

TEST_F(Firewall, IgnoresEffectsThatThePacketsCannotReach) {
    for (const auto* rule :
         {"tcp dport 22 counter log limit rate 1/second accept", "tcp dport { 22, 81-443, 1-79 } counter",
          "tcp dport != 80 counter; tcp dport > 80 counter; tcp dport < 80 counter",
          "udp dport 80 counter; icmp type echo-request limit rate 5/second accept",
          "ip daddr 192.0.2.11 counter; ip daddr 10.0.0.0/8 counter; ip6 saddr ::1 counter",
          "ip daddr . tcp dport { 192.0.2.10 . 22, 192.0.2.11 . 80 } counter",
          "tcp flags syn limit rate 9/second accept; tcp flags & (syn | ack) == syn counter",
          "tcp flags & (fin | syn | rst | psh | ack | urg) == 0 drop",
          "ip frag-off & 0x1fff != 0 counter; ip hdrlength != 5 drop; meta mark 5 counter",
          "iif lo counter accept; iifname \"lo\" counter accept",
          "ct state established,related counter accept; ct state invalid counter",
          "ct state vmap { new : accept, invalid : drop }; counter", "tcp dport { 22, 80 } accept; counter",
          "tcp dport vmap { 1-79 : drop, 80-90 : accept }; counter", "ip saddr 203.0.113.0/24 counter log drop",
          "iifname \"eth0\" accept; limit rate 3/minute log; counter drop", "meta length > 1000 accept"}) {
        chain("input", rule);
        EXPECT_EQ(blocker(), "") << rule;
    }
    nft("table ip6 t { chain c { type filter hook input priority 0; counter; }; }\n"
        "table inet asleep { flags dormant; chain c { type filter hook input priority 0; counter; }; }\n"
        "table inet late { chain c { type filter hook input priority 99; counter; }; chain unused { counter; }; }");
    EXPECT_EQ(blocker(), "");
    EXPECT_THAT(blocker(kNat6), HasSubstr("table ip6 t"));
}

TEST_F(Firewall, SeesHandshakeAndEndIfItCanTellThemApart) {
    for (const auto* rule :
         {"ct state invalid drop", "ct state invalid counter", "tcp flags fin counter", "tcp flags rst drop",
          "tcp flags syn accept; ip saddr 203.0.113.1 drop", "ct state new accept; drop"}) {
        chain("input", rule);
        EXPECT_EQ(judge(ruleset, {}, kNat), (Judgement{.is_steady_only = true})) << rule;
    }
    chain("input",
          "ip saddr 203.0.113.1 drop; ct state established accept; tcp dport 80 accept; ct state invalid drop");
    EXPECT_EQ(judge(ruleset, {}, kNat), Judgement{});
    EXPECT_TRUE(judge(ruleset, kTracked, kNat).is_steady_only);
    chain("nat hook prerouting priority -100", "ip daddr 203.0.113.1 dnat ip to 10.0.0.9");
    EXPECT_EQ(judge(ruleset, {}, kNat), (Judgement{.is_steady_only = true}));
}

TEST_F(Firewall, FollowsJumpsAndReturns) {
    const auto* chains = "chain back { tcp dport 80 return; counter; }; chain counts { counter; }; chain empty { }";
    chain("input", "jump back; goto empty; counter", chains);
    EXPECT_EQ(blocker(), "");
    chain("input", "jump back; jump empty; counter", chains);
    EXPECT_THAT(blocker(), HasSubstr("chain c,"));
    chain("input", "iifname vmap { \"eth0\" : goto empty, \"eth1\" : jump counts }", chains);
    EXPECT_THAT(blocker(), HasSubstr("chain counts,"));
    chain("input", "policy drop; tcp dport 80 ip saddr 10.0.0.0/8 accept; jump counts", chains);
    EXPECT_EQ(blocker(), "") << "only dropped packets get there";
}

TEST_F(Firewall, TakesLinearTimeForChainsThatJumpManyTimes) {
    std::string chains = "chain n12 { }\n";
    for (int level = 11; level >= 0; --level) {
        const auto jump = "ip saddr 10.0.0.1 jump n" + std::to_string(level + 1) + "; ";
        chains += "chain n" + std::to_string(level) + " { " + jump + jump + "ip saddr 10.0.0.2 drop; }\n";
    }
    chain("input", "jump n0", chains);
    EXPECT_EQ(blocker(), "");
}

TEST_F(Firewall, SeesWhatSetsDo) {
    chain("input", "ip saddr @s drop", "set s { type ipv4_addr; flags timeout; counter; elements = { 10.1.1.1 }; }");
    EXPECT_EQ(blocker(), "");
    chain("input", "ip saddr @s accept", "set s { type ipv4_addr; counter; elements = { 10.1.1.1 }; }");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
    chain("input", "tcp dport 22 add @s { ip saddr }; ip saddr @s drop", "set s { type ipv4_addr; flags dynamic; }");
    EXPECT_EQ(blocker(), "");
    chain("input", "tcp dport 22 add @s { ip saddr }; ip saddr @s counter", "set s { type ipv4_addr; flags dynamic; }");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
    chain("input", "add @s { ip saddr limit rate over 9/second } drop", "set s { type ipv4_addr; flags dynamic; }");
    EXPECT_THAT(blocker(), HasSubstr("can limit"));
    chain("input", "tcp dport @s accept; counter",
          "set s { type inet_service; flags timeout; elements = { 80 timeout 1h }; }");
    EXPECT_THAT(blocker(), HasSubstr("can count")) << "the element expires without a transaction";
    std::string many = "80";
    for (int port = 1000; port < 6000; ++port)
        many += ", " + std::to_string(port);
    chain("input", "tcp dport @s counter", "set s { type inet_service; elements = { " + many + " }; }");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
}

TEST_F(Firewall, LeavesOutTheSourcePortsThatARuleNames) {
    auto path = path_of(Forward::fullnat);
    path.sources = {*IpAddress::parse("10.0.0.1")};
    chain("input", "tcp dport { 22, 9100 } counter accept");
    EXPECT_EQ(judge(ruleset, {}, path), (Judgement{.source_ports = ~std::uint64_t{0x101}}));
    chain("input", "ip daddr 10.0.0.1 tcp sport 8080 accept; tcp dport 2222 counter");
    EXPECT_EQ(judge(ruleset, {}, path), Judgement{});
    path.sources.push_back(*IpAddress::parse("10.0.0.5"));
    EXPECT_EQ(judge(ruleset, {}, path).source_ports, ~std::uint64_t{4});
    chain("input", "tcp dport 22 tcp flags syn counter");
    EXPECT_EQ(judge(ruleset, {}, path), (Judgement{.source_ports = ~std::uint64_t{1}}));
    chain("input", "tcp dport > 30000 counter");
    EXPECT_THAT(blocker(path), HasSubstr("can count"));
}

TEST_F(Firewall, NeedsNoNewReadingForAMemberOfAnOpenSet) {
    chain("input", "tcp dport 22 add @open { ip saddr }",
          "set open { type ipv4_addr; flags dynamic; }; set few { type ipv4_addr; }");
    Changes changes;
    EXPECT_EQ(changes.read(ruleset), Changes::Kind::rules);
    EXPECT_EQ(changes.read(ruleset), Changes::Kind::none);
    const auto after = [&](const std::string& command) {
        const auto before = ruleset;
        load("nft '" + command + "'");
        return changes.read(before);
    };
    EXPECT_EQ(after("add element inet t open { 10.1.1.1 }"), Changes::Kind::members);
    EXPECT_EQ(after("delete element inet t open { 10.1.1.1 }"), Changes::Kind::members);
    EXPECT_EQ(after("add element inet t open { 10.1.1.2 counter }"), Changes::Kind::rules);
    EXPECT_EQ(after("add element inet t few { 10.1.1.1 }"), Changes::Kind::rules);
    EXPECT_EQ(after("add rule inet t c counter; add element inet t open { 10.1.1.3 }"), Changes::Kind::rules);
}

TEST_F(Firewall, KnowsTheConntrackStateInEachHook) {
    chain("input", "ct state established accept; counter");
    EXPECT_THAT(blocker(), HasSubstr("can count")) << "without an entry, each packet is new";
    EXPECT_EQ(blocker(kNat, kTracked), "");
    EXPECT_THAT(blocker(path_of(Forward::dr), kTracked), HasSubstr("net.ipv4.vs.conntrack is 1"));
    chain("input", "ct state invalid counter");
    EXPECT_EQ(blocker(), "");
    EXPECT_THAT(blocker(kNat, kStrict), HasSubstr("can count"));
    chain("filter hook prerouting priority raw", "ct state invalid counter");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
    chain("input", "ct state invalid drop");
    EXPECT_THAT(blocker(path_of(Forward::nat, "192.0.2.10:80", "10.0.0.11:80", model::Protocol::sctp)),
                HasSubstr("drop some"));
    chain("output", "ct state new counter");
    EXPECT_EQ(blocker(), "");
    EXPECT_THAT(blocker(path_of(Forward::tun)), HasSubstr("can count"));
    chain("input", "ct state untracked counter");
    EXPECT_EQ(blocker(), "");
    chain("input", "ct state untracked counter", "chain raw { type filter hook prerouting priority raw; notrack; }");
    EXPECT_THAT(blocker(), HasSubstr("chain c,"));
}

TEST_F(Firewall, KnowsWhichChainsForNatSeeThePackets) {
    chain("nat hook postrouting priority srcnat", "counter masquerade");
    EXPECT_EQ(blocker(), "");
    chain("nat hook prerouting priority dstnat", "counter");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
    EXPECT_EQ(blocker(kNat, kTracked), "");
    chain("nat hook prerouting priority dstnat", "tcp dport 50000 counter redirect to 22");
    EXPECT_EQ(blocker(), "");
    chain("nat hook prerouting priority dstnat", "tcp dport 80 redirect to 22");
    EXPECT_THAT(blocker(), HasSubstr("can change"));
}

TEST_F(Firewall, KnowsTheWayOfEachMethod) {
    chain("forward", "ip saddr 10.0.0.11 tcp sport 8080 counter");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
    EXPECT_EQ(blocker(path_of(Forward::dr)), "");
    EXPECT_EQ(blocker(path_of(Forward::fullnat)), "");
    chain("postrouting", "ip daddr 192.0.2.10 tcp dport 80 counter");
    EXPECT_THAT(blocker(path_of(Forward::dr)), HasSubstr("can count"));
    EXPECT_EQ(blocker(path_of(Forward::tun)), "");
    chain("output", "meta l4proto 4 counter");
    EXPECT_THAT(blocker(path_of(Forward::tun)), HasSubstr("can count"));
    EXPECT_EQ(blocker(), "");
    for (const auto& [hook, rule] : {std::pair("input", "tcp sport 8080 tcp dport 40000 counter"),
                                     std::pair("output", "ip saddr 192.0.2.10 tcp sport 80 tcp dport 40000 counter")}) {
        chain(hook, rule);
        EXPECT_EQ(blocker(), "");
        EXPECT_THAT(blocker(path_of(Forward::fullnat)), HasSubstr("can count")) << rule;
    }
}

TEST_F(Firewall, LeavesOutClientsWhosePortARuleNames) {
    chain("forward", "tcp dport 22 counter");
    EXPECT_EQ(judge(ruleset, {}, kNat), (Judgement{.least_port = 1024}));
    chain("forward", "tcp dport 3306 counter");
    EXPECT_EQ(judge(ruleset, {}, kNat), (Judgement{.least_port = 32768}));
    chain("forward", "tcp dport 50000 counter");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
}

TEST_F(Firewall, ReadsTheMatchesOfIptables) {
    nft("");
    for (const auto* rule :
         {"-p tcp --dport 80 -m comment --comment web -j ACCEPT", "-p tcp -m multiport --dports 22,81:90 -j LOG",
          "-p tcp -m multiport ! --dports 70:90 -j LOG", "-p tcp --syn -m limit --limit 1/s -j ACCEPT",
          "-m conntrack --ctstate INVALID,ESTABLISHED,DNAT -j LOG", "-m state ! --state NEW -j LOG", "-p udp",
          "-m addrtype --src-type LOCAL -j REJECT"}) {
        iptables(rule);
        const std::string_view text = rule;
        const Judgement permit{.skips_counters = true,
                               .is_steady_only = text.contains("--syn") || text.contains("state ")};
        EXPECT_EQ(judge(ruleset, {}, kNat), permit) << rule;
    }
    for (const auto& [rule, words] : std::vector<std::pair<const char*, const char*>>{
             {"-p tcp --dport 80", "can count"},
             {"-p tcp -m multiport --dports 22,70:90 -j LOG", "can log"},
             {"-m conntrack --ctstate NEW -j LOG", "can log"},
             {"-m state --state NEW -m recent --set -j ACCEPT", "can limit"},
             {"-m limit --limit 1/s -j ACCEPT", "can limit"},
             {"-p tcp --tcp-flags PSH PSH -j DROP", "drop some"},
             {"-j MARK --set-mark 1", "can change"}}) {
        iptables(rule);
        EXPECT_THAT(blocker(), HasSubstr(words)) << rule;
    }
    nft("");
    load("iptables-nft -A INPUT -j ACCEPT");
    EXPECT_EQ(blocker(), "");
    nft("table ip filter { chain input { type filter hook input priority 0; counter accept; }; }");
    EXPECT_THAT(blocker(), HasSubstr("can count")) << "somebody has asked for this counter";
    nft("table ip filter { chain INPUT { type filter hook input priority 0; iif lo accept; counter accept; }; }");
    EXPECT_THAT(blocker(), HasSubstr("can count"));
    nft("");
    ruleset.legacy_nat = {Family::ipv4};
    EXPECT_THAT(blocker(), HasSubstr("iptables-legacy"));
}

TEST_F(Firewall, PermitsFirewalldAndUfw) {
    for (const std::string program :
         {"nft -f " LVSD_FIREWALLS "/firewalld.nft", "iptables-nft-restore " LVSD_FIREWALLS "/ufw.ipv4 && "
                                                     "ip6tables-nft-restore " LVSD_FIREWALLS "/ufw.ipv6"}) {
        nft("");
        load(program);
        const Judgement permit{.skips_counters = program.contains("ufw"), .is_steady_only = true};
        for (const auto& path : {kNat, kNat6, path_of(Forward::dr), path_of(Forward::tun)})
            EXPECT_EQ(judge(ruleset, {}, path), permit) << program;
        EXPECT_EQ(blocker(kNat, kTracked), "") << program;
        EXPECT_EQ(blocker(path_of(Forward::fullnat), kTracked), "") << program;
    }
    EXPECT_THAT(blocker(path_of(Forward::nat, "192.0.2.10:22")), HasSubstr("chain ufw-user-input")) << "ufw limit";
}

TEST(Attributes, AcceptAnyBytes) {
    const Bytes whole{8, 0, 1, 0, 0, 0, 1, 2, 9, 0, 2, 0, 'a'};
    for (std::size_t size = 0; size <= whole.size(); ++size) {
        const Attributes cut(View(whole).first(size));
        EXPECT_EQ(cut.has(1), size >= 8 && std::endian::native == std::endian::little);
        EXPECT_EQ(cut.text(2), "");
    }
}

// ---- packets that the firewall drops ------------------------------------------------------------------------

class Rules : public Firewall {
protected:
    bool drops(const std::string& rules, const Arrival& packet, const std::string& policy = "accept") {
        chain("filter hook input priority 0; policy " + policy, rules,
              "set directors { type ipv4_addr; elements = { 192.0.2.3 }; }\n"
              "chain other { meta l4proto { icmp, vrrp } accept; }\n"
              "chain ports { type nat hook prerouting priority -100; tcp dport 81 redirect to 8080; }");
        return dropping_chain(ruleset, packet).has_value();
    }
};

TEST_F(Rules, ThatDropAdverts) {
    const Arrival advert{.protocol = 112, .destination = IpAddress::parse("224.0.0.18"), .interface = "eth0"};
    for (const auto* rules :
         {"meta l4proto 112 drop", "ip protocol vrrp counter packets 7 bytes 280 drop", "meta l4proto != tcp reject",
          "iifname \"eth0\" ip daddr 224.0.0.0/4 drop", "log prefix \"drop it: \" drop", "drop",
          "iifname { \"eth0\", \"eth1\" } meta l4proto { 112, 50 } drop", "ip6 nexthdr vrrp accept; drop",
          "ct state vmap { established : accept, invalid : drop }; drop", "tcp dport vmap { 80 : accept }; drop"})
        EXPECT_TRUE(drops(rules, advert)) << rules;
    for (const auto* rules :
         {"", "ip protocol vrrp accept; drop", "jump other; drop", "iifname \"eth1\" drop", "ct state invalid drop",
          "ip saddr @directors accept; drop", "ip saddr 10.0.0.1 drop", "tcp dport 80 drop", "limit rate 1/second drop",
          "ip daddr 224.0.0.18 accept; drop", "iifname vmap { \"eth0\" : jump other }; drop",
          "meta l4proto { icmp, vrrp } accept; drop", "pkttype multicast accept; drop"})
        EXPECT_FALSE(drops(rules, advert)) << rules;
    EXPECT_TRUE(drops("", advert, "drop"));
    EXPECT_FALSE(drops("meta l4proto 112 accept", advert, "drop"));
}

TEST_F(Rules, ThatDropInvalidPacketsByAMap) {
    const Arrival invalid{.protocol = 6, .is_invalid = true};
    EXPECT_TRUE(drops("ct state vmap { invalid : drop, established : accept }", invalid));
    EXPECT_TRUE(drops("ct state vmap { established : accept, invalid : drop }", invalid));
    EXPECT_FALSE(drops("ct state vmap { invalid : accept, new : drop }; drop", invalid));
}

TEST_F(Rules, ThatDropClients) {
    const Arrival client{.protocol = 6, .port = 80, .destination = IpAddress::parse("192.0.2.10")};
    EXPECT_TRUE(drops("iif \"lo\" accept; tcp dport { 22, 443 } accept", client, "drop"));
    for (const auto* rules : {"tcp dport { 22, 80 } accept", "tcp dport 1-1024 accept", "iifname \"eth0\" accept",
                              "ip daddr 192.0.2.0/24 accept", "tcp dport http accept", "tcp dport != 22 accept"})
        EXPECT_FALSE(drops(rules, client, "drop")) << rules;
}

TEST_F(Rules, ThatDependOnFlagsMarksAndNat) {
    const Arrival client{.protocol = 6, .port = 80};
    EXPECT_TRUE(drops("tcp flags & (syn | ack) == syn drop", client));
    EXPECT_FALSE(drops("ct state new tcp flags & syn == 0 drop", client));
    EXPECT_FALSE(drops("meta mark 5 accept; drop", client));
    EXPECT_FALSE(drops("socket transparent 1 accept; drop", client));
    EXPECT_TRUE(drops("ct status dnat accept; reject", client));
    EXPECT_FALSE(drops("ct status dnat accept; reject", {.protocol = 6, .port = 81}));
}

}  // namespace
}  // namespace lvs::firewall
