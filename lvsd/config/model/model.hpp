// SPDX-License-Identifier: GPL-2.0-or-later
//
// The configuration as plain structs. lvs_config makes a Config only from a file without errors: all defaults are
// filled in, and all names refer to something that exists. Main owns it. Other parts get a const reference, or copy
// the members they need.
//
// Routers and services are in the order of the file. Only status output depends on that order.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/config/model/check.hpp"
#include "lvsd/config/model/data_plane.hpp"
#include "lvsd/config/model/proxy.hpp"
#include "lvsd/config/model/route_match.hpp"
#include "lvsd/config/model/router.hpp"
#include "lvsd/config/model/server_list.hpp"
#include "lvsd/config/model/virtual_ports.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::model {

// ---- checks -----------------------------------------------------------------------------------------------

// The number of firewall marks, from `check_mark` on, that are reserved for checks through services.
inline constexpr std::uint32_t kCheckMarks = 1U << 20U;
// The maximum number of servers with such checks: half, because a reload needs marks for old and new ones.
inline constexpr std::uint32_t kMaxVia = kCheckMarks / 2;

// ---- services ---------------------------------------------------------------------------------------------

struct Tunnel {  // the encapsulation, with forward "tun"
    TunnelType type = TunnelType::ipip;
    std::uint16_t port = 0;  // gue
    TunnelChecksum checksum = TunnelChecksum::none;
    friend bool operator==(const Tunnel&, const Tunnel&) = default;
};

inline constexpr std::size_t kMaxServers = 16384;  // in one service

// Says who has chosen the address of a server.
enum class ServerSource : std::uint8_t {
    file,  // it has the address, or a host name
    srv,
    provider,
    command,  // `lvsctl server add` or `lvsctl server set`
};

// A server, or an entry that stands for a list of servers. with_servers() replaces the entries (listed_servers.hpp).
struct RealServer {
    Endpoint address;  // an entry has 0.0.0.0 or ::, and the port
    // A server's host name; empty: it has none. An entry always names its list here: by the host name, by the name of
    // the SRV records, as "PROVIDER/NAME", or as own_list_name() does.
    std::string host;
    ServerSource source = ServerSource::file;
    bool has_siblings = false;    // the entry that gave this server may give others, too
    bool is_terminating = false;  // it is leaving its list; see ListedServer
    std::string name;             // for screens, metrics and commands; empty: none
    std::string cookie;           // its value of `sticky_cookie`; empty: a hash of its address
    Resolve resolve = Resolve::follow;
    std::vector<std::string> name_servers;  // see parse_name_server(); empty: those of /etc/resolv.conf
    Weight weight = Weight::of(1);
    Forward forward = Forward::nat;
    std::vector<IpAddress> sources;  // with full NAT: the director chooses them to replace the client's address
    Duration idle_timeout{};         // the director sets it for our module; 0: the namespace's
    Tunnel tunnel;
    std::uint32_t upper_threshold = 0;  // connections; no new ones above this; 0 = no limit
    std::uint32_t lower_threshold = 0;  // new ones again below this; 0 = three quarters of the upper
    std::uint8_t tier = 0;              // serves while the tiers below it do not reach the quorum
    bool follows_port = false;          // uses the port that the client connected to
    Checks checks;                      // empty = always up
    Require require = Require::all;     // how many of them must pass

    // Returns the host name that overrides and choices follow to another address. It is empty if the server has no host
    // name or has siblings: they then stay with the address.
    [[nodiscard]] std::string own_host() const { return has_siblings ? "" : host; }

    friend bool operator==(const RealServer&, const RealServer&) = default;
};

// A server as one pool has it. The address and `host` are those of an entry in VirtualService::servers.
struct PoolServer : Endpoint {
    PoolServer(const Endpoint& at, std::string name = {}) : Endpoint(at), host(std::move(name)) {}
    std::string host;
    // Pools may check a server differently. That entry then has all their checks, and these count for this pool.
    std::optional<Checks> checks;
    // Absent unless the pools differ in them. That entry then has the highest weight and limit, and the lowest tier.
    std::optional<Weight> weight;
    std::optional<std::uint32_t> upper_threshold;
    std::optional<std::uint8_t> tier;
    [[nodiscard]] const Endpoint& endpoint() const { return *this; }
    friend bool operator==(const PoolServer&, const PoolServer&) = default;
    friend bool operator==(const PoolServer& a, const Endpoint& b) { return a.endpoint() == b; }
};

