// SPDX-License-Identifier: GPL-2.0-or-later
//
// The text of a keepalived.conf and its virtual routers. The expectations are those of keepalived 2.2.7 with
// --dump-conf.
#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

using namespace std::chrono_literals;
using test::complaints;
using test::config_of;
using test::import;
using test::instance;
using test::router;
using testing::HasSubstr;

constexpr const char* kAddress = "virtual_ipaddress { 192.0.2.1 }\n";

TEST(ImportText, CommentsQuotesAndBraces) {
    const auto config =
        config_of(import("vrrp_instance VI_1{ interface eth0 ! comment\n"
                         "  virtual_router_id 51 # comment\n"
                         "  authentication\n  {\n auth_type PASS\n auth_pass \"a!b#c\"\n }\n"
                         "  virtual_ipaddress{\n 192.0.2.1}\n"
                         "}\n"));
    const auto& one = config.routers.at(0);
    EXPECT_EQ(one.name, "VI_1");
    EXPECT_EQ(one.password, "a!b#c");
    EXPECT_EQ(to_string(one.addresses.at(0)), "192.0.2.1/32");
    EXPECT_EQ(router("authentication {\nauth_type PASS\nauth_pass a!b#c\n}\n").password, "a");
}

TEST(ImportText, AddressesMayStandBeforeTheInterface) {
    const auto config = config_of(import(
        "vrrp_instance VI {\nvirtual_router_id 51\nvirtual_ipaddress {\n192.0.2.1 dev eth0\n}\ninterface eth1\n}\n"));
    EXPECT_EQ(config.routers.at(0).interface, "eth1");
    EXPECT_EQ(config.routers.at(0).addresses.at(0).device, "eth0");
}

TEST(ImportText, ParametersHostsAndIncludes) {
    const test::Files files{
        {"/etc/keepalived/conf.d/*.conf", "$LAST=7\ninclude more\n"},
        {"/etc/keepalived/conf.d/more", "vrrp_instance B {\ninterface eth1\nvirtual_router_id 2\n}\n"}};
    const auto imported = import(
        "include conf.d/*.conf\n$NET=192.0.2.${LAST}\n$INSTANCE= \\\nvrrp_instance $NAME { \\\n"
        "interface eth0 \\\n@d1 priority 150 \\\n@^d1 priority 50 \\\n@d2 priority 60 \\\n virtual_router_id ${LAST} "
        "\\\n"
        "virtual_ipaddress { ${NET}/24 } \\\n}\n$NAME=A\n$INSTANCE\n",
        Format::keepalived, files);
    const auto config = config_of(imported);
    ASSERT_EQ(config.routers.size(), 2U) << imported.toml;
    EXPECT_EQ(config.routers[0].interface, "eth1");
    EXPECT_EQ(config.routers[1].name, "A");
    EXPECT_EQ(config.routers[1].priority.value(), 150);
    EXPECT_EQ(config.routers[1].vrid.value(), 7);
    EXPECT_EQ(to_string(config.routers[1].addresses.at(0)), "192.0.2.7/24");
}

