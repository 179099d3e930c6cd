// SPDX-License-Identifier: GPL-2.0-or-later
//
// The keys of virtual services, servers and checks; keys.hpp says how a row is made.
#include "lvsd/config/model/keys.hpp"

#include "lvsd/config/model/late_binding.hpp"
#include "lvsd/config/model/weight_zero.hpp"

namespace lvs::model {
namespace {

constexpr std::int64_t kMaxConnections = 0xffffffff;

constexpr std::array<std::string_view, 14> kSchedulers{"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "dh",
                                                       "sh", "sed", "nq", "fo",  "ovf",  "mh",    "twos"};
constexpr std::array<std::string_view, 7> kSchedulerFlags{"flag-1",      "flag-2",  "flag-3",     "sh-port",
                                                          "sh-fallback", "mh-port", "mh-fallback"};

constexpr std::array<std::string_view, 1> kEngines{"sip"};
constexpr std::array<std::string_view, 1> kHelpers{"ftp"};

// Keys of a service that are defaults of its servers, and keys of a server.
constexpr KeySpec kTunnel{
    .key = "tunnel", .doc = "The encapsulation of packets with `forward = \"tun\"`.", .example = R"("gue")"};
constexpr KeySpec kTunnelPort{.key = "tunnel_port",
                              .min = 1,
                              .max = 65535,
                              .doc = "The UDP port on which the servers receive \"gue\" packets.",
                              .example = "6080"};
constexpr KeySpec kTunnelChecksum{
    .key = "tunnel_checksum",
    .doc = "Checksums of \"gue\" and \"gre\" packets; `remote` is remote checksum offload.",
    .example = R"("checksum")"};
constexpr KeySpec kResolve{
    .key = "resolve",
    .doc =
        "When lvsd looks up the host name of a server. `start`: when it reads the configuration. `follow`: also when "
        "the TTL has passed, but every 2 to 30 seconds. An address that goes away drains. After an error "
        "the last addresses stay, and lvsd raises an alert. lvsd asks /etc/hosts and then DNS, but no other "
        "source, for addresses of the service's IP version.",
    .example = R"("start")"};
constexpr KeySpec kNameServers{
    .key = "name_servers",
    .min = 1,
    .max = 8,
    .doc =
        "For host names and `srv`: the name servers to ask, each an IP address with an optional port. If one does not "
        "answer, lvsd asks the next. It adds no search domain. /etc/hosts still comes first.",
    .example = R"(["127.0.0.1:8600"])",
    .otherwise = "those of /etc/resolv.conf"};
constexpr KeySpec kUpper{
    .key = "upper_threshold",
    .type = ValueType::integer,
    .min = 0,
    .max = kMaxConnections,
    .doc =
        "The maximum number of connections of a server. Above it the server gets no new ones. 0 means no limit. "
        "With `routes`, it counts requests under way, and further ones wait for `queue_timeout`. So do further "
        "connections with `forward = \"proxy\"`.",
    .example = "10000"};
constexpr KeySpec kLower{.key = "lower_threshold",
                         .type = ValueType::integer,
                         .min = 0,
                         .max = kMaxConnections,
                         .doc =
                             "A server that reached `upper_threshold` gets new connections again when it has fewer "
                             "than this. 0 means three quarters of `upper_threshold`.",
                         .example = "8000"};

bool has_address(const VirtualService& service) {
    return !service.fwmark;
}
bool has_persistence(const VirtualService& service) {
    return service.persistence.has_value();
}
bool lacks_our_module(const VirtualService& service) {
    return fallback_of(service.plane) == Fallback::stock_module;
}
// Bound connections, sessions, and the servers that leave a list drain.
bool drains_pools(const VirtualService& service) {
    for (const auto& pool : service.pools)
        for (const auto& server : pool.servers)
            if (!server.host.empty()) return true;
    const auto is_sticky = [](const HttpRoute& route) { return !sticky_cookie(route.action).empty(); };
    const auto is_persistent_pool = [](const Pool& pool) { return pool.group.persistence.has_value(); };
    return decides_once(service) || std::ranges::any_of(service.routes, is_sticky) || service.persistence ||
           std::ranges::any_of(service.pools, is_persistent_pool);
}

constexpr std::array kService{
    KeyRow(
        used_on(Planes::any), Audience::everybody, Impact::computed,
        plain_key(
            {.key = "address",
             .type = ValueType::endpoint,
             .doc =
                 "The virtual address and port that clients connect to. A service has `address`, "
                 "`addresses` or `fwmark`. Port 0 means every port and needs `persistence`. With `routes` "
                 "or `forward = \"proxy\"`, \":443\" or \"*:443\" means all addresses of both families; a service with "
                 "one address and the same port has priority.",
             .example = R"("192.0.2.10:80")"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "addresses",
                      .type = ValueType::strings,
                      .min = 1,
                      .max = 1024,
                      .doc = "Instead of `address`: a set of ports of both IP versions, with ranges. \"/tcp\" or "
                             "\"/udp\" behind an item overrides `protocol`. They share servers and state, and with "
                             "`persistence` a client has one server on all of them. If a server has no port, it "
                             "receives each connection on the port the client connected to. There may be 4096 "
                             "in total; in IPVS a range of ports counts once. See ports.md.",
                      .example = R"(["192.0.2.10-192.0.2.13:80", "192.0.2.20:8000-8003"])"})),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::computed,
           plain_key({.key = "fwmark",
                      .type = ValueType::integer,
                      .min = 1,
                      .max = 0xffffffff,
                      .doc = "Instead of `address`: the service gets every packet with this firewall mark.",
                      .example = "7"})),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           plain_key({.key = "family",
                      .type = ValueType::choice,
                      .choices = kIpFamilies,
                      .doc = "Only with `fwmark`: the address family of the marked packets.",
                      .example = R"("ipv6")",
                      .otherwise = "\"ipv4\""})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           only_where<VirtualService, has_address>(member<&VirtualService::default_protocol>(
               {.key = "protocol",
                .doc = "The transport protocol of `address`, and the default for `addresses`.",
                .example = R"("udp")"}))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           member<&VirtualService::scheduler>(
               {.key = "scheduler",
                .type = ValueType::choice,
                .choices = kSchedulers,
                .doc = "The scheduler, which chooses a server for each new connection. The names are those of "
                       "ipvsadm(8). `forward = \"proxy\"` has `rr`, `wrr`, `lc`, `wlc`, `sh`, `mh` and `fo`. So has a "
                       "service with `routes`; there it is the default of the routes, and is `wrr` unless it is given. "
                       "With `one_packet` the default is `wrr`, too. With `persistence`, the schedulers that compare "
                       "loads count sessions, except in the kernel's own IPVS module.",
                .example = R"("mh")"})),
    KeyRow(used_on(Planes::layer4), Audience::everybody, Impact::visible,
           member<&VirtualService::scheduler_flags>(
               {.key = "scheduler_flags",
                .min = 0,
                .max = 3,
                .choices = kSchedulerFlags,
                .doc = "Flags of the scheduler. For `sh` and `mh`, flag 1 is also called `sh-fallback` or "
                       "`mh-fallback`, and flag 2 `sh-port` or `mh-port`. With flag 3, the `mh` of lvsd's module gives "
                       "servers with weight 0 no slots; lvsd sets it for services with `announce` and `fallback`.",
                .example = R"(["mh-port"])"})),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           only_where<VirtualService, assigns_clients>(member<&VirtualService::fallback>(
               {.key = "fallback",
                .doc = "Only with the schedulers `sh`, `mh` and `dh`, which assign each client to a server: while that "
                       "server gets no new connections, the client goes to another one. `sh` and `mh` have a flag for "
                       "this. With `dh`, lvsd removes the server from the kernel's table, and its connections end. "
                       "With `false`, IPVS refuses the client.",
                .example = "false"}))),
    KeyRow(
        used_on(Planes::layer4).or_if(decides_once), Audience::everybody, Impact::visible,
        member<&VirtualService::forward>(
            {.key = "forward",
             .doc =
                 "How connections reach the servers. `fullnat` and `proxy` work with unchanged servers, which see an "
                 "address of the director: `fullnat` replaces both addresses in the kernel, and `proxy` is a TCP proxy "
                 "that needs no IPVS. With the other methods the servers see the client's address. With `nat` they "
                 "need the director as their gateway. With `dr`, direct routing, and `tun`, a tunnel, they need the "
                 "virtual address and must use the port of the service. With `routes`, it is for late binding.",
             .example = R"("fullnat")",
             .otherwise = "full NAT; for TCP, the proxy on a host whose kernel cannot do that"})),
    KeyRow(
        used_on(Planes::ipvs).or_if(decides_once), Audience::everybody, Impact::visible,
        brief(local(member<&VirtualService::source_addresses>(
            {.key = "source_addresses",
             .min = 1,
             .max = 16,
             .doc =
                 "Only with `forward = \"fullnat\"`: the addresses that the servers see instead of the client's. "
                 "Each allows about 64000 connections to one server. Connections survive a failover if these are "
                 "addresses of the service's virtual router. With `announce` and [sync] they are local routes on every "
                 "director instead, and lvsd announces them, too. With the kernel's IPVS module no connection "
                 "survives, and the default is always the director's own address.",
             .example = R"(["10.0.0.1", "10.0.0.5"])",
             .otherwise = "such an address on the network that leads to the server; else, for a server behind a "
                          "router, the address of the service; else the director's own address"})))),
    KeyRow(used_on(Planes::ipvs).or_if(lacks_our_module), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::proxy_protocol_in_kernel>(
               {.key = "proxy_protocol_in_kernel",
                .doc = "Only with `forward = \"fullnat\"` and `proxy_protocol`: lvsd's IPVS module writes the header "
                       "instead of lvsd-proxy, so connections can survive a failover. The servers must not use SYN "
                       "cookies (on Linux, set net.ipv4.tcp_syncookies = 0). While a server uses them, a client can "
                       "forge the header. With the kernel's module, lvsd-proxy still serves the service.",
                .example = "true"}))),
    KeyRow(used_on(Planes::layer4), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::select>(
               {.key = "select",
                .doc = "With `one`, only one server gets connections: the first healthy one, by `tier` and then in the "
                       "order of the file. The others are standby. The choice lasts while that server is healthy, has "
                       "a weight and is not taken out, also across reloads, restarts and failovers. When it changes, "
                       "lvsd closes the sessions on the former server at once.",
                .example = R"("one")"}))),
    KeyRow(used_on(Planes::layer4), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::failback>(
               {.key = "failback",
                .doc = "Only with `select = \"one\"`: an earlier server that is healthy again gets the connections "
                       "back. That closes the sessions on the present one.",
                .example = "true"}))),
    KeyRow(
        used_on(Planes::layer4).or_if(decides_once), Audience::everybody, Impact::visible,
        inherited(
            "`remove` with `select = \"one\"`, and where clients would otherwise stay with the failed server or be "
            "refused: with UDP or `fwmark` unless there is `one_packet`, with the scheduler `dh`, and with "
            "`persistence` if `expire_quiescent_template` is false; `weight0` everywhere else",
            member<&VirtualService::on_failure>(
                {.key = "on_failure",
                 .doc =
                     "How lvsd takes out a server whose checks fail. With `weight0` it keeps its connections and gets "
                     "no new ones. With `remove` lvsd removes it from the kernel's table, and closes its connections: "
                     "at once if it is gone or has lost its role, and otherwise when another server can take its "
                     "clients.",
                 .example = R"("remove")"}))),
    KeyRow(used_on(Planes::layer4), Audience::everybody, Impact::visible,
           member<&VirtualService::retry>({.key = "retry",
                                           .doc = "Only with lvsd's IPVS module or `forward = \"proxy\"`: if a server "
                                                  "refuses or ignores a SYN, it goes to another server.",
                                           .example = "false"})),
    KeyRow(
        used_on(Planes::ipvs | Planes::http), Audience::everybody, Impact::visible,
        member<&VirtualService::passive_check>(
            {.key = "passive_check",
             .doc =
                 "With `routes`, a server that fails or delays far more requests than its neighbours is ejected from "
                 "the route for a while. Without them it needs lvsd's IPVS module, which reports servers that fail "
                 "connections. lvsd then checks the server at once. With `true`, a server that refuses a connection or "
                 "cannot be reached gets no new connections until a check has passed, unless no other server is up. If "
                 "that would move persistent clients or UDP flows, one run of a check must fail first.",
             .example = "true"})),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::none,
           member<&VirtualService::check_paths>(
               {.key = "check_paths",
                .doc = "lvsd checks a server through the service if its clients open no connections, or if it is new "
                       "and uses \"dr\" or \"tun\". It takes the server out if that fails while another one passes. "
                       "Write `false` if a firewall stops these checks for only some of the servers.",
                .example = "false"})),
    KeyRow(
        used_on(Planes::layer4), Audience::everybody, Impact::visible,
        member<&VirtualService::check_ports>(
            {.key = "check_ports",
             .doc = "Each listed port of `addresses` has its own health: a check of such a port stops only that one, "
                    "and lvsd connects to the TCP ports that no check names. With `false`, a server that fails any "
                    "check loses all ports, and lvsd adds no checks. See ports.md.",
             .example = "false"})),
    KeyRow(used_on(Planes::ipvs).or_if(decides_once), Audience::everybody, Impact::none,
           member<&VirtualService::fast_path>(
               {.key = "fast_path",
                .doc = "Only with lvsd's IPVS module, which can send the packets of established connections past the "
                       "kernel's IP layer and its firewall. The firewall then sees one packet a second of each "
                       "connection, so a new ban takes up to a second. `auto`: unless a rule can count, limit, log or "
                       "change these packets, or lvsd does not understand it; `lvsctl status SERVICE` then names the "
                       "rule. The counters that iptables gives to every rule with a target do not prevent it. "
                       "`always`: whatever the rules do. `never`: all packets pass the IP layer.",
                .example = R"("always")"})),
    KeyRow(used_on(Planes::any).no_late_binding(), Audience::everybody, Impact::visible,
           member<&VirtualService::persistence>(
               {.key = "persistence",
                .min = kSecond,
                .max = 31 * kDay,
                .doc = "All connections of a client go to the same server, until it has had none for this "
                       "time. They are one session: a drain waits for it, and it moves as a whole if its server fails.",
                .example = R"("5m")",
                .step = kSecond,
                .otherwise = "off"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           only_where<VirtualService, has_persistence>(inherited(
               "the whole address, 32 or 128", member<&VirtualService::persistence_prefix>(
                                                   {.key = "persistence_prefix",
                                                    .min = 1,
                                                    .max = 128,
                                                    .doc = "Only with `persistence`: clients count as one client if "
                                                           "this many leading bits of their addresses are equal.",
                                                    .example = "24",
                                                    .otherwise = "the whole address, 32 or 128"})))),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           member<&VirtualService::persistence_engine>(
               {.key = "persistence_engine",
                .type = ValueType::choice,
                .choices = kEngines,
                .doc = "Only with `persistence`: identifies clients by the content of their packets instead of their "
                       "address. `sip` uses the Call-ID.",
                .example = R"("sip")"})),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           member<&VirtualService::helper>(
               {.key = "helper",
                .type = ValueType::choice,
                .choices = kHelpers,
                .doc = "Only with `forward = \"nat\"`: lvsd loads the kernel module that understands this protocol. "
                       "`ftp` (ip_vs_ftp) lets the data connections of FTP through.",
                .example = R"("ftp")"})),
    KeyRow(
        used_on(Planes::ipvs), Audience::everybody, Impact::visible,
        member<&VirtualService::one_packet>({.key = "one_packet",
                                             .doc = "Only with UDP: the scheduler chooses a server for every packet.",
                                             .example = "true"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           member<&VirtualService::active>(
               {.key = "active",
                .doc = "With `master` the service is in the kernel's table only while `router` is master on this "
                       "director. A failover then breaks its connections.",
                .example = R"("master")"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           member<&VirtualService::router>({.key = "router",
                                            .min = 1,
                                            .max = 64,
                                            .doc = "Only with `active = \"master\"`: the virtual router to follow.",
                                            .example = R"("web")",
                                            .chars = "A-Za-z0-9._-",
                                            .otherwise = "the one that has the address of the service"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::announce>(
               {.key = "announce",
                .doc = "Which servers must be up for a routing daemon to announce the addresses of the service: a "
                       "`quorum`, `any` or `all`. While fewer are up, routers prefer other directors. While none is "
                       "up, the addresses are withdrawn. Needs `table` in [announce].",
                .example = R"("quorum")"}))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           member<&VirtualService::quorum>(
               {.key = "quorum",
                .min = 0,
                .max = 0x7fffffff,
                .doc = "The service has its quorum when the weights of the servers that are up add up to this value. "
                       "Without a quorum lvsd uses the next tier, then the sorry server. A virtual router can track "
                       "the quorum. 0 means 1, as in keepalived. With `routes`, each route also needs this weight, or "
                       "all of its servers, and uses its own next tier or the sorry server without it.",
                .example = "3"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           member<&VirtualService::quorum_hysteresis>({.key = "quorum_hysteresis",
                                                       .min = 0,
                                                       .max = 0x7fffffff,
                                                       .doc = "The service reaches its quorum at `quorum` plus this "
                                                              "value, and loses it below `quorum` minus this value.",
                                                       .example = "1"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           member<&VirtualService::panic_threshold>(
               {.key = "panic_threshold",
                .min = 0,
                .max = 100,
                .doc = "When fewer than this percentage of the servers are healthy, lvsd also uses as many of the "
                       "others as are needed to reach it, the least sick first. This keeps the few healthy ones from "
                       "being overloaded. 0 turns it off.",
                .example = "30"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           member<&VirtualService::slow_start>(
               {.key = "slow_start",
                .min = 0,
                .max = 3600 * kSecond,
                .doc = "A server that comes back gets its weight in ten steps over this time. It gets its full weight "
                       "at once if the service has no other server, or came back from an outage less than this time "
                       "ago. Use weights of 10 or more for even steps.",
                .example = R"("30s")"})),
    KeyRow(
        used_on(Planes::layer4).or_if(drains_pools), Audience::everybody, Impact::computed,
        member<&VirtualService::drain_timeout>(
            {.key = "drain_timeout",
             .min = 0,
             .max = 31 * kDay,
             .doc =
                 "When a reload removes a server or a service, its connections can go on for at most this time. The "
                 "removed servers get no new connections. With \"0s\" lvsd removes them at once. With "
                 "`persistence` or `sticky_cookie`, a drain without a timeout waits for the sessions until the server "
                 "has had no connection or request for this time.",
             .example = R"("10m")"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::none,
           brief(member<&VirtualService::may_drain>(
               {.key = "may_drain",
                .min = 1,
                .max = 64,
                .doc = "Local users who may run `lvsctl drain` and `enable` for the servers of this service, without "
                       "being in the group lvsd. A name after `@` is a group. They cannot use `--force`, `--local` or "
                       "`--now`, "
                       "and cannot change a drain of root or of the group lvsd.",
                .example = R"(["deploy", "@web-team"])"}))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           member<&VirtualService::require>({.key = "require",
                                             .doc = "For servers with several checks: with `all` a server is up while "
                                                    "all checks pass, with `any` while at least one passes.",
                                             .example = R"("any")"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           brief(member<&VirtualService::resolve>(kResolve))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::name_servers>(kNameServers))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           brief(member<&VirtualService::networks>(
               {.key = "networks",
                .min = 1,
                .max = 1024,
                .doc = "The networks in which servers may lie whose address is not in the file: those of host names, "
                       "`srv`, providers and `lvsctl server`. Any other such server gets neither clients nor checks.",
                .example = R"(["10.0.0.0/16"])",
                .otherwise = "all; but `srv` and `lvsctl server` cannot give a loopback or link-local address, unless "
                             "the file gives the service one"}))),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           member<&VirtualService::tunnel, &Tunnel::type>(kTunnel)),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           member<&VirtualService::tunnel, &Tunnel::port>(kTunnelPort)),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           member<&VirtualService::tunnel, &Tunnel::checksum>(kTunnelChecksum)),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible, plain_key(kUpper)),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible, plain_key(kLower)),
    KeyRow(used_on(Planes::any), Audience::nobody, Impact::none,
           member<&VirtualService::notify>(
               {.key = "notify",
                .min = 1,
                .max = 64,
                .doc = "The absolute path of a program, and its arguments. It runs for events of this virtual service "
                       "and its servers, if they are in `events` of [notify], one after the other, in order.",
                .example = R"(["/usr/local/bin/service-changed"])"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "check",
                      .type = ValueType::check,
                      .doc = "The health check for every server without one of its own.",
                      .example = R"({ kind = "http", path = "/healthz" })"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "checks",
                      .type = ValueType::checks,
                      .min = 0,
                      .max = 16,
                      .doc = "Instead of `check`: a list of checks.",
                      .example = R"(["tcp", { kind = "http", port = 8080 }])"})),
    KeyRow(
        used_on(Planes::layer7), Audience::everybody, Impact::visible,
        plain_key(
            {.key = "routes",
             .type = ValueType::items,
             .min = 1,
             .max = 1'000'000,
             .doc = "Which servers get which requests. lvsd-proxy, a process of lvsd, serves a service with routes: it "
                    "reads HTTP, or the first message of TLS. The most specific route counts; the guide routes.md has "
                    "the order of precedence. Health, weights and overrides are those of the service, which has the "
                    "servers of all its routes.",
             .example =
                 R"([{ host = "www.example.org", path = "/api/", servers = ["10.0.0.21:8080"] }, { servers = ["10.0.0.22:8080"] }])",
             .items = "http_route"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           plain_key({.key = "host",
                      .type = ValueType::strings,
                      .min = 1,
                      .max = 1024,
                      .doc = "Instead of `routes`: the service has one route, which leads the HTTP requests for these "
                             "hosts to `servers`. `acme` gets the certificates for them.",
                      .example = R"("www.example.org")",
                      .may_be_single = true})),
    // At layer 7, a service's own `groups` and `servers` become a route. So these two scopes only keep the servers of
    // [service_defaults] away from such a service.
    KeyRow(only_on(Planes::layer4).never_skipped(), Audience::everybody, Impact::visible,
           plain_key({.key = "groups",
                      .type = ValueType::strings,
                      .min = 0,
                      .max = 64,
                      .doc = "Names of server groups. Their servers are added to `servers`.",
                      .example = R"(["blue", "green"])"})),
    KeyRow(only_on(Planes::layer4), Audience::everybody, Impact::computed,
           plain_key(
               {.key = "servers",
                .type = ValueType::servers,
                .min = 0,
                .max = kMaxServers,
                .doc = "The real servers. Beside `routes`, they are the default route, which gets the requests that no "
                       "other route takes. Servers from [service_defaults] do not become a route.",
                .example = R"(["10.0.0.11:80", { address = "10.0.0.12:80", weight = 2 }])"})),
    KeyRow(
        used_on(Planes::any), Audience::everybody, Impact::visible,
        plain_key(
            {.key = "sorry_server",
             .type = ValueType::server,
             .doc =
                 "It serves while no other server is up, and then loses its connections. It has only its own checks.",
             .example = R"("10.0.0.99:80")"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           plain_key({.key = "added_servers",
                      .type = ValueType::server_settings,
                      .doc = "The settings of servers that `lvsctl server add` and `set` add while lvsd runs.",
                      .example = "{ weight = 2 }",
                      .otherwise = "those of a server in `servers` that has only an address"})),
};

constexpr std::array kServer{
    KeyRow(
        used_on(Planes::any), Audience::everybody, Impact::computed,
        plain_key(
            {.key = "address",
             .type = ValueType::host,
             .required = true,
             .doc =
                 "The IP address or the host name of the server. Each address of a name is a server; see `resolve`. "
                 "Without a port it uses the port of the service. The server and the "
                 "service must have the same address family, except with `forward` \"tun\", \"fullnat\" and \"proxy\".",
             .example = R"("10.0.0.12:80")"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key(
               {.key = "srv",
                .type = ValueType::string,
                .min = 1,
                .max = 253,
                .doc = "Instead of `address`: the name of SRV records. Each address of their targets is a server, "
                       "with the port and the weight of its record. Each further priority is a further `tier`, and so "
                       "is weight 0 beside a higher one. lvsd follows the records, unless `resolve` is `start`.",
                .example = R"("_http._tcp.app.example.org")",
                .chars = kNameChars})),
    KeyRow(
        used_on(Planes::any), Audience::everybody, Impact::computed,
        plain_key({.key = "from",
                   .type = ValueType::string,
                   .min = 1,
                   .max = kMaxName,
                   .doc = "Instead of `address`: a [provider.NAME]. Then `name` is the name of one of its lists, and "
                          "each server in that list gets the other keys. With `forward` \"dr\" or \"tun\", lvsd "
                          "ignores the ports in the list.",
                   .example = R"("cluster")",
                   .chars = kNameChars})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "family",
                      .type = ValueType::choice,
                      .choices = kIpFamilies,
                      .doc = "With a host name, `srv` or `from`: lvsd takes the addresses of this family.",
                      .example = R"("ipv4")",
                      .otherwise = "the family of the service"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::none,
           brief(member<&RealServer::name>(
               {.key = "name",
                .min = 1,
                .max = kMaxName,
                .doc = "A name for screens, metrics and commands. With `from`, it names the list.",
                .example = R"("web-1")",
                .chars = kNameChars}))),
    KeyRow(used_on(Planes::http), Audience::admins, Impact::visible,
           brief(member<&RealServer::cookie>({.key = "cookie",
                                              .min = 1,
                                              .max = kMaxName,
                                              .doc = "The value of `sticky_cookie` for this server. Set it to keep the "
                                                     "sessions that another balancer has begun.",
                                              .example = R"("a")",
                                              .chars = kNameChars,
                                              .otherwise = "a hash of the address"}))),
    KeyRow(
        used_on(Planes::any), Audience::everybody, Impact::computed,
        member<&RealServer::weight>(
            {.key = "weight",
             .min = 0,
             .max = 65535,
             .doc =
                 "The share of new connections this server gets, relative to the other servers. With 0 it gets none.",
             .example = "2"})),
    KeyRow(used_on(Planes::layer4).or_if(decides_once), Audience::everybody, Impact::visible,
           inherited("the setting of the service",
                     member<&RealServer::forward>(
                         {.key = "forward", .doc = "How packets reach this server.", .example = R"("dr")"}))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           brief(inherited("the setting of the service",
                           member<&RealServer::require>(
                               {.key = "require",
                                .doc = "With several checks: whether `all` of them must pass or `any` one.",
                                .example = R"("any")"})))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           brief(inherited("the setting of the service", member<&RealServer::resolve>(kResolve)))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           brief(inherited("the setting of the service", member<&RealServer::name_servers>(kNameServers)))),
    KeyRow(
        used_on(Planes::any), Audience::everybody, Impact::visible,
        brief(member<&RealServer::tier>({.key = "tier",
                                         .min = 0,
                                         .max = 15,
                                         .doc = "Servers of tier 1 are used while those of tier 0 do not reach the "
                                                "quorum, and so on. With `routes`, each route counts its own servers.",
                                         .example = "1"}))),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           brief(inherited("the setting of the service", member<&RealServer::tunnel, &Tunnel::type>(kTunnel)))),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           brief(inherited("the setting of the service", member<&RealServer::tunnel, &Tunnel::port>(kTunnelPort)))),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           brief(inherited("the setting of the service",
                           member<&RealServer::tunnel, &Tunnel::checksum>(kTunnelChecksum)))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           brief(inherited("the setting of the service", member<&RealServer::upper_threshold>(kUpper)))),
    KeyRow(used_on(Planes::ipvs), Audience::everybody, Impact::visible,
           brief(inherited("the setting of the service", member<&RealServer::lower_threshold>(kLower)))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "check",
                      .type = ValueType::check,
                      .doc = "The health check of this server. It replaces the checks of the service.",
                      .example = R"("tcp")"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "checks",
                      .type = ValueType::checks,
                      .min = 0,
                      .max = 16,
                      .doc = "Instead of `check`: a list of checks. `[]` means no checks.",
                      .example = "[]"})),
};

constexpr Member of_socket(Member row) {
    row.access.scope.needs = Needs::socket;
    return row;
}

constexpr std::array kCheck{
    member<&Check::kind>({.key = "kind",
                          .shown_to = Audience::everybody,
                          .required = true,
                          .min = 1,
                          .max = 32,
                          .doc = "The kind of check. The kinds are listed below.",
                          .example = R"("http")"}),
    member<&Check::interval>({.key = "interval",
                              .min = 10 * kMs,
                              .max = kDay,
                              .doc = "The time from the start of one check to the start of the next.",
                              .example = R"("5s")"}),
    member<&Check::timeout>({.key = "timeout",
                             .min = kMs,
                             .max = 3600 * kSecond,
                             .doc = "A check fails if it takes longer than this. If a check takes longer than "
                                    "`interval`, the next one starts at the next multiple of it.",
                             .example = R"("500ms")"}),
    member<&Check::rise>({.key = "rise",
                          .min = 1,
                          .max = 1000,
                          .doc = "A server that is down comes up after this many successes in a row.",
                          .example = "3"}),
    member<&Check::fall>({.key = "fall",
                          .min = 1,
                          .max = 1000,
                          .doc = "A server that is up goes down after this many failures in a row.",
                          .example = "2"}),
    member<&Check::address>(
        {.key = "address", .doc = "Check this address instead of the server's.", .example = R"("10.1.0.11")"}),
    member<&Check::port>(
        {.key = "port", .min = 1, .max = 65535, .doc = "Check this port instead of the server's.", .example = "8080"}),
    brief(inherited("the interval", member<&Check::fast_interval>(
                                        {.key = "fast_interval",
                                         .min = 10 * kMs,
                                         .max = kDay,
                                         .doc = "The interval while results differ from the state of the server, until "
                                                "`rise` or `fall` is reached. At most `interval`.",
                                         .example = R"("500ms")"}))),
    brief(member<&Check::jitter>({.key = "jitter",
                                  .min = 0,
                                  .max = kDay / 4,
                                  .doc = "A random delay of at most this time before each run. At most a quarter of "
                                         "`interval`. lvsd spreads checks over their interval in any case. Use "
                                         "`jitter` for servers that have periodic work at the same pace.",
                                  .example = R"("200ms")"})),
    brief(member<&Check::start>(
        {.key = "start",
         .doc = "The state of a new check before its first result. `unknown`: the first result decides at once. `up`: "
                "the server is used at once, until `fall` failures. `down`: the server is used after `rise` successes. "
                "When lvsd starts, servers that are in the kernel's table stay in use until their checks have run. A "
                "check that existed before a reload keeps its state.",
         .example = R"("down")"})),
    of_socket(local(member<&Check::source>({.key = "source",
                                            .doc = "The source address of the check's packets. It must be an address "
                                                   "of this host, of the same family as the checked address.",
                                            .example = R"("10.0.0.2")"}))),
    of_socket(local(member<&Check::interface>(
        {.key = "interface",
         .shown_to = Audience::everybody,
         .min = 1,
         .max = 15,
         .doc = "The check's packets use this interface only. It can be a VRF. While the interface does not exist, the "
                "check does not run and the server keeps its state.",
         .example = R"("eth1")",
         .chars = "A-Za-z0-9._@+-"}))),
    of_socket(member<&Check::fwmark>({.key = "fwmark",
                                      .min = 1,
                                      .max = 0xffffffff,
                                      .doc = "The firewall mark of the check's packets, for rules of ip(8) and nft(8).",
                                      .example = "7"})),
    brief(member<&Check::via>(
        {.key = "via",
         .doc =
             "Where the check connects. `server`: directly to the server. `service`: to the address of the service and "
             "through IPVS to this server, like connections of clients. That also finds a wrong tunnel, an address "
             "that is missing on the server, or a firewall in between. `service` needs a kind of check that uses the "
             "protocol of the service, and a service with an `address`. With `addresses` the check uses the first.",
         .example = R"("service")"})),
    brief(inherited("that of the service, unless the check has `address`, `port` or `via`",
                    member<&Check::proxy_protocol>(
                        {.key = "proxy_protocol",
                         .doc = "Only for checks by TCP: each connection begins with a header of the PROXY protocol. "
                                "Version 1 has the addresses of the check, and version 2 the command LOCAL.",
                         .example = R"("v2")"}))),
};

}  // namespace

const Members& service_members() {
    static const auto rows = [] {
        auto all = join_rows({kService});
        std::ranges::copy(proxy_rows(), std::back_inserter(all));
        return all;
    }();
    return members_of<VirtualService, rows>();
}
const Members& server_members() {
    static const auto rows = join_rows({kServer});
    return members_of<RealServer, rows, Impact::computed>();
}
const Members& check_members() {
    return members_of<Check, kCheck, Impact::computed>();
}

}  // namespace lvs::model