// A [server_group]. In lvsd-proxy, all pools with its name have one count for each server, and share its persistence.
struct ServerGroup {
    std::string name{};                       // empty: no group
    std::optional<Duration> persistence{};    // absent: that of each service, which no other service shares
    std::optional<Duration> queue_timeout{};  // absent: that of each service
    friend bool operator==(const ServerGroup&, const ServerGroup&) = default;
};

// The servers among which lvsd-proxy chooses for one or more routes of a service.
struct Pool {
    std::string name{};  // public, and unique in its service; merge_pools() sets it
    ServerGroup group{};
    std::string scheduler = "wrr";
    std::optional<Checks> checks{};  // default of its servers; absent: that of the service
    std::vector<PoolServer> servers{};
    friend bool operator==(const Pool&, const Pool&) = default;
};

// Which requests of a service get which action.
struct HttpRoute {
    std::string name{};  // empty: see name_of()
    RouteMatch match{};
    RouteAction action{};
    PathChange path{};
    Rules rules{};
    RouteSettings settings{};
    std::uint32_t number = 0;  // from 1, among unnamed routes that differ only in secrets; 0: there is no such other
    friend bool operator==(const HttpRoute&, const HttpRoute&) = default;
};

// Returns the `name` of the route, or else one that is made from its match. No two routes of a service have the same
// one, and it contains no secret.
[[nodiscard]] inline std::string name_of(const HttpRoute& route) {
    if (!route.name.empty()) return route.name;
    return name_of(route.match) + (route.number == 0 ? "" : " #" + std::to_string(route.number));
}

// Whether the route has a pool, and not one of the actions `redirect`, `respond` and `webroot`.
[[nodiscard]] inline bool takes_servers(const HttpRoute& route) {
    return std::holds_alternative<ToPool>(route.action);
}

struct VirtualService {
    std::string name;
    std::vector<VirtualPorts> ports;            // in the order of the file; empty with `fwmark`
    std::optional<Fwmark> fwmark;               // it takes the packets with this firewall mark
    Protocol default_protocol = Protocol::tcp;  // for `addresses` that name none; `ports` has the protocols
    Family family = Family::ipv4;               // the first address has it, or with a firewall mark the servers
    bool maps_range = false;                    // it has a range, and a server of the file has a port of its own
    PortSet port_set;
    std::string scheduler = "wlc";
    std::vector<std::string> scheduler_flags;  // "flag-1", "sh-port", "sh-fallback", "mh-port", "mh-fallback"
    bool fallback = true;                      // sh, mh, dh: another server for clients whose server has weight 0
    std::optional<Forward> forward;            // as the file names it; see forward_of()
    std::vector<IpAddress> source_addresses;   // with full NAT; empty: lvsd chooses one for each server
    bool shares_sources = false;  // the director sets it: all active directors have and announce `source_addresses`
    bool proxy_protocol_in_kernel = false;  // with full NAT: our module writes the header, not lvsd-proxy
    Select select = Select::all;
    bool failback = false;  // with Select::one: an earlier server of the file gets the connections back
    OnFailure on_failure = OnFailure::weight0;
    bool retry = true;                         // our module: a connection that fails goes to another server
    bool passive_check = false;                // our module: a server that refuses connections is taken out
    bool check_paths = true;                   // lvsd may add checks through the service
    bool check_ports = true;                   // each listed port has a health of its own
    FastPath fast_path = FastPath::automatic;  // our module: packets bypass the kernel's IP layer
    std::optional<Duration> persistence;       // whole seconds
    std::uint8_t persistence_prefix = 32;      // client addresses with this many equal bits share a server
    std::string persistence_engine;            // "sip"; empty = by address
    std::string helper;                        // "ftp"; empty = none
    bool one_packet = false;                   // UDP: schedule every packet on its own
    Tunnel tunnel;                             // default of its servers
    Require require = Require::all;            // default of its servers
    Resolve resolve = Resolve::follow;         // default of its servers
    std::vector<std::string> name_servers;     // default of its servers
    Networks networks;                         // its lists may have servers only there; see may_use()
    Active active = Active::always;            // master: in the kernel only while `router` is master here
    std::string router;                        // the virtual router for Active::master
    Announce announce = Announce::never;       // when a routing daemon announces its addresses
    std::uint32_t quorum = 1;                  // the total weight of servers that must be up
    std::uint32_t quorum_hysteresis = 0;       // reached at quorum + this, lost below quorum - this
    std::uint8_t panic_threshold = 0;          // percent: sick servers fill the healthy ones up to it; 0 = never
    Duration slow_start{};                     // a server that comes back gets its weight over this time
    Duration drain_timeout = std::chrono::minutes(1);     // for servers that a reload removes; 0 = at once
    std::vector<std::string> may_drain;                   // names of users, and of groups after "@"
    std::vector<std::string> certificates;                // files, as patterns; not empty: TLS ends in lvsd-proxy
    bool acme = false;                                    // the hosts of its routes get certificates by ACME
    TlsSettings tls;                                      // with `certificates` or `acme`
    LateBindingMode late_binding = LateBindingMode::off;  // with routes: late_binding.hpp
    ProxySettings proxy;                                  // with routes
    RouteSettings route_settings;                         // default of its routes
    std::vector<HttpRoute> routes;                        // empty on Planes::layer4
    std::vector<Pool> pools;                              // in the order in which the routes first use them
    ServerGroup group;                                    // on Planes::layer4: its only group
    std::vector<RealServer> servers;                      // with routes: the servers of all pools, each once
    std::optional<RealServer> sorry_server;               // serves while the service has no quorum
    std::optional<RealServer> added_servers;              // absent: see config::add_own_list()
    std::vector<std::string> notify;                      // argv of a program run for its events; empty: none
    DataPlane plane = IpvsPlane{};                        // from resolve_plane(); no other member says who serves it

