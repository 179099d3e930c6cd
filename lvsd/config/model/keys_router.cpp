// SPDX-License-Identifier: GPL-2.0-or-later
//
// The keys of virtual routers, sync groups, trackers and several directors; keys.hpp says how a row is made.
#include "lvsd/config/model/keys.hpp"

namespace lvs::model {
namespace {

constexpr std::int64_t kMaxTable = 0xffffffff;

bool preempts(const VirtualRouter& router) {
    return router.preempt;
}
bool has_claim(const VirtualRouter& router) {
    return !router.claim.empty();
}
bool is_version_3(const VirtualRouter& router) {
    return router.version == 3;
}
bool is_script(const Tracker& tracker) {
    return tracker.kind == TrackerKind::script;
}
bool is_route(const Tracker& tracker) {
    return tracker.kind == TrackerKind::route;
}
bool is_polled(const Tracker& tracker) {
    return is_script(tracker) || is_route(tracker) || tracker.kind == TrackerKind::process;
}

constexpr std::array kRouter{
    with_impact(Impact::two_masters, local(member<&VirtualRouter::interface>(
                                         {.key = "interface",
                                          .shown_to = Audience::everybody,
                                          .required = true,
                                          .min = 1,
                                          .max = 15,
                                          .doc = "The network interface that sends adverts and gets the virtual "
                                                 "addresses. It can appear after lvsd has started.",
                                          .example = R"("eth0")",
                                          .chars = kInterfaceChars}))),
    with_impact(
        Impact::two_masters,
        member<&VirtualRouter::vrid>({.key = "vrid",
                                      .required = true,
                                      .min = 1,
                                      .max = 255,
                                      .doc = "The virtual router ID (VRID). All directors of this virtual router use "
                                             "the same number. No other virtual router on the same network can use it.",
                                      .example = "51"})),
    with_impact(
        Impact::two_masters,
        member<&VirtualRouter::version>(
            {.key = "version",
             .min = 2,
             .max = 3,
             .doc = "The version of VRRP. Version 2 supports only IPv4 and whole seconds. Use it for old peers.",
             .example = "3"})),
    local(member<&VirtualRouter::priority>(
        {.key = "priority",
         .min = 1,
         .max = 255,
         .doc = "The running director with the highest priority becomes master. 255 means that this router owns the "
                "addresses: it always preempts, and its priority never changes.",
         .example = "150"})),
    plain_key({.key = "preferred",
               .shown_to = Audience::everybody,
               .type = ValueType::string,
               .min = 1,
               .max = kMaxName,
               .doc = "The name of the director that should be master: see [director.NAME]. Its priority is `priority` "
                      "plus 50, but at most 254. The others have `priority`.",
               .example = R"("lb-a")",
               .chars = kNameChars}),
    member<&VirtualRouter::advert_interval>({.key = "advert_interval",
                                             .min = 10 * kMs,
                                             .max = 40'950 * kMs,
                                             .doc = "How often the master sends an advert. A backup takes over after a "
                                                    "little more than three intervals without an advert.",
                                             .example = R"("100ms")",
                                             .step = 10 * kMs}),
    member<&VirtualRouter::preempt>({.key = "preempt",
                                     .doc = "Whether this director takes over from a master with a lower priority. "
                                            "Even with `false`, and without `preempt_delay`, it takes over from a "
                                            "master that cannot serve. Such a master has a "
                                            "priority of 8 or less, so give no director such a priority.",
                                     .example = "false"}),
    only_where<VirtualRouter, preempts>(member<&VirtualRouter::preempt_delay>(
        {.key = "preempt_delay",
         .min = 0,
         .max = kHour,
         .doc = "How long this director waits before it takes over from a master with a lower priority.",
         .example = R"("30s")"})),
    with_impact(Impact::none,
                member<&VirtualRouter::startup_delay>({.key = "startup_delay",
                                                       .min = 0,
                                                       .max = kHour,
                                                       .doc = "How long the router waits after its interface came up. "
                                                              "Use it when a switch does not forward packets at first.",
                                                       .example = R"("10s")"})),
    member<&VirtualRouter::families>(
        {.key = "families",
         .doc = "IPv4 and IPv6 have separate elections. With `together` the router is master for both families or for "
                "none. With `independent` each family has its own master.",
         .example = R"("independent")"}),
    plain_key(
        {.key = "addresses",
         .type = ValueType::items,
         .required = true,
         .min = 0,
         .max = 255,
         .doc = "The virtual addresses of the router, each with its prefix length. The master has them. IPv4 and "
                "IPv6 can be mixed. With `[]` the router has only its programs: `claim` moves an address of a cloud, "
                "for example.",
         .example = R"(["192.0.2.10/24", "2001:db8::10/64"])",
         .items = "address"}),
    plain_key({.key = "excluded_addresses",
               .type = ValueType::items,
               .min = 0,
               .max = 16384,
               .doc = "More virtual addresses, which are not listed in the adverts. An advert has room for 255.",
               .example = R"(["192.0.2.11/24", "192.0.2.12/24 dev eth1 label eth1:web"])",
               .items = "address"}),
    plain_key({.key = "routes",
               .type = ValueType::items,
               .min = 0,
               .max = 1024,
               .doc = "Routes that exist while this director is master: strings in the form of ip-route(8), or tables.",
               .example = R"(["198.51.100.0/24 via 192.0.2.1", { to = "default", via = "192.0.2.1", table = 100 }])",
               .items = "route"}),
    plain_key(
        {.key = "rules",
         .type = ValueType::items,
         .min = 0,
         .max = 1024,
         .doc = "Routing rules that exist while this director is master: strings in the form of ip-rule(8), or tables.",
         .example = R"(["from 192.0.2.10 table 100 priority 1000"])",
         .items = "rule"}),
    plain_key({.key = "track",
               .type = ValueType::items,
               .min = 0,
               .max = 64,
               .doc = "Trackers this router depends on. While a tracker without a weight is down, the router is in the "
                      "FAULT state and cannot be master. A tracker with a weight changes the priority.",
               .example = "[]",
               .items = "track"}),
    with_impact(Impact::two_masters,
                local(plain_key({.key = "peers",
                                 .type = ValueType::items,
                                 .min = 0,
                                 .max = 64,
                                 .doc = "Send adverts to these directors by unicast, and accept adverts only from "
                                        "them. The list can have this director, too.",
                                 .example = R"(["10.0.0.3", { address = "10.9.0.3", min_ttl = 250 }])",
                                 .items = "peer",
                                 .otherwise = "multicast"}))),
    with_impact(
        Impact::two_masters,
        member<&VirtualRouter::password>(
            {.key = "password",
             .min = 1,
             .max = 18,
             .doc = "Only with version 2: the password in the adverts, at most 8 bytes, or all 8 bytes as \"0x\" and "
                    "16 hexadecimal digits. It is sent in clear text. It protects from mistakes, not from attacks.",
             .example = R"("secret")"})),
    with_impact(Impact::two_masters,
                only_where<VirtualRouter, is_version_3>(member<&VirtualRouter::checksum>(
                    {.key = "checksum",
                     .doc = "The checksum of IPv4 adverts of version 3. `message`: over the message alone (RFC 9568). "
                            "`pseudo-header`: with a pseudo-header, as keepalived and FRR expect. `automatic`: with a "
                            "pseudo-header at first, then like the last advert received. lvsd accepts both when it "
                            "receives adverts.",
                     .example = R"("pseudo-header")"}))),
    with_impact(Impact::none, member<&VirtualRouter::garp_repeat>(
                                  {.key = "garp_repeat",
                                   .min = 0,
                                   .max = 8,
                                   .doc = "A new master announces its addresses to the neighbours at once, and again "
                                          "after each of these times. They must be in ascending order.",
                                   .example = R"(["100ms", "1s"])"})),
    with_impact(Impact::none,
                member<&VirtualRouter::garp_refresh>(
                    {.key = "garp_refresh",
                     .min = 0,
                     .max = 24 * kHour,
                     .doc = "How often a master repeats these announcements. \"0s\" means never. This corrects "
                            "neighbours that learned the MAC address of another master while the network was split. "
                            "When a master receives adverts of another master, it does not wait for this time.",
                     .example = R"("10m")"})),
    member<&VirtualRouter::virtual_mac>(
        {.key = "virtual_mac",
         .doc = "Whether the virtual addresses have a virtual MAC address, 00:00:5e:00:01:VRID for IPv4 and "
                "00:00:5e:00:02:VRID for IPv6. It moves with them, so neighbours need not learn a new one after a "
                "failover. lvsd then puts the addresses on a macvlan device of its own (vrrp4.VRID.N). For IPv4 it "
                "sets arp_ignore=1 and arp_announce=2 on the interface meanwhile.",
         .example = "true"}),
    brief(member<&VirtualRouter::virtual_mac_dev>(
        {.key = "virtual_mac_dev",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 15,
         .doc = "With `virtual_mac`: the name of the macvlan device, for firewall rules. Only for a router with one "
                "address family.",
         .example = R"("vip0")",
         .chars = kInterfaceChars,
         .otherwise = "vrrp4.VRID.N or vrrp6.VRID.N"})),
    with_impact(Impact::none,
                member<&VirtualRouter::notify>(
                    {.key = "notify",
                     .min = 1,
                     .max = 64,
                     .doc = "The absolute path of a program, and its arguments. It runs for events of this virtual "
                            "router that are in `events` of [notify], one after the other, in order.",
                     .example = R"(["/usr/local/bin/router-changed"])"})),
    local(member<&VirtualRouter::claim>(
        {.key = "claim",
         .min = 1,
         .max = 64,
         .doc =
             "The absolute path of a program that makes a cloud's floating address point to this director, and its "
             "arguments. The master runs it when it takes over or restarts, and after any sign of another master. It "
             "repeats the program until it exits with status 0, and has the alert `claim` meanwhile. A second run must "
             "do no harm. It has `user` and `timeout` of [notify], and the variables LVSD_ROUTER, LVSD_INTERFACE, "
             "LVSD_ADDRESSES and LVSD_REASON. With both address families, the master of IPv4 runs it.",
         .example = R"(["/usr/local/bin/claim-address"])"})),
    with_impact(Impact::none, only_where<VirtualRouter, has_claim>(member<&VirtualRouter::claim_refresh>(
                                  {.key = "claim_refresh",
                                   .min = 0,
                                   .max = 24 * kHour,
                                   .doc = "The master runs `claim` again this long after a success, because a director "
                                          "can take the address and fail without a sign. 0: never.",
                                   .example = R"("5m")"}))),
    local(member<&VirtualRouter::source4>({.key = "source4",
                                           .doc = "The source address of IPv4 adverts.",
                                           .example = R"("192.0.2.2")",
                                           .otherwise = "the first IPv4 address of the interface"})),
    local(member<&VirtualRouter::source6>({.key = "source6",
                                           .doc = "The source address of IPv6 adverts.",
                                           .example = R"("fe80::2")",
                                           .otherwise = "the link-local address of the interface"})),
};

constexpr std::array kAddress{
    plain_key({.key = "address",
               .type = ValueType::prefix,
               .required = true,
               .doc = "The address with its prefix length.",
               .example = R"("192.0.2.10/24")"}),
    member<&VirtualAddress::device>(
        {.key = "dev",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 15,
         .doc = "The interface that gets the address. While it does not exist, is down or has no carrier, the router "
                "and its sync group have a priority below 10, so that another director takes over if it can. With "
                "priority 255, or 8 or less, the router is in the FAULT state instead.",
         .example = R"("eth1")",
         .chars = kInterfaceChars,
         .otherwise = "the interface of the router"}),
    member<&VirtualAddress::label>(
        {.key = "label",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 15,
         .doc = "Only with IPv4: a label for old tools. It must begin with the name of the interface.",
         .example = R"("eth1:web")",
         .chars = "A-Za-z0-9._@+:-"}),
    brief(member<&VirtualAddress::dad>(
        {.key = "dad",
         .doc = "Only with IPv6: duplicate address detection. The kernel does not use the address until this is done.",
         .example = "true"})),
    brief(member<&VirtualAddress::no_track>(
        {.key = "no_track", .doc = "The router does not give way while `dev` is down or missing.", .example = "true"})),
};

constexpr std::array kPeer{
    member<&Peer::address>({.key = "address",
                            .required = true,
                            .doc = "The source address of the director's adverts.",
                            .example = R"("10.0.0.3")"}),
    member<&Peer::min_ttl>(
        {.key = "min_ttl",
         .min = 1,
         .max = 255,
         .doc = "The lowest accepted TTL or hop limit of adverts. Use 255 minus the number of routers in between.",
         .example = "254"}),
};

constexpr std::array kRoute{
    plain_key({.key = "to",
               .shown_to = Audience::everybody,
               .type = ValueType::string,
               .required = true,
               .min = 1,
               .max = 64,
               .doc = "The destination: an address, a prefix, or \"default\".",
               .example = R"("198.51.100.0/24")"}),
    member<&Route::via>({.key = "via", .doc = "The next hop.", .example = R"("192.0.2.1")"}),
    member<&Route::device>({.key = "dev",
                            .shown_to = Audience::everybody,
                            .min = 1,
                            .max = 15,
                            .doc = "The interface. The router depends on it as on `dev` of an address.",
                            .example = R"("eth1")",
                            .chars = kInterfaceChars,
                            .otherwise = "the one that reaches `via`, or the interface of the router without `via`"}),
    member<&Route::source>({.key = "src",
                            .doc = "The preferred source address of packets that this machine sends.",
                            .example = R"("192.0.2.10")"}),
    member<&Route::table>({.key = "table",
                           .min = 1,
                           .max = kMaxTable,
                           .doc = "The routing table; 254 is the main one.",
                           .example = "100"}),
    member<&Route::metric>({.key = "metric",
                            .min = 0,
                            .max = kMaxTable,
                            .doc = "The kernel uses the route with the lowest metric. 0 means the kernel's default.",
                            .example = "50"}),
    member<&Route::type>(
        {.key = "type", .doc = "The type of the route. In a string it comes first.", .example = R"("blackhole")"}),
    brief(member<&Route::onlink>(
        {.key = "onlink",
         .doc = "Treat `via` as directly reachable, even if no address of the interface matches.",
         .example = "true"})),
    brief(member<&Route::mtu>({.key = "mtu",
                               .min = 0,
                               .max = 65520,
                               .doc = "The largest packet on this route, in bytes. 0 means the MTU of the interface.",
                               .example = "1400"})),
    brief(member<&Route::no_track>(
        {.key = "no_track", .doc = "The router does not give way while `dev` is down or missing.", .example = "true"})),
};

constexpr std::array kRule{
    member<&Rule::from>({.key = "from", .doc = "Packets from this address or prefix.", .example = R"("192.0.2.10")"}),
    member<&Rule::to>({.key = "to", .doc = "Packets to this address or prefix.", .example = R"("198.51.100.0/24")"}),
    member<&Rule::input>({.key = "iif",
                          .shown_to = Audience::everybody,
                          .min = 1,
                          .max = 15,
                          .doc = "Packets that came in on this interface.",
                          .example = R"("eth1")",
                          .chars = kInterfaceChars}),
    member<&Rule::output>({.key = "oif",
                           .shown_to = Audience::everybody,
                           .min = 1,
                           .max = 15,
                           .doc = "Packets of sockets bound to this interface.",
                           .example = R"("eth1")",
                           .chars = kInterfaceChars}),
    member<&Rule::mark>(
        {.key = "fwmark", .min = 0, .max = 0xffffffff, .doc = "Packets with this firewall mark.", .example = "7"}),
    member<&Rule::table>({.key = "table",
                          .min = 1,
                          .max = kMaxTable,
                          .doc = "The routing table for these packets; 254 is the main one.",
                          .example = "100"}),
    member<&Rule::priority>(
        {.key = "priority",
         .required = true,
         .min = 1,
         .max = 32765,
         .doc = "The priority of the rule. The kernel tries rules from the lowest number to the highest.",
         .example = "1000"}),
    member<&Rule::action>(
        {.key = "action", .doc = "The action for the packets that match.", .example = R"("prohibit")"}),
    plain_key({.key = "family",
               .type = ValueType::choice,
               .choices = kIpFamilies,
               .doc = "The address family. Only for rules without `from` and `to`.",
               .example = R"("ipv6")",
               .otherwise = "\"ipv4\""}),
};

constexpr std::array kTrack{
    member<&Track::tracker>({.key = "tracker",
                             .shown_to = Audience::everybody,
                             .required = true,
                             .min = 1,
                             .max = kMaxName,
                             .doc = "The name of a [tracker.NAME].",
                             .example = R"("uplink")",
                             .chars = kNameChars}),
    member<&Track::weight>(
        {.key = "weight",
         .min = -253,
         .max = 253,
         .doc = "A negative weight lowers the priority while the tracker is down. A positive weight raises it while "
                "the tracker is up. 0: the router is in the FAULT state while the tracker is down.",
         .example = "-20"}),
};

constexpr std::array kTracker{
    plain_key({.key = "interface",
               .shown_to = Audience::everybody,
               .type = ValueType::string,
               .min = 1,
               .max = 15,
               .doc = "Up while this interface is up and has carrier.",
               .example = R"("eth1")",
               .chars = kInterfaceChars}),
    member<&Tracker::address>({.key = "address",
                               .doc = "Only with `interface`: the interface must also have this address.",
                               .example = R"("10.0.0.2")"}),
    plain_key({.key = "file",
               .shown_to = Audience::everybody,
               .type = ValueType::string,
               .min = 2,
               .max = 4095,
               .doc = "Up while this file exists and does not say down, drain or maint, as a check of the kind "
                      "`file` reads it. An absolute path. "
                      "While a program has the file open for writing and has not written its first word, the tracker "
                      "keeps its state.",
               .example = R"("/run/lvsd/ready")"}),
    plain_key({.key = "process",
               .shown_to = Audience::everybody,
               .type = ValueType::string,
               .min = 1,
               .max = 255,
               .doc = "Up while a process with this name runs. With a slash: while a process runs this program file. "
                      "The kernel does not show lvsd the program file of most processes; their name and command line "
                      "then decide.",
               .example = R"("haproxy")"}),
    plain_key({.key = "script",
               .type = ValueType::strings,
               .min = 1,
               .max = 64,
               .doc = "Up while this program exits with status 0: its absolute path and its arguments. It runs without "
                      "a shell.",
               .example = R"(["/usr/local/bin/ready", "--quick"])"}),
    brief(inherited("`checker_user` of [global]",
                    member<&Tracker::user>({.key = "user",
                                            .shown_to = Audience::everybody,
                                            .min = 1,
                                            .max = 32,
                                            .doc = "For `script`: the user the program runs as.",
                                            .example = R"("root")",
                                            .chars = kNameChars}))),
    plain_key({.key = "service",
               .shown_to = Audience::everybody,
               .type = ValueType::string,
               .min = 1,
               .max = kMaxName,
               .doc = "Up while this virtual service has its quorum.",
               .example = R"("web")",
               .chars = kNameChars}),
    plain_key({.key = "router",
               .shown_to = Audience::everybody,
               .type = ValueType::string,
               .min = 1,
               .max = kMaxName,
               .doc = "Up while this virtual router is master on this director.",
               .example = R"("other")",
               .chars = kNameChars}),
    plain_key({.key = "check",
               .shown_to = Audience::everybody,
               .type = ValueType::check,
               .doc = "Up while this health check passes. It can be of any kind, and has its own `address`, `port`, "
                      "`interval`, `rise` and `fall`.",
               .example = R"({ kind = "tcp", address = "192.0.2.1", port = 179 })"}),
    plain_key(
        {.key = "route",
         .shown_to = Audience::everybody,
         .type = ValueType::string,
         .min = 1,
         .max = 49,
         .doc = "Up while the kernel has a route to exactly this prefix, with a next hop that has carrier. \"default\" "
                "is \"0.0.0.0/0\". Routes of the types blackhole, unreachable and prohibit do not count.",
         .example = R"("198.51.100.0/24")"}),
    only_where<Tracker, is_route>(
        member<&Tracker::table>({.key = "table",
                                 .min = 1,
                                 .max = kMaxTable,
                                 .doc = "For `route`: the routing table; 254 is the main one. lvsd reads the whole "
                                        "table at every `interval`, so prefer a small one.",
                                 .example = "113"})),
    only_where<Tracker, is_polled>(
        member<&Tracker::interval>({.key = "interval",
                                    .min = 10 * kMs,
                                    .max = kHour,
                                    .doc = "For `script` and `route`: the time from the start of one run to the start "
                                           "of the next. For `process`: how often "
                                           "lvsd looks for a missing process. It notices the end of a process at once.",
                                    .example = R"("500ms")"})),
    only_where<Tracker, is_script>(
        member<&Tracker::timeout>({.key = "timeout",
                                   .min = kMs,
                                   .max = kHour,
                                   .doc = "For `script`: a run that takes longer has failed. If a run takes longer "
                                          "than `interval`, the next one starts at the next multiple of it.",
                                   .example = R"("200ms")"})),
    only_where<Tracker, is_script>(
        member<&Tracker::rise>({.key = "rise",
                                .min = 1,
                                .max = 1000,
                                .doc = "For `script`: the tracker comes up after this many successes in a row.",
                                .example = "3"})),
    only_where<Tracker, is_script>(
        member<&Tracker::fall>({.key = "fall",
                                .min = 1,
                                .max = 1000,
                                .doc = "For `script`: the tracker goes down after this many failures in a row.",
                                .example = "3"})),
    member<&Tracker::up_delay>({.key = "up_delay",
                                .min = 0,
                                .max = kHour,
                                .doc = "A tracker that is down comes up after its condition was true for this time.",
                                .example = R"("10s")"}),
    member<&Tracker::down_delay>({.key = "down_delay",
                                  .min = 0,
                                  .max = kHour,
                                  .doc = "A tracker that is up goes down after its condition was false for this time.",
                                  .example = R"("100ms")"}),
    member<&Tracker::invert>(
        {.key = "invert", .doc = "Swap up and down. Useful for a file that requests maintenance.", .example = "true"}),
};

constexpr std::array kSyncGroup{
    member<&SyncGroup::routers>({.key = "routers",
                                 .shown_to = Audience::everybody,
                                 .required = true,
                                 .min = 1,
                                 .max = 1024,
                                 .doc = "Names of virtual routers. Either all of them are master or none is.",
                                 .example = R"(["inside", "outside"])"}),
};

constexpr std::array kCluster{
    member<&Cluster::channel>(
        {.key = "channel",
         .doc = "Whether the directors exchange their state on the cluster link. `lvsctl status` then says whether the "
                "other director is ready to take over and has the same configuration. VRRP does not need the link.",
         .example = "false"}),
    with_impact(Impact::none,
                member<&Cluster::name>(
                    {.key = "name",
                     .shown_to = Audience::everybody,
                     .min = 1,
                     .max = kMaxName,
                     .doc = "The name of this director, for [director.NAME], `preferred` and the status of the others.",
                     .example = R"("lb-a")",
                     .chars = kNameChars,
                     .otherwise = "that of `lvsd --name`, or else the host name"})),
    local(member<&Cluster::peers>(
        {.key = "peers",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 16,
         .doc = "Addresses of the directors; lvsd ignores its own. Needed only where multicast does "
                "not reach them: lvsd finds directors on the networks of its virtual routers by "
                "itself.",
         .example = R"(["10.0.0.3"])"})),
    member<&Cluster::port>(
        {.key = "port",
         .min = 1,
         .max = 65535,
         .doc = "The UDP port of the cluster link and the TCP port of the replication link, the same on all directors.",
         .example = "8850"}),
    local(member<&Cluster::key_file>(
        {.key = "key_file",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 4096,
         .doc = "The absolute path of a file with a secret of at least 16 characters, the same on all directors: "
                "messages without it are refused. It equals root on all directors. Make it with `openssl rand -hex "
                "32`. Without a key, lvsd accepts messages only from the networks of its virtual routers, as VRRP "
                "does. A reload reads the file again.",
         .example = R"("/etc/lvsd/cluster.key")",
         .otherwise = "the key of `lvsctl cluster init`, if there is one"})),
};

constexpr std::array kSync{
    member<&Sync::connections>(
        {.key = "connections",
         .doc =
             "Whether the directors synchronise their connections, so that these continue after a failover. lvsd "
             "then runs the synchronisation daemons of IPVS. They do not run without virtual routers (or `interface` "
             "together with [announce]), without a service with `active = \"always\"`, or while a server has another "
             "IP family than its service.",
         .example = "false"}),
    local(member<&Sync::interface>(
        {.key = "interface",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 15,
         .doc = "The network interface that leads to the other directors. The connections are not encrypted, and "
                "only lvsd's module authenticates them, so a network without clients is best. "
                "Directors with [announce] and without virtual routers need this key, also to find each other.",
         .example = R"("eth1")",
         .otherwise = "that of the virtual router with the lowest `vrid`"})),
    member<&Sync::id>(
        {.key = "id",
         .min = 1,
         .max = 255,
         .doc = "A number that is the same on the directors of a cluster, and differs between clusters on one "
                "network.",
         .example = "7",
         .otherwise = "the lowest `vrid`, or else a number made from `table` of [announce]"}),
};

constexpr std::array kAnnounce{
    member<&Announcing::table>(
        {.key = "table",
         .min = 1,
         .max = 0xffffffff,
         .doc = "The number of the routing table for the addresses of services with `announce`. Use a table of its "
                "own: 253, 254 and 255 are those of the kernel. lvsd never touches routes of others in it.",
         .example = "112"}),
    member<&Announcing::hold_down>(
        {.key = "hold_down",
         .min = 0,
         .max = 3600 * kSecond,
         .doc =
             "When the servers of an address fail, lvsd lowers its preference or withdraws it at once. lvsd undoes "
             "that when the servers have been healthy for this time, so that flapping servers cause no flapping route.",
         .example = R"("30s")"}),
    member<&Announcing::leave_timeout>(
        {.key = "leave_timeout",
         .min = 0,
         .max = 3600 * kSecond,
         .doc =
             "After `lvsctl leave`, routers prefer other directors. lvsd withdraws its addresses when the traffic has "
             "left, or after this time. When lvsd stops, it does the same, but waits at most 5 seconds.",
         .example = R"("2m")"}),
    member<&Announcing::sloppy_tcp>(
        {.key = "sloppy_tcp",
         .doc = "Whether this director takes over TCP connections that it has no entry for, and sends them to the "
                "server that `mh` chooses. lvsd sets net.ipv4.vs.sloppy_tcp while an announced TCP service has the "
                "scheduler `mh` and forwards by `dr` or `tun`. The setting holds for all services, and lets any TCP "
                "segment without RST make a connection entry. With `false`, lvsd leaves the sysctl alone.",
         .example = "false"}),
};

}  // namespace

const Members& router_members() {
    return members_of<VirtualRouter, kRouter, Impact::moves_addresses>();
}
const Members& address_members() {
    return members_of<VirtualAddress, kAddress>();
}
const Members& peer_members() {
    return members_of<Peer, kPeer>();
}
const Members& route_members() {
    return members_of<Route, kRoute>();
}
const Members& rule_members() {
    return members_of<Rule, kRule>();
}
const Members& track_members() {
    return members_of<Track, kTrack>();
}
const Members& tracker_members() {
    return members_of<Tracker, kTracker, Impact::moves_addresses>();
}
const Members& sync_group_members() {
    return members_of<SyncGroup, kSyncGroup, Impact::moves_addresses>();
}

const Members& cluster_members() {
    return members_of<Cluster, kCluster, Impact::breaks_failover>();
}

const Members& announce_members() {
    return members_of<Announcing, kAnnounce>();
}

const Members& sync_members() {
    return members_of<Sync, kSync, Impact::breaks_failover>();
}

}  // namespace lvs::model