TEST(ImportText, WhatNeverEndsIsCutOff) {
    EXPECT_THAT(complaints(import("$A=${A} ${A}\n${A}\n")), HasSubstr("too large or includes itself"));
    const test::Files files{{"/etc/keepalived/a", "include a\ninclude a\n"}};
    EXPECT_THAT(complaints(import("include a\n", Format::keepalived, files)), HasSubstr("includes itself"));
    EXPECT_THAT(complaints(import(std::string(100'000, '{'))), HasSubstr("too large"));
    EXPECT_THAT(complaints(import("include nowhere\n")), HasSubstr("nowhere cannot be read"));
}

TEST(ImportText, MisspeltWords) {
    const auto imported =
        import(instance(std::string(kAddress) + "preemt_delay 4\nvirtual_ipadress {\n192.0.2.2\n}\npriority 50"));
    EXPECT_THAT(imported.toml, HasSubstr("unknown word `preemt_delay`, did you mean `preempt_delay`?"));
    EXPECT_THAT(complaints(imported), HasSubstr("is left out, did you mean `virtual_ipaddress`?"));
    EXPECT_EQ(config_of(imported).routers.at(0).priority.value(), 50);
    EXPECT_EQ(config_of(imported).routers.at(0).addresses.size(), 1U);
}

// ---- virtual routers

TEST(ImportRouter, Defaults) {
    const auto one = router(kAddress);
    EXPECT_EQ(one.version, 2);
    EXPECT_EQ(one.priority.value(), 100);
    EXPECT_EQ(one.advert_interval, 1s);
    EXPECT_TRUE(one.preempt);
}

TEST(ImportRouter, TheStateMasterChangesOtherSettings) {
    EXPECT_EQ(router(std::string(kAddress) + "state MASTER").priority.value(), 255);
    const auto one = router(std::string(kAddress) + "state MASTER\npriority 150\nnopreempt\npreempt_delay 5");
    EXPECT_TRUE(one.preempt);
    EXPECT_EQ(one.preempt_delay, 0s);
    const auto other = router(std::string(kAddress) + "state BACKUP\npriority 150\nnopreempt");
    EXPECT_FALSE(other.preempt);
    EXPECT_EQ(router(std::string(kAddress) + "preempt_delay 2.5").preempt_delay, 2500ms);
}

TEST(ImportRouter, NopreemptDoesNotProtectALowPriority) {
    EXPECT_THAT(import(instance("priority 8\nnopreempt")).toml, HasSubstr("means \"cannot serve\""));
    EXPECT_THAT(import(instance("priority 9\nnopreempt")).toml, testing::Not(HasSubstr("cannot serve")));
}

TEST(ImportRouter, Passwords) {
    const auto password = [](const std::string& text) {
        return router("authentication {\nauth_type PASS\nauth_pass " + text + "\n}\n").password;
    };
    EXPECT_EQ(password("a-password-of-more-than-eight"), "a-passwo");
    EXPECT_EQ(password("\"with space\""), "with spa");
    EXPECT_EQ(password("schl\xc3\xbcssel"), "schl\xc3\xbcss");
    EXPECT_EQ(password("1234567\xc3\xbc"), "0x31323334353637c3");  // half a character
    EXPECT_EQ(password("\xe4\xf6"), "0xe4f6000000000000");
    EXPECT_EQ(router("authentication {\nauth_pass secret\n}\n").password, "");  // without auth_type
    EXPECT_EQ(router("version 3\nauthentication {\nauth_type PASS\nauth_pass secret\n}\n").password, "");
}

TEST(ImportRouter, Intervals) {
    EXPECT_EQ(router("advert_int 0.5").advert_interval, 1s);
    EXPECT_EQ(router("advert_int 2.5").advert_interval, 3s);
    EXPECT_EQ(router("advert_int 0.255\nversion 3").advert_interval, 260ms);
}

TEST(ImportRouter, Ipv6SpeaksVersion3) {
    const auto one =
        router("virtual_ipaddress {\nfe80::5\n2001:db8::1/64\n}\nvirtual_ipaddress_excluded {\n2001:db8::2\n}");
    EXPECT_EQ(one.version, 3);
    EXPECT_EQ(one.addresses.size(), 2U);
    EXPECT_EQ(one.excluded.size(), 1U);
}

// An excluded address of the other family has a router of its own, which follows the first.
TEST(ImportRouter, ExcludedAddressesOfTheOtherFamily) {
    const auto config = config_of(
        import(instance("virtual_ipaddress {\n192.0.2.1\n}\nvirtual_ipaddress_excluded {\n2001:db8::2/64\n}")));
    ASSERT_EQ(config.routers.size(), 2U);
    EXPECT_EQ(config.routers[1].version, 3);
    ASSERT_EQ(config.routers[1].track.size(), 1U);
    EXPECT_EQ(config.trackers.at(0).kind, model::TrackerKind::router);
    EXPECT_EQ(config.trackers.at(0).target, "VI");
}

TEST(ImportRouter, TheInterfaceOfAnAddressHasNoWeight) {
    const auto weight = [](const std::string& address) {
        return router("track_interface {\neth1 weight 30\n}\nvirtual_ipaddress {\n" + address + "\n}")
            .track.at(0)
            .weight;
    };
    EXPECT_EQ(weight("10.0.0.1 dev eth1"), 0);
    EXPECT_EQ(weight("10.0.0.1 dev eth1 no_track"), 30);
    EXPECT_EQ(weight("10.0.0.1 dev eth2"), 30);
}

TEST(ImportRouter, PeersBehindRouters) {
    const auto one = router("unicast_src_ip 10.0.0.1\nunicast_peer {\n10.0.0.2\n10.9.0.3\n10.9.0.4 min_ttl 250\n}");
    ASSERT_EQ(one.peers.size(), 3U);
    EXPECT_EQ(one.peers[0].min_ttl, 255);
    EXPECT_EQ(one.peers[1].min_ttl, 1);
    EXPECT_EQ(one.peers[2].min_ttl, 250);
    EXPECT_EQ(to_string(*one.source4), "10.0.0.1");
}

TEST(ImportRouter, RoutesAndRules) {
    const auto one =
        router(std::string(kAddress) +
               "virtual_routes {\ndefault via 192.0.2.254\nsrc 192.0.2.1 to 198.51.100.0/24 via 192.0.2.2 dev eth1 "
               "metric 5\nblackhole 203.0.113.0/24\n}\nvirtual_rules {\nfrom 192.0.2.0/24 table 100\n}");
    ASSERT_EQ(one.routes.size(), 3U);
    EXPECT_EQ(one.routes[0].to.length, 0);
    EXPECT_EQ(to_string(*one.routes[1].source), "192.0.2.1");
    EXPECT_EQ(one.routes[1].metric, 5U);
    EXPECT_EQ(one.routes[2].type, model::RouteType::blackhole);
    ASSERT_EQ(one.rules.size(), 1U);
    EXPECT_EQ(one.rules[0].table, 100U);
}

// ---- trackers

model::Config tracked(const std::string& script, const std::string& use = "x") {
    return config_of(import("vrrp_script x {\n" + script + "\n}\n" + instance("track_script {\n" + use + "\n}")));
}

TEST(ImportTracker, ScriptsThatLookForAProcess) {
    for (const auto* script :
         {"script \"killall -0 haproxy\"", "script \"/usr/bin/killall -s 0 haproxy\"", "script \"pidof haproxy\"",
          "script \"/usr/bin/pgrep -x haproxy\"", "script '/bin/pidof -s haproxy'"}) {
        const auto config = tracked(std::string(script) + "\ninterval 2\nfall 3\nweight -20");
        ASSERT_EQ(config.trackers.size(), 1U) << script;
        EXPECT_EQ(config.trackers[0].kind, model::TrackerKind::process) << script;
        EXPECT_EQ(config.trackers[0].target, "haproxy");
        EXPECT_EQ(config.trackers[0].down_delay, 4s);
        EXPECT_EQ(config.routers.at(0).track.at(0).weight, -20);
    }
    for (const auto* script :
         {"\"killall haproxy\"", "\"pgrep -f haproxy\"", "\"pidof a b\"", "\"pgrep ^a|b\"", "/bin/true"})
        EXPECT_EQ(tracked(std::string("script ") + script).trackers.at(0).kind, model::TrackerKind::script) << script;
}

TEST(ImportTracker, OtherScripts) {
    const auto config =
        tracked("script \"curl -s 'a b'\"\ninterval 3\ntimeout 10\nfall 2\nrise 4\nuser nobody", "x weight 10 reverse");
    const auto& tracker = config.trackers.at(0);
    EXPECT_EQ(tracker.script, (std::vector<std::string>{"/usr/bin/env", "curl", "-s", "a b"}));
    EXPECT_EQ(tracker.timeout, 10s);
    EXPECT_EQ(tracker.interval, 3s);
    EXPECT_EQ(tracker.fall, 2U);
    EXPECT_EQ(tracker.rise, 4U);
    EXPECT_EQ(tracker.user, "nobody");
    EXPECT_TRUE(tracker.invert);
    EXPECT_EQ(config.routers.at(0).track.at(0).weight, -10);
    EXPECT_EQ(tracked("script /bin/x").trackers.at(0).user, "root");
}

// The file says 1: weight 5 raises the priority, weight -5 lowers it, and without weight the router is in fault.
TEST(ImportTracker, Files) {
    const auto file = [](const std::string& use) {
        return config_of(import("vrrp_track_file f {\nfile /run/f\n}\n" + instance("track_file {\nf " + use + "\n}")));
    };
    for (const auto& [use, inverted, weight] : std::vector<std::tuple<std::string, bool, int>>{
             {"weight 5", false, 5}, {"weight -5", true, -5}, {"weight 0", true, 0}, {"weight 5 reverse", true, -5}}) {
        const auto config = file(use);
        EXPECT_EQ(config.trackers.at(0).invert, inverted) << use;
        EXPECT_EQ(config.routers.at(0).track.at(0).weight, weight) << use;
    }
}

// keepalived ignores such scripts, and the weights of interfaces.
TEST(ImportTracker, WeightsInASyncGroup) {
    const auto config =
        config_of(import("vrrp_script x {\nscript /bin/true\nweight 5\n}\nvrrp_script y {\nscript /bin/true\n}\n"
                         "vrrp_sync_group G {\ngroup {\nVI\nB\n}\n}\n" +
                         instance("track_script {\nx\ny\n}\ntrack_interface {\neth1 weight 9\n}") +
                         "vrrp_instance B {\ninterface eth1\nvirtual_router_id 9\n}\n"));
    const auto& track = config.routers.at(0).track;
    ASSERT_EQ(track.size(), 2U);
    EXPECT_EQ(track[0].weight, 0);
    EXPECT_EQ(track[1].weight, 0);
    EXPECT_EQ(config.sync_groups.at(0).routers, (std::vector<std::string>{"VI", "B"}));
}

// ---- notify programs

TEST(ImportNotify, EachStateHasItsProgram) {
    const auto config =
        config_of(import(instance("notify_master \"/etc/x.sh 'a b'\"\nnotify_backup /etc/y.sh nobody\nnotify_fault "
                                  "/etc/z.sh\nnotify /etc/all.sh")));
    EXPECT_EQ(config.notify.user, "root");
    EXPECT_EQ(config.notify.events, std::vector<std::string>{"vrrp-state"});
    const auto& notify = config.routers.at(0).notify;
    ASSERT_EQ(notify.size(), 3U);
    EXPECT_EQ(notify[2],
              "case $LVSD_TRANSITION in "
              "MASTER) /etc/x.sh 'a b'; /etc/all.sh INSTANCE VI MASTER $LVSD_EFFECTIVE_PRIORITY;; "
              "BACKUP) runuser -u nobody -- /etc/y.sh; /etc/all.sh INSTANCE VI BACKUP $LVSD_EFFECTIVE_PRIORITY;; "
              "STOP) /etc/all.sh INSTANCE VI STOP $LVSD_EFFECTIVE_PRIORITY;; "
              "FAULT) /etc/z.sh; /etc/all.sh INSTANCE VI FAULT $LVSD_EFFECTIVE_PRIORITY;; esac");
}

TEST(ImportGlobals, WhatHasNoCounterpart) {
    const auto imported =
        import("global_defs {\nlvs_sync_daemon eth0 VI\nvrrp_strict\nrouter_id x\nenable_snmp_vrrp\n}\n");
    EXPECT_EQ(complaints(imported),
              "keepalived.conf:2: lvs_sync_daemon: lvsd starts the synchronisation daemons itself; [sync] has their "
              "interface and id\n"
              "keepalived.conf:5: enable_snmp_vrrp: install lvsd-snmp, which serves KEEPALIVED-MIB and its traps; see "
              "snmp.md\n");
    EXPECT_THAT(imported.toml, HasSubstr("# router_id: "));
    EXPECT_TRUE(imported.needs_review());
    EXPECT_FALSE(import(instance(kAddress)).needs_review());
}

// ---- no word vanishes

TEST(ImportAccount, DifferencesNeedALook) {
    for (const auto& [settings, expected] : std::vector<std::pair<std::string, std::string>>{
             {"priority 50 60", "`60` of `priority 50 60` is left out"},
             {"priority 50 {\nx\n}", "`x` is left out"},
             {"priority ${_ENV PRIO}", "from its environment"},
             {"virtual_ipaddress 192.0.2.2", "has no { }"},
             {"virtual_ipaddress {\n192.0.2.2 192.0.2.3\n}", "`192.0.2.3` of"},
             {"virtual_ipaddress {\n192.0.2.2/24 noprefixroute scope link\n}", "`noprefixroute scope link` of"},
             {"virtual_routes {\n203.0.113.0/24 via 192.0.2.253 advmss 1400\n}", "`advmss 1400` of"},
             {"virtual_routes {\nlocal 198.51.100.0/24 dev lo table 5\n}", "does not accept `local`"},
             {"virtual_routes {\n2001:db8::/64 dev eth0\n}", "needs a virtual"},
             {"virtual_rules {\nfrom 192.0.2.0/24 table 5 priority 40000\n}", "the limit of lvsd is 32765"},
             {"unicast_peer {\n192.0.2.2 max_ttl 9\n}", "`max_ttl 9` of"},
             {"use_vmac vip0 02:00:00:00:00:01", "`02:00:00:00:00:01` of"},
             {"advert_int 60", "the limit of lvsd is 40s"},
             {"notify_master /bin/x nobody adm", "`adm` of"},
             {"notify_master \"/bin/x", "a quote that does not end"},
             {"strict_mode", "keepalived drops packets for the virtual addresses"},
             {"dont_track_primary", "always needs its interface"},
             {"auth_hmac {\nmode enforce\n}", "mode receive-only"}})
        EXPECT_THAT(complaints(import(instance(kAddress + settings))), HasSubstr(expected)) << settings;
}

TEST(ImportAccount, ALostProtectionMakesTheFileInvalid) {
    const auto with = [](const std::string& settings) { return instance(kAddress + settings); };
    for (const auto& text :
         {with("no_accept"), with("strict_mode"), with("authentication {\nauth_type AH\nauth_pass x\n}"),
          with("auth_hmac {\nmode enforce\n}"), with("authentication {\nauth_type PASS\nauth_pass ${_ENV WORD}\n}"),
          with("vrf red"), with("unicast_peer {\n192.0.2.2 max_ttl 9\n}"),
          with("virtual_rules {\nnot from 10.0.0.0/8 prohibit\n}"), with("include /missing.conf"),
          "net_namespace x\n" + with(""), "static_routes {\nblackhole 10.0.0.0/8\n}\n" + with(""),
          "global_defs {\nstartup_script /bin/firewall\n}\n" + with("")}) {
        const auto imported = import(text);
        EXPECT_FALSE(imported.is_valid) << text;
        EXPECT_THAT(complaints(imported), HasSubstr(": UNSAFE: ")) << text;
    }
    for (const auto* settings :
         {"dont_track_primary", "auth_hmac {\nmode permissive\n}", "virtual_routes {\nblackhole 10.0.0.0/8\n}"})
        EXPECT_TRUE(import(with(settings)).is_valid) << settings;
    EXPECT_FALSE(
        import("virtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n\tchecktype=off\n", Format::ldirectord).is_valid);
}

TEST(ImportAccount, RemarksHaveNoPassword) {
    const auto imported = import(instance("authentication {\nauth_type PASS\nauth_pass one hidden\n}"));
    EXPECT_TRUE(imported.needs_review());
    EXPECT_THAT(imported.toml, testing::Not(HasSubstr("hidden")));
}

TEST(ImportAccount, ManyNotesDoNotHideALook) {
    std::string text;
    for (int i = 0; i < 2100; ++i)
        text += "vrrp_script s" + std::to_string(i) + " {\n}\n";
    EXPECT_TRUE(import(text + "net_namespace x\n" + instance("priority 1 2")).needs_review());
    EXPECT_FALSE(import(text + instance(kAddress + std::string("no_accept"))).is_valid);
    EXPECT_THAT(complaints(import(text)), HasSubstr("too many remarks"));
}

TEST(ImportRouter, ARouteMakesItsInterfaceATracker) {
    EXPECT_EQ(router(std::string(kAddress) + "virtual_routes {\n10.0.0.0/8 dev eth1\n}").track.at(0).tracker, "eth1");
    EXPECT_TRUE(router(std::string(kAddress) + "virtual_routes {\n10.0.0.0/8 dev eth1 no_track\n}").track.empty());
    EXPECT_TRUE(router("virtual_ipaddress {\n192.0.2.1 dev eth1\n}").track.empty());
}

TEST(ImportTracker, ShellSyntaxNeedsALook) {
    const auto of = [](const std::string& script) {
        return complaints(import("vrrp_script x {\nscript \"" + script + "\"\n}\n" + instance("track_script {\nx\n}")));
    };
    for (const auto* script : {"ping -c 1 host 1>&2", "/bin/x 2>/dev/null", "/bin/x; /bin/y", "/bin/x && /bin/y"})
        EXPECT_THAT(of(script), HasSubstr("starts no shell")) << script;
    EXPECT_EQ(of("/bin/sh -c '/bin/x >/dev/null;'"), "");
    EXPECT_THAT(of("pgrep mysql"), HasSubstr("also finds longer names"));
}

// lvsd adds up the weights of all members.
TEST(ImportTracker, AWeightThatAllMembersHaveCountsOnce) {
    const auto group = [](const std::string& second) {
        return import(
            "vrrp_script x {\nscript /bin/true\nweight -5\n}\n"
            "vrrp_sync_group G {\ngroup {\nVI\nB\n}\nsync_group_tracking_weight\n}\n" +
            instance("track_script {\nx\n}") + "vrrp_instance B {\ninterface eth1\nvirtual_router_id 9\n" + second +
            "}\n");
    };
    const auto both = group("track_script {\nx\n}\n");
    EXPECT_EQ(complaints(both), "");
    EXPECT_EQ(config_of(both).routers.at(0).track.at(0).weight, -5);
    EXPECT_TRUE(config_of(both).routers.at(1).track.empty());
    EXPECT_THAT(complaints(group("")), HasSubstr("counts for all routers of the sync group"));
}

}  // namespace
}  // namespace lvs::import_from