    // Whether the data plane of the service is one of `planes`.
    [[nodiscard]] bool runs_on(Planes planes) const { return intersect(kind_of(plane), planes); }

    // Returns the address and the port that the file names first. It is null with a firewall mark.
    [[nodiscard]] const Endpoint* first_address() const { return ports.empty() ? nullptr : &ports.front().first; }

    // Returns the first ports of this family. It is null if there are none, or if they are those of a wildcard.
    [[nodiscard]] const VirtualPorts* first_ports(Family of) const {
        const auto is_it = [of](const VirtualPorts& each) { return each.first.address.family() == of; };
        const auto found = std::ranges::find_if(ports, is_it);
        return found == ports.end() || found->first.address.is_unspecified() ? nullptr : &*found;
    }

    // In IPVS, the clients of each family of a dual-stack service get the servers of that family.
    [[nodiscard]] bool has(Family of) const { return of == family || first_ports(of) != nullptr; }
    [[nodiscard]] bool is_dual_stack() const { return has(Family::ipv4) && has(Family::ipv6); }

    // These two are false with a firewall mark, which does not say its protocols.
    [[nodiscard]] bool has(Protocol protocol) const {
        return std::ranges::find(ports, protocol, &VirtualPorts::protocol) != ports.end();
    }
    [[nodiscard]] bool has_only(Protocol protocol) const {
        const auto is_it = [protocol](const VirtualPorts& each) { return each.protocol == protocol; };
        return !ports.empty() && std::ranges::all_of(ports, is_it);
    }

    [[nodiscard]] bool has_port_besides(std::uint16_t port) const {
        const auto is_other = [port](const VirtualPorts& each) { return each.is_range() || each.first.port != port; };
        return std::ranges::any_of(ports, is_other);
    }

    [[nodiscard]] bool has_range() const { return std::ranges::any_of(ports, &VirtualPorts::is_range); }
    [[nodiscard]] bool ends_tls() const { return acme || !certificates.empty(); }
    friend bool operator==(const VirtualService&, const VirtualService&) = default;
};

// Returns the method that the servers of the service inherit. Without `forward` it is full NAT, because servers need no
// change for that. data_plane.hpp says where lvsd-proxy takes its place.
[[nodiscard]] inline Forward forward_of(const VirtualService& service) {
    return service.forward.value_or(Forward::fullnat);
}

// Replaces the ports of the service by these listed ones, of its default protocol.
void set_addresses(VirtualService& service, const std::vector<Endpoint>& addresses);

// Gives this protocol to all ports that the service has, and makes it the default.
void set_protocol(VirtualService& service, Protocol protocol);

// Returns why each port of a range needs an entry or a listener of its own, as a clause. Empty: a range stays whole.
[[nodiscard]] std::string_view why_ranges_split(const VirtualService& service);

// Returns the number of its ports, with each one of a range.
[[nodiscard]] std::size_t count_ports(const VirtualService& service);

// Returns the ports of each entry of IPVS or listener of lvsd-proxy, in the order of the file. There are at most
// kMaxEntries, and none with a firewall mark.
[[nodiscard]] std::vector<VirtualPorts> entries_of(const VirtualService& service);

// Returns the address and the first port of each of those.
[[nodiscard]] std::vector<Endpoint> addresses_of(const VirtualService& service);

// Whether the service has UDP, and only the ports of DNS and NTP. There a flow ends with its first answer.
[[nodiscard]] inline bool has_single_queries(const VirtualService& service) {
    const auto is_dns_or_ntp = [](const VirtualPorts& each) {
        return !each.is_range() && (each.first.port == 53 || each.first.port == 123);
    };
    return service.has(Protocol::udp) && std::ranges::all_of(service.ports, is_dns_or_ntp);
}

// Whether the service may carry UDP flows that must outlast a failover from their first datagram on. A phone sends one
// REGISTER, and then waits for its server.
[[nodiscard]] inline bool has_lasting_flows(const VirtualService& service) {
    const bool may_have_udp = service.has(Protocol::udp) || service.fwmark;
    const bool has_entries = !service.one_packet || service.persistence;
    return may_have_udp && has_entries && !has_single_queries(service);
}

// Returns how long IPVS keeps a silent flow of this service: its `idle_timeout`, or by default 15 seconds for single
// queries. Absent: the timeout of the network namespace applies. It is always absent for a service in lvsd-proxy.
[[nodiscard]] inline std::optional<Duration> ipvs_idle_timeout(const VirtualService& service) {
    if (service.runs_on(Planes::proxy)) return std::nullopt;
    if (service.proxy.idle_timeout || !has_single_queries(service)) return service.proxy.idle_timeout;
    return std::chrono::seconds(15);
}

// Returns the scheduler of a service whose file names none. One-packet scheduling leaves no connections to count.
[[nodiscard]] inline std::string default_scheduler(bool has_routes, bool one_packet) {
    return has_routes || one_packet ? "wrr" : "wlc";
}

// Whether the clients of a service without routes have sessions: the service or its group has `persistence`.
[[nodiscard]] inline bool is_persistent(const VirtualService& service) {
    return service.persistence || service.group.persistence;
}

// ---- the configuration ------------------------------------------------------------------------------------

struct Global {
    OnStop on_stop = OnStop::remove;                         // whether our IPVS entries stay when the daemon stops
    Duration reconcile_interval = std::chrono::seconds(10);  // how often the kernel's table is compared
    std::string checker_user = "lvsd-check";                 // the worker drops to this user; nobody if absent
    std::uint32_t checker_workers = 1;                       // processes that share the checks
    std::uint32_t workers = 0;                               // processes of lvsd-proxy; 0 = one for each processor
    std::uint32_t garp_rate = 200'000;       // gratuitous ARPs and neighbour adverts per second and interface
    std::uint32_t garp_burst = 2'000;        // the most of these packets in one burst
    std::uint32_t check_mark = 0x1000000;    // the first firewall mark of checks through services
    std::uint8_t max_removed_percent = 50;   // a reload that removes a larger share of the servers must be forced
    bool track_self_check = true;            // a director that cannot balance leaves the addresses to one that can
    bool script_sandbox = true;              // false: the operator's programs run as under keepalived
    bool expire_nodest_conn = true;          // lvsd keeps the IPVS sysctl at this value
    bool expire_quiescent_template = false;  // lvsd keeps the IPVS sysctl at this value
    Duration restart_lease = std::chrono::seconds(10);  // how long the kernel's state waits for the next lvsd
    // Longer than a restart by systemd after a crash. A failover after it is within the default master-down interval.
    Duration proxy_restart_lease = std::chrono::milliseconds(2500);
    // Whether the kernel removes the virtual addresses of a killed lvsd by itself.
    ExpireAddresses expire_addresses = ExpireAddresses::supervised;
    friend bool operator==(const Global&, const Global&) = default;
};

// Programs that lvsd runs for events. `command` is argv; empty: none.
struct Notify {
    std::vector<std::string> command;  // for every event of `events`
    std::vector<std::string> events{
        "start",        "stop",          "reload",           "reload-refused", "vrrp-state",
        "vrrp-problem", "service-state", "server-state",     "worker-lost",    "worker-ready",
        "ipvs-failed",  "ipvs-drift",    "override-changed", "service-quorum", "service-panic",
        "peer-state",   "two-masters",   "peer-config",      "alert"};  // see etc/messages.md
    std::string user = "lvsd-notify";                                   // nobody if absent
    Duration timeout = std::chrono::seconds(10);
    friend bool operator==(const Notify&, const Notify&) = default;
};

struct Metrics {
    // Where OpenMetrics are served: an address with a port or the absolute path of a unix socket; absent: nowhere.
    std::variant<std::monostate, Endpoint, std::string> listen;
    bool server_traffic = true;  // metrics and D-Bus objects have the traffic of each server
    bool has_page = false;       // `listen` also serves the status page
    // Further names under which a browser may use `listen`, as normalise_host() returns them.
    std::vector<std::string> hosts;
    friend bool operator==(const Metrics&, const Metrics&) = default;
};

// Addresses of services that a routing daemon announces (lvsd/failover/announce/announce.hpp).
struct Announcing {
    std::optional<std::uint32_t> table;                 // the routing table that the daemon reads; absent: none
    Duration hold_down = std::chrono::seconds(10);      // delay before an announcement improves again
    Duration leave_timeout = std::chrono::seconds(30);  // how long a leaving director waits for traffic to end
    bool sloppy_tcp = true;                             // a sysctl of IPVS, set for announced services with mh
    friend bool operator==(const Announcing&, const Announcing&) = default;
};

// The account at a certificate authority (RFC 8555), for services with `acme`.
struct Acme {
    bool accept_terms = false;
    std::string email;
    std::string directory = "https://acme-v02.api.letsencrypt.org/directory";
    std::string ca_file;                // empty: the authorities of the system
    std::string challenge = "http-01";  // wildcards always use "dns-01"
    std::vector<std::string> dns_hook;  // argv; empty: none
    std::string proxy;                  // a URL; empty: `https_proxy` of the environment
    std::string eab_key_id;             // external account binding, RFC 8555 7.3.4; empty: none
    FileText eab_key_file;
    friend bool operator==(const Acme&, const Acme&) = default;
};

struct Config {
    Global global;
    Notify notify;
    Metrics metrics;
    Cluster cluster;
    Sync sync;
    Announcing announcing;
    Acme acme;
    std::vector<VirtualRouter> routers;
    std::vector<SyncGroup> sync_groups;
    std::vector<Tracker> trackers;
    std::vector<Provider> providers;
    std::vector<VirtualService> services;

    // Whether any service runs on one of `planes`.
    [[nodiscard]] bool uses(Planes planes) const {
        return std::ranges::any_of(services, [planes](const VirtualService& each) { return each.runs_on(planes); });
    }
    friend bool operator==(const Config&, const Config&) = default;
};

// Whether any server or tracker has a health check.
[[nodiscard]] inline bool has_checks(const Config& config) {
    if (std::ranges::any_of(config.trackers, &Tracker::is_check)) return true;
    const auto checked = [](const RealServer& server) { return !server.checks.empty(); };
    return std::ranges::any_of(config.services, [&checked](const VirtualService& service) {
        return std::ranges::any_of(service.servers, checked) ||
               (service.sorry_server && checked(*service.sorry_server));
    });
}

}  // namespace lvs::model
