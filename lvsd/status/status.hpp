// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_status: the status of lvsd, as one plain value.
//
//   main (facts from VRRP, checks, IPVS) --> Snapshot --> D-Bus objects, private socket, lvsctl
//
// A Snapshot is the whole state at one moment. After a change, main makes a new one, which shares the unchanged services
// with the last, and hands it out as shared_ptr<const Snapshot>. Nobody changes it afterwards, so readers need no lock.
// It uses only types from base and model, so D-Bus, lvsctl and the metrics, which show it, depend on no other part.
//
// fields.hpp lists the fields once. The JSON, the D-Bus properties and the plain metrics are made from that list.
// parse_json(to_json(s)) is s again with times cut to microseconds. lvsd/api/dbus/api.md describes every field.
//
// Reasons, errors and summaries are sentences for people. Code may test whether one is empty, but never reads it: a
// fact that code needs is a member of its own.
//
// Pure: no clock, no I/O. Times are wall-clock times, given by main. Time zero means "never".
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/histogram.hpp"
#include "lvsd/base/shared.hpp"
#include "lvsd/config/model/proxy.hpp"
#include "lvsd/config/model/route_match.hpp"
#include "lvsd/config/model/stall.hpp"
#include "lvsd/config/model/states.hpp"
#include "lvsd/status/alert_kinds.hpp"

namespace lvs::status {

using model::from_word;
using model::HostFault;
using model::Stall;
using model::to_string;
using model::Word;

struct WallClock {  // deliberately without now(), like Clock
    using duration = std::chrono::nanoseconds;
    using rep = duration::rep;
    using period = duration::period;
    using time_point = std::chrono::time_point<WallClock>;
    static constexpr bool is_steady = false;
};
using WallTime = WallClock::time_point;  // nanoseconds since 1970-01-01 UTC; WallTime{} = never

// Named numbers: frames by reason, and the like. Sorted by name, names unique.
using NamedCounters = std::vector<std::pair<std::string, std::uint64_t>>;

// ---- the daemon -------------------------------------------------------------------------------------------

enum class CheckerState : std::uint8_t {
    off,       // no checks configured, no process needed
    starting,  // started, has not reported yet
    running,
    lost,  // died and will be restarted; servers keep their last known health
};
inline constexpr std::array kCheckerStates{Word{CheckerState::off, "off"}, Word{CheckerState::starting, "starting"},
                                           Word{CheckerState::running, "running"}, Word{CheckerState::lost, "lost"}};
constexpr auto& words(CheckerState) {
    return kCheckerStates;
}

struct ConfigStatus {
    std::string path;
    std::uint64_t generation = 0;  // 1 = the first; +1 with each configuration put into force
    WallTime loaded;               // when the configuration in force was loaded
    WallTime last_attempt;         // last load or reload, successful or not
    bool last_ok = true;
    std::string last_error;  // empty when last_ok
    WallTime changed;        // when the files on disk changed, if they differ from the configuration in force; or zero
    std::string changed_error;  // why lvsd would not start with them; empty: it would
    friend bool operator==(const ConfigStatus&, const ConfigStatus&) = default;
};

struct Checker {
    CheckerState state = CheckerState::off;
    WallTime since;
    std::uint32_t pid = 0;         // pid of the first process; 0 = not running
    std::uint64_t restarts = 0;    // since lvsd started
    std::uint32_t configured = 0;  // how many processes share the checks
    std::uint32_t running = 0;     // how many of them run
    std::uint64_t memory = 0;      // bytes they use, together
    friend bool operator==(const Checker&, const Checker&) = default;
};

// The limit on connections, as our kernel module reports it. All 0 with the stock module.
struct LimitStatus {
    std::uint64_t connections = 0;  // now, persistence templates included
    std::uint64_t max = 0;          // net.ipv4.vs.conn_max
    std::uint64_t refused = 0;      // new connections without room or memory, since the network namespace began
    std::uint64_t displaced = 0;    // old connections removed to make room for new ones
    std::uint64_t delayed = 0;      // SYNs that clients had to send again, in a flood
    WallTime last_refused;          // when lvsd last saw `refused` grow
    friend bool operator==(const LimitStatus&, const LimitStatus&) = default;
};

struct IpvsStatus {
    bool available = false;
    std::string module;          // "stock", "lvsd"; empty when not available
    std::string version;         // version of the kernel's IPVS, "1.2.1"
    std::string last_error;      // error of the last exchange with the kernel; empty = success
    WallTime last_applied;       // the last time the kernel's table was written or found right
    WallTime counted;            // the last time its counters were read
    std::uint64_t services = 0;  // entries of ours in the kernel
    std::uint64_t servers = 0;
    std::uint64_t via_entries = 0;  // each leads checks through a service to one server
    std::uint64_t refused = 0;      // services with an entry that the kernel refuses; lvsd keeps trying
    std::uint64_t repairs = 0;      // entries repaired after another program changed them
    std::string sync;               // the interface for connection synchronisation, "eth1"; empty: none
    LimitStatus limit;
    friend bool operator==(const IpvsStatus&, const IpvsStatus&) = default;
};

// The thread that speaks VRRP.
struct VrrpStatus {
    bool realtime = false;       // with real-time priority
    bool memory_locked = false;  // it cannot be swapped out
    std::uint64_t wakeups = 0;
    std::uint64_t late_wakeups = 0;  // more than 5 ms late
    Duration worst_lateness{};
    std::uint64_t events_lost = 0;
    NamedCounters ignored;  // packets that belong to no virtual router of ours, by reason
    friend bool operator==(const VrrpStatus&, const VrrpStatus&) = default;
};

// Something that needs an operator. Every screen shows the same ones; alerts.hpp finds them.
struct Alert {
    std::string summary;
    std::string detail;
    std::string command;  // fixes the problem, or shows details if a person must decide
    AlertKind kind{};
    bool is_urgent = false;                      // the severity of its kind
    WallTime since{};                            // zero: not known
    HostFault possible_cause = HostFault::none;  // explains the alert, if `lvsd --check` finds it
    std::string service{};                       // empty: it is not about one service
    std::uint64_t more = 0;                      // not 0: it stands for this many further alerts of its kind

    // Only ClusterView sets the following.
    std::vector<std::string> directors{};  // they have it; sorted; empty: all that report
    bool affects_clients = false;          // they fail now, and not only after a failover or a restart
    bool is_secondary = false;             // it is a consequence, and stands below the alert of its outage

    // Returns whether the director with this name has it.
    [[nodiscard]] bool is_on(std::string_view director) const {
        return directors.empty() || std::ranges::contains(directors, director);
    }
    friend bool operator==(const Alert&, const Alert&) = default;
};

struct Totals {  // sums over all services
    std::uint64_t services = 0, services_up = 0, servers = 0, servers_up = 0;
    std::uint64_t overrides = 0;
    std::uint64_t active_connections = 0;
    std::uint64_t connection_rate = 0, in_byte_rate = 0, out_byte_rate = 0;  // per second
    std::uint64_t proxied_connections = 0;  // the part of active_connections that is in lvsd-proxy
    std::uint64_t udp_flows = 0;

    // Returns how many entries of IPVS a backup should have, too.
    [[nodiscard]] std::uint64_t ipvs_connections() const {
        return active_connections - proxied_connections + udp_flows;
    }
    friend bool operator==(const Totals&, const Totals&) = default;
};

// The first part of the self-check that fails. `interface`: a virtual address cannot be put on its interface.
enum class SelfCheckFault : std::uint8_t { none, ipvs, checks, forwarding, proxy, interface };
inline constexpr std::array kSelfCheckFaults{
    Word{SelfCheckFault::none, "none"},     Word{SelfCheckFault::ipvs, "ipvs"},
    Word{SelfCheckFault::checks, "checks"}, Word{SelfCheckFault::forwarding, "forwarding"},
    Word{SelfCheckFault::proxy, "proxy"},   Word{SelfCheckFault::interface, "interface"}};
constexpr auto& words(SelfCheckFault) {
    return kSelfCheckFaults;
}

struct Daemon {
    std::string version;
    std::string hostname;
    std::uint32_t pid = 0;
    WallTime started;
    SelfCheckFault self_check_fault = SelfCheckFault::none;
    std::string self_check_error;  // why this director cannot balance traffic; empty: it can, or has no services
    ConfigStatus config;
    Checker checker;
    IpvsStatus ipvs;
    VrrpStatus vrrp;
    Totals totals;
    std::vector<Alert> alerts;  // the urgent ones first
    // The servers that have an override and are not in the configuration: "web/10.0.0.11:80".
    std::vector<std::string> absent_overrides{};
    std::vector<std::string> notes{};  // sentences: limits of this setup that are no alert
    std::string state_dir{};
    friend bool operator==(const Daemon&, const Daemon&) = default;
};

// ---- VRRP -------------------------------------------------------------------------------------------------

enum class RouterState : std::uint8_t {
    initialize,  // started, no usable interface or address yet
    backup,
    master,
    fault,    // cannot be master: its interface or a tracker is down
    stopped,  // shut down
};
inline constexpr std::array kRouterStates{Word{RouterState::initialize, "initialize"},
                                          Word{RouterState::backup, "backup"}, Word{RouterState::master, "master"},
                                          Word{RouterState::fault, "fault"}, Word{RouterState::stopped, "stopped"}};
constexpr auto& words(RouterState) {
    return kRouterStates;
}

enum class RouterFault : std::uint8_t {
    none,
    interface,        // its interface does not exist
    link,             // its interface is down
    address,          // its interface has no address to send from
    virtual_address,  // the kernel refuses one
    tracker,          // a tracker, or the interface of an address or a route, is down
};
inline constexpr std::array kRouterFaults{Word{RouterFault::none, "none"},
                                          Word{RouterFault::interface, "interface"},
                                          Word{RouterFault::link, "link"},
                                          Word{RouterFault::address, "address"},
                                          Word{RouterFault::virtual_address, "virtual-address"},
                                          Word{RouterFault::tracker, "tracker"}};
constexpr auto& words(RouterFault) {
    return kRouterFaults;
}

struct RouterTracker {  // something a router depends on
    std::string name;
    std::string state;        // "up", "down", "unknown"
    std::int32_t weight = 0;  // > 0: added to the priority while up; < 0: added while not up; 0: fault while down
    std::string reason{};     // why it is down: "the script exited with status 7"
    friend bool operator==(const RouterTracker&, const RouterTracker&) = default;
};

struct RouterPeer {  // another director's router with the same VRID
    IpAddress address;
    std::uint32_t priority = 0;  // from its last advert; 0: it stopped
    WallTime last_seen;
    friend bool operator==(const RouterPeer&, const RouterPeer&) = default;
};

// The election of one address family. RFC 9568 has a separate election for each family.
struct RouterInstance {
    Family family = Family::ipv4;
    RouterState state = RouterState::initialize;
    RouterFault fault = RouterFault::none;  // the cause of the state `fault`
    std::string reason;                     // why it is in this state, in short: "master-down"
    std::string explanation;                // and as a sentence: "took over: 192.0.2.3 was silent for 330 ms"
    WallTime since;
    std::uint32_t priority = 0;            // configured
    std::uint32_t effective_priority = 0;  // the priority in the adverts now
    Duration advert_interval{};            // ours
    Duration master_interval{};            // the current master's interval; ours while we are master
    std::optional<IpAddress> master;       // its primary address; absent = unknown
    std::vector<Prefix> addresses;         // the virtual addresses of this family
    std::uint64_t transitions = 0;         // times it became master
    std::uint64_t adverts_sent = 0;
    std::uint64_t adverts_received = 0;  // valid ones
    bool held = false;                   // by the operator: not master until released
    bool preempt_suspended = false;      // since a failover by the operator: does not preempt
    std::vector<RouterTracker> trackers;
    std::vector<RouterPeer> peers;
    std::uint64_t late_adverts = 0;      // our adverts that were more than 5 ms late
    Duration worst_lateness{};           // the longest delay of one of our adverts
    std::uint64_t stalls = 0;            // times it ran so late that it listened for another master before sending
    std::uint64_t master_conflicts = 0;  // adverts received as master from a second master with a lower priority
    NamedCounters ignored;               // received and not used, by reason: "checksum", "ttl", ...
    // It became master without a valid advert, although adverts have arrived. Not in the JSON.
    bool ignores_all_adverts = false;
    friend bool operator==(const RouterInstance&, const RouterInstance&) = default;
};

struct RankedDirector {  // a line of the ranking of a router
    std::string director;
    bool is_master = false;
    bool may_hold = false;       // the addresses
    std::uint32_t priority = 0;  // with its trackers
    std::string element{};  // the one that puts it behind the first director, such as "servers"; empty: it is first
    std::string reason{};   // the same in words: "reaches no server of web"
    std::string not_ready_reason{};  // why a switchover to it would harm clients; empty: it would not, or it is master
    friend bool operator==(const RankedDirector&, const RankedDirector&) = default;
};

struct Router {
    std::string name;  // unique
    std::string interface;
    std::uint32_t vrid = 0;
    std::vector<RouterInstance> instances;  // one or two, IPv4 first
    std::string sync_group{};               // empty: none
    std::vector<RankedDirector> ranking{};  // the best one first; empty without the cluster's key
    friend bool operator==(const Router&, const Router&) = default;
};

// ---- the other directors ----------------------------------------------------------------------------------

using model::Membership;
using model::PeerState;

struct PeerPath {  // an address from which messages of a director arrive
    IpAddress address;
    std::string interface;  // ours
    WallTime last_seen;
    bool is_mutual = false;  // both directors currently hear each other at this address
    friend bool operator==(const PeerPath&, const PeerPath&) = default;
};

struct Member {  // another director with the key, as the replication link knows it
    std::string name;
    IpAddress address;
    bool is_connected = false;
    std::string reason;  // why the last connection failed; empty: none has
    friend bool operator==(const Member&, const Member&) = default;
};

struct Peer {  // another director; all but `member` is its report on the cluster link
    std::string name;
    PeerState state = PeerState::present;
    WallTime since;  // the last change of `state`
    WallTime last_seen;
    std::string summary;  // "lb-b backup, ready, same configuration"
    std::string version;
    std::uint32_t routers = 0;
    std::uint32_t masters = 0;     // routers of which it is master
    bool ready = false;            // to take over
    std::string not_ready_reason;  // empty: it is ready
    std::uint32_t servers_up = 0;
    std::uint32_t servers_total = 0;
    bool same_config = true;
    Duration config_newer{};                   // how much later its files were changed than ours; negative: earlier
    std::string difference;                    // "weight of www differs"; empty: none, or not found yet
    std::vector<std::string> contested;        // names of our routers of which both are master
    std::string alert;                         // as in its heartbeat::Report; empty: none
    AlertKind alert_kind = AlertKind::peer;    // not in the JSON
    Duration clock_ahead{};                    // how far its clock is ahead of ours, in whole seconds; negative: behind
    std::optional<std::uint64_t> connections;  // its active ones; absent: it does not synchronise them
    std::vector<PeerPath> paths;
    Membership membership = Membership::none;
    std::string announces;  // its announced addresses, for people: "192.0.2.10", "nothing"
    bool is_announcing = false;
    bool same_tables = true;                // the known Maglev tables of its announced services equal ours
    std::optional<Member> member{};         // absent: the replication link does not know it
    std::uint64_t id = 0;                   // the same on both links; not in the JSON
    std::uint32_t claims = 0, claimed = 0;  // its routers with `claim`, and the masters whose last run has succeeded

    [[nodiscard]] bool has_clients() const { return masters != 0 || is_announcing; }
    friend bool operator==(const Peer&, const Peer&) = default;
};

struct Revision {  // a configuration in this director's history
    std::uint32_t number = 0;
    WallTime applied;
    std::string user, director;  // the origin of the apply; no user: a signal or a start
    std::string summary;
    bool is_local = false;  // it was for this director alone
    bool is_current = false;
    WallTime confirm_deadline;  // lvsd goes back then, or has done so; zero: it needs no confirmation, or has it
    std::uint32_t parent = 0;   // its number; 0: the history does not have it
    friend bool operator==(const Revision&, const Revision&) = default;
};

struct Witness {
    bool configured = false;
    bool reachable = false;               // etcd has answered within the last two seconds
    bool lease = false, promise = false;  // this director holds virtual addresses, and has this reason for all of them
    bool forced = false;                  // an operator has let it serve without a reason
    friend bool operator==(const Witness&, const Witness&) = default;
};

struct DirectorReport {  // the last word of one director about itself
    std::string director;
    WallTime taken;
    bool is_old = false;  // it is silent now, so nothing of this counts in the rest of the state
    bool has_clients = false;
    std::vector<Alert> alerts;
    Totals totals;
    friend bool operator==(const DirectorReport&, const DirectorReport&) = default;
};

struct Cluster {
    std::string name;             // this director's name, as the others show it
    bool channel = false;         // it is on
    bool authenticated = false;   // with a key
    std::vector<Peer> directors;  // the others
    NamedCounters ignored;        // messages on the channel that were not used, by reason
    Membership membership = Membership::none;
    std::string membership_reason;  // while leaving and after: "no traffic for 1s"
    std::string announces;          // "192.0.2.10, 192.0.2.11 (low preference)", "nothing"
    bool is_announcing = false;     // at least one address
    bool replicates = false;        // the replication link is on
    std::vector<Revision> history;  // the oldest first
    Witness witness{};
    std::vector<DirectorReport> reports{};  // this director's and the members', by name; only ClusterView sets them

    // Returns the other directors that have a report on the cluster link: those whose state is not `unknown`.
    [[nodiscard]] std::vector<Peer> peers() const;

    // Returns the other directors that the replication link knows, connected or not, sorted by name.
    [[nodiscard]] std::vector<Member> members() const;

    friend bool operator==(const Cluster&, const Cluster&) = default;
};

// ---- services ---------------------------------------------------------------------------------------------

// model::Health, with the word that JSON and D-Bus have for a check without a result.
enum class CheckState : std::uint8_t { starting, up, down };
inline constexpr std::array kCheckStates{Word{CheckState::starting, "starting"}, Word{CheckState::up, "up"},
                                         Word{CheckState::down, "down"}};
constexpr auto& words(CheckState) {
    return kCheckStates;
}

struct CheckChange {  // a change of a check's state, or of the weight that it requests
    WallTime at;
    CheckState state = CheckState::starting;
    Duration latency{};  // duration of the run that caused the change
    std::string reason;
    friend bool operator==(const CheckChange&, const CheckChange&) = default;
};

struct Check {
    std::string kind;    // "tcp", "http"
    std::string target;  // "192.0.2.7:80", "http://192.0.2.7/health"
    CheckState state = CheckState::starting;
    std::string reason;  // from the last run: "200 OK", "connection refused"
    Duration latency{};  // duration of the last run
    Duration lag{};      // how late the last run started
    WallTime since;      // the last change of `state`
    WallTime last_run;   // end of the last run
    std::uint64_t runs = 0;
    std::uint64_t failures = 0;
    // Days until the server's certificate expires; negative: it has expired. Absent without TLS.
    std::optional<std::int32_t> certificate_days = std::nullopt;
    bool certificate_expires_soon = false;  // it has less than 14 days and less than a sixth of its life left
    std::optional<std::uint32_t> weight_percent = std::nullopt;  // the share of its weight that the server requests
    std::string output;                // the tails of stdout and stderr of a script's last run
    std::vector<CheckChange> history;  // the last changes, oldest first
    std::string command{};             // a shell command that repeats it; only while it is down, and not in the JSON
    friend bool operator==(const Check&, const Check&) = default;
};

using model::ServerState;

struct Traffic {  // from the kernel or lvsd-proxy: cumulative, and current rates per second
    std::uint64_t connections = 0, in_packets = 0, out_packets = 0, in_bytes = 0, out_bytes = 0;
    std::uint64_t connection_rate = 0, in_packet_rate = 0, out_packet_rate = 0, in_byte_rate = 0, out_byte_rate = 0;
    friend bool operator==(const Traffic&, const Traffic&) = default;
};

enum class OverrideKind : std::uint8_t { draining, weight };
inline constexpr std::array kOverrideKinds{Word{OverrideKind::draining, "draining"},
                                           Word{OverrideKind::weight, "weight"}};
constexpr auto& words(OverrideKind) {
    return kOverrideKinds;
}

struct Override {  // an operator's override for a server
    OverrideKind kind = OverrideKind::draining;
    std::uint32_t weight = 0;  // for OverrideKind::weight: replaces the configured weight
    std::string reason;
    WallTime expires;       // the override ends at this time; zero: never
    WallTime deadline;      // draining: connections left then are cut
    bool is_local = false;  // the other members of the cluster do not have it
    friend bool operator==(const Override&, const Override&) = default;
};

// Requests through routes. An error is a status 5xx, or a server's failure to respond.
struct Responses {
    std::uint64_t requests = 0, errors = 0;                // since lvsd has started
    std::uint64_t recent_requests = 0, recent_errors = 0;  // in the last 10 to 60 seconds
    Duration recent_time{};  // the mean: of a server until its head, of a route until the end
    Duration time{};         // the sum since lvsd has started; it wraps at kLongestTime
    static constexpr Duration kLongestTime = std::chrono::years(100);

    // Adds the counts and the time of `more`. `recent_time` becomes the mean of both, weighted by `recent_requests`.
    void add(const Responses& more) {
        const auto all = recent_requests + more.recent_requests;
        if (all != 0)
            recent_time +=
                (more.recent_time - recent_time) * static_cast<std::int64_t>(1000 * more.recent_requests / all) / 1000;
        *this = {requests + more.requests,
                 errors + more.errors,
                 all,
                 recent_errors + more.recent_errors,
                 std::chrono::floor<std::chrono::microseconds>(recent_time),
                 (time + more.time) % kLongestTime};
    }

    friend bool operator==(const Responses&, const Responses&) = default;
};

struct ServerInPool {
    std::string pool;  // its name
    Responses responses{};
    std::string down{};     // why it fails the checks of this pool, although it is up; empty: it does not
    std::string outlier{};  // how it is far worse than its neighbours; empty: it is not
    bool is_ejected = false;
    NamedCounters by_status{};  // requests by the class of their status; not in the JSON
    Histogram duration{};       // not in the JSON
    friend bool operator==(const ServerInPool&, const ServerInPool&) = default;
};

struct Server {
    Endpoint address;
    bool is_sorry = false;  // the service's sorry server; at most one, and its address may also be a plain server
    ServerState state = ServerState::starting;
    std::string reason;
    WallTime since;
    std::uint32_t weight = 0;            // configured
    std::uint32_t effective_weight = 0;  // in the kernel now; 0 also when removed from the table
    std::string forward;                 // "nat", "dr", "tun"
    std::uint32_t active_connections = 0;
    std::uint32_t inactive_connections = 0;
    std::uint32_t sessions = 0;                              // its clients with `persistence`
    std::uint32_t upper_threshold = 0, lower_threshold = 0;  // in the kernel; model::RealServer explains them
    Traffic traffic;
    std::uint64_t unanswered = 0;             // its clients without a response, by a Stall or by SilentServers
    std::uint64_t source_port_exhausted = 0;  // with full NAT: connections that were refused for lack of a source port
    WallTime last_source_port_exhausted{};    // when lvsd last saw `source_port_exhausted` grow
    std::vector<Override> overrides;          // at most one that takes it out, and one of its weight
    std::vector<Check> checks;
    bool is_added = false;              // at run time; the configuration file does not have it
    bool is_primary = false;            // it tells a check that it is the only server to take writes; not in the JSON
    std::string name{};                 // from the configuration, or else its host name; empty: it has neither
    Responses responses{};              // the sum over `pools`
    std::vector<ServerInPool> pools{};  // only those that have sent it a request, or in which it is down
    bool is_deposed = false;            // another primary has replaced it, so it gets no connections
    std::string obstacle{};             // why a check gets no answer from it, although it lives; not in the JSON
    std::uint64_t process = 0;    // equal for primaries that are ports of one database; 0: unknown; not in the JSON
    bool has_wrong_data = false;  // its position shows that it must not be the primary; not in the JSON
    std::string data_loss{};      // the writes that it lacked when it got the clients; empty: none; not in the JSON

    // Returns the name, if there is one, and the address: "web-1 10.0.0.11:80".
    [[nodiscard]] std::string title() const { return (name.empty() ? "" : name + ' ') + to_string(address); }

    friend bool operator==(const Server&, const Server&) = default;
};

using model::ServiceState;

struct FastPath {                          // the fast path of our kernel module
    std::optional<std::uint32_t> percent;  // the share of recent packets on the fast path; absent: no packets
    std::string blocker;                   // why it is not used; empty: it can be
    bool skips_counters = false;           // the counters of iptables miss the packets on it
    std::string cause{};                   // why some recent packets did not take it; empty: unknown
    friend bool operator==(const FastPath&, const FastPath&) = default;
};

struct Access {  // the rules of a service or a route that can refuse a client, as the configuration has them
    std::vector<std::string> allow{}, deny{};
    std::string rate_limit{};
    bool needs_client_certificate = false;
    bool needs_password = false;
    friend bool operator==(const Access&, const Access&) = default;
};
[[nodiscard]] inline Access access_of(const model::Rules& rules) {
    return {rules.allow.written, rules.deny.written, rules.rate_limit.rate, rules.needs_client_certificate,
            rules.basic_auth.is_given()};
}

struct HttpRoute {
    std::string name;        // unique in its service
    std::string host, path;  // the first ones of the configuration; `host` is also its `sni`
    std::string action;      // "http", "tls" (passed through), "redirect", "respond", "webroot"
    std::string sticky_cookie{};
    std::vector<Endpoint> servers{};
    std::vector<Endpoint> standby{};  // these `servers` get requests only from other pools
    NamedCounters requests{};         // by the class of their status: "2xx", or "none"
    Histogram duration{};             // not in the JSON
    model::RouteMatch match{};        // its clients are only in Networks::written
    Access access{};
    std::string scheduler{}, redirect{}, rewrite{};  // these and the following are as in the configuration
    bool strips_prefix = false;
    std::uint16_t respond = 0;
    Responses responses{};
    std::string pool{};                    // its name; empty: the route takes no servers
    bool is_persistent = false;            // its service or its group has `persistence`
    std::uint32_t monitor = 0;             // as in the configuration
    std::vector<std::uint32_t> weights{};  // for `servers` in this pool; empty: their `effective_weight`
    bool is_failing = false;               // many of its recent requests have failed
    std::string failure{};                 // how: "the servers respond with status 5xx"
    friend bool operator==(const HttpRoute&, const HttpRoute&) = default;
};

// The requests or connections that wait for a server of one pool, in all processes of lvsd-proxy.
struct Queue {
    std::string pool;           // empty: the servers of a service without routes or group
    std::uint64_t waiting = 0;  // now; the following count since lvsd has started
    std::uint64_t queued = 0;
    std::uint64_t rejected = 0;   // the queue was full, or `queue_timeout` has passed
    std::uint64_t abandoned = 0;  // their clients have left
    friend bool operator==(const Queue&, const Queue&) = default;
};

inline constexpr std::size_t kRecentRates = 30;  // with kRateStep: the last minute
inline constexpr Duration kRateStep = std::chrono::seconds(2);

// How a service is served: by IPVS, or by lvsd-proxy as TCP, by routes for the name in TLS, or by routes for HTTP.
enum class ServiceMode : std::uint8_t { ipvs, tcp, tls, http };
inline constexpr std::array kServiceModes{Word{ServiceMode::ipvs, "ipvs"}, Word{ServiceMode::tcp, "tcp"},
                                          Word{ServiceMode::tls, "tls"}, Word{ServiceMode::http, "http"}};
constexpr auto& words(ServiceMode) {
    return kServiceModes;
}

enum class LateBindingBlocker : std::uint8_t {
    none,
    setting,
    no_module,
    old_module,
    early_demux,
    forwarding_off,
    no_return_path
};
inline constexpr std::array kLateBindingBlockers{Word{LateBindingBlocker::none, "none"},
                                                 Word{LateBindingBlocker::setting, "setting"},
                                                 Word{LateBindingBlocker::no_module, "no-module"},
                                                 Word{LateBindingBlocker::old_module, "old-module"},
                                                 Word{LateBindingBlocker::early_demux, "early-demux"},
                                                 Word{LateBindingBlocker::forwarding_off, "forwarding-off"},
                                                 Word{LateBindingBlocker::no_return_path, "no-return-path"}};
constexpr auto& words(LateBindingBlocker) {
    return kLateBindingBlockers;
}

struct LateBindingStatus {
    bool is_used = false;
    LateBindingBlocker blocker = LateBindingBlocker::none;
    std::string summary{};  // "used", or "not used, " and why
    friend bool operator==(const LateBindingStatus&, const LateBindingStatus&) = default;
};

// The part that replaces the client's address: lvsd's IPVS module, nftables beside the kernel's module, or lvsd-proxy.
enum class FullNatMethod : std::uint8_t { ipvs, nftables, proxy };
inline constexpr std::array kFullNatMethods{
    Word{FullNatMethod::ipvs, "ipvs"}, Word{FullNatMethod::nftables, "nftables"}, Word{FullNatMethod::proxy, "proxy"}};
constexpr auto& words(FullNatMethod) {
    return kFullNatMethods;
}

enum class FullNatLimit : std::uint8_t { fixed_source, master_only, stock_module, shared_source, no_one_packet };
inline constexpr std::array kFullNatLimits{
    Word{FullNatLimit::fixed_source, "fixed-source"}, Word{FullNatLimit::master_only, "master-only"},
    Word{FullNatLimit::stock_module, "stock-module"}, Word{FullNatLimit::shared_source, "shared-source"},
    Word{FullNatLimit::no_one_packet, "no-one-packet"}};
constexpr auto& words(FullNatLimit) {
    return kFullNatLimits;
}

struct FullNatStatus {
    FullNatMethod method = FullNatMethod::ipvs;
    std::vector<IpAddress> sources{};
    std::vector<FullNatLimit> limits{};
    bool survives_failover = true;  // its connections do
    std::string summary{};          // "from 10.0.0.1", and the limits
    friend bool operator==(const FullNatStatus&, const FullNatStatus&) = default;
};

struct Service {
    std::string name;                 // unique
    std::vector<Endpoint> addresses;  // empty = matched by firewall mark
    std::vector<std::string> ports;   // as the file has them: `addresses` shows no ranges and no other protocols
    std::uint32_t fwmark = 0;         // 0 = matched by address
    Family family = Family::ipv4;
    std::string protocol;  // "tcp", "udp", "sctp"; empty with a firewall mark
    ServiceMode mode = ServiceMode::ipvs;
    std::string scheduler;  // a route can have its own
    std::string forward;    // default of its servers
    ServiceState state = ServiceState::down;
    std::string reason;
    WallTime since;
    std::uint32_t servers_up = 0;     // without the sorry server
    std::uint32_t servers_total = 0;  // without the sorry server
    std::uint32_t quorum = 0;         // as configured
    bool has_quorum = false;
    std::uint64_t active_connections = 0;
    std::uint64_t inactive_connections = 0;
    std::uint64_t sessions = 0;   // its clients with `persistence`
    std::uint64_t udp_flows = 0;  // the flows that all directors should have; with `one_packet`, its sessions
    Traffic traffic;
    // New connections per second, or requests in the mode http; the oldest first. Empty: all are 0.
    std::vector<std::uint64_t> recent_rates;
    std::optional<FastPath> fast_path;              // absent: not served by our kernel module
    std::optional<IpAddress> unassigned_address;    // an address of it that no virtual router and no interface has
    std::string announced;                          // "announced", "withdrawn", ...; empty without `announce`
    std::optional<std::uint32_t> maglev;            // the checksum of its table; absent: not mh of our kernel module
    std::optional<LateBindingStatus> late_binding;  // absent: not asked for
    std::optional<FullNatStatus> full_nat;          // absent: not used
    bool is_leaving = false;                        // a reload has removed it, and its servers drain
    bool is_active = true;  // false: it exists only on the master, which this director is not; not in the JSON
    std::vector<std::string> served_by{};  // the directors that get its clients, sorted
    std::vector<HttpRoute> routes;
    std::vector<Queue> queues{};  // only of pools that have a limit, or in which a request has waited
    bool is_persistent = false;
    bool merges_slashes = true;
    std::vector<std::string> trusted_proxies{};
    Access access{};
    std::vector<Server> servers;
    // The sum over `routes`, without the errors of routes that take no servers. In TCP and TLS mode: the connections,
    // and those that no server has accepted.
    Responses responses{};
    std::string failure{};         // in TCP and TLS mode: why many connections fail; not in the JSON
    std::optional<Stall> stall{};  // not in the JSON
    std::vector<Alert> alerts{};   // Daemon::alerts has the first of all services; not in the JSON
    std::uint64_t overrides = 0;   // the sum over `servers`; not in the JSON

    [[nodiscard]] bool has_routes() const { return mode == ServiceMode::tls || mode == ServiceMode::http; }

    // Returns the first virtual address, or nothing for a service with a firewall mark.
    [[nodiscard]] std::optional<Endpoint> first_address() const {
        if (addresses.empty()) return std::nullopt;
        return addresses.front();
    }
    friend bool operator==(const Service&, const Service&) = default;
};
using Services = SharedList<Service>;

struct Certificate {     // one that lvsd-proxy uses, or that lvsd has yet to get by ACME
    std::string file{};  // empty: by ACME
    std::vector<std::string> names{};
    std::string issuer{};
    WallTime expires{};        // zero: there is no certificate yet
    std::string director{};    // the director that has read the file, or has ordered the certificate
    WallTime next_order{};     // by ACME: the renewal or the next attempt; zero: as soon as possible
    std::string error{};       // why the file is not usable, or why the last order failed
    bool is_ordering = false;  // an order runs on some director
    friend bool operator==(const Certificate&, const Certificate&) = default;
};

// ---- the whole --------------------------------------------------------------------------------------------

struct Snapshot {
    WallTime taken;
    Daemon daemon;
    Cluster cluster;
    std::vector<Router> routers;  // in the order of the configuration
    Services services;            // in the order of the configuration
    bool server_traffic = true;   // whether metrics and D-Bus objects show the traffic of each server; not in the JSON
    std::vector<Certificate> certificates{};

    // Returns the alerts that this director has itself.
    [[nodiscard]] std::vector<Alert> own_alerts() const;
    [[nodiscard]] bool has_own_alert(AlertKind kind) const;

    // Returns the totals without the figures of the other members.
    [[nodiscard]] const Totals& own_totals() const;

    friend bool operator==(const Snapshot&, const Snapshot&) = default;
};

// One screen of the state. Its size does not depend on the number of services.
enum class SortOrder : std::uint8_t { health, connections, bytes, name };  // the worst or the busiest first
inline constexpr std::array kSortOrders{Word{SortOrder::health, "health"}, Word{SortOrder::connections, "connections"},
                                        Word{SortOrder::bytes, "bytes"}, Word{SortOrder::name, "name"}};
constexpr auto& words(SortOrder) {
    return kSortOrders;
}

struct Selection {
    std::string pattern;  // a shell pattern for the name or the address of a service; empty: all
    SortOrder order = SortOrder::health;
    std::uint32_t first = 0, count = 0;
    bool with_servers = false;
    friend bool operator==(const Selection&, const Selection&) = default;
};
inline const Selection kAllServices{.pattern = "", .count = UINT32_MAX, .with_servers = true};

struct Selected {
    std::vector<std::size_t> positions;  // at most `count` from position `first`, in the selected order
    std::size_t matching = 0;            // services that match the pattern
};
[[nodiscard]] Selected select_services(const Services& services, const Selection& selection);

inline constexpr std::size_t kOverviewCertificates = 10;  // certificates with errors come first, then by expiry
struct Overview : Snapshot {                              // `services` has the selected ones
    std::uint64_t matching = 0;                           // services that match the pattern
};

// Returns the snapshot with only the selected services. They have servers only with `with_servers`. The result has at
// most kOverviewCertificates certificates.
[[nodiscard]] Overview overview_of(const Snapshot& snapshot, const Selection& selection);

// Returns the text that follows the name of a director: "announces 192.0.2.10", "is leaving and announces 192.0.2.10",
// "is starting" or "has left". An empty `announces` is shown as "addresses".
[[nodiscard]] std::string membership_text(Membership membership, std::string_view announces);

// The name in JSON, on D-Bus and in labels. to_string(Family) of lvs_base gives the name for people.
[[nodiscard]] inline std::string_view word(Family family) {
    return family == Family::ipv4 ? "ipv4" : "ipv6";
}

// Returns the name of the value in JSON, on D-Bus and in labels, or "?" if it has none.
template <model::Worded E>
[[nodiscard]] std::string_view word(E value) {
    return to_string(value);
}

// One JSON object on one line. Invalid UTF-8 bytes become U+FFFD. Times are whole microseconds, so they never exceed
// 2^53.
[[nodiscard]] std::string to_json(const Snapshot& snapshot);
[[nodiscard]] std::string to_json(const Overview& overview);

// A part of the state, in the same format.
[[nodiscard]] std::string to_json(const Service& service);
[[nodiscard]] std::string to_json(const Server& server);
[[nodiscard]] std::string to_json(const RouterInstance& instance);
[[nodiscard]] std::string to_json(const Check& check);
[[nodiscard]] std::string to_json(const std::vector<Certificate>& certificates);
[[nodiscard]] std::string to_json(const std::vector<Member>& members);

// Parses the text of to_json(), for lvsctl. Unknown members are skipped and missing ones keep their defaults, so lvsctl
// also works with a newer or older lvsd. Fails with bad_message for a text that is no JSON object, for a member of the
// wrong type or range, and for an unknown name of an enum's value.
[[nodiscard]] Result<Snapshot> parse_json(std::string_view text);

// Parses the JSON of an Overview. It skips unknown members and fails with bad_message, as parse_json() does.
[[nodiscard]] Result<Overview> parse_overview(std::string_view text);

// `text` with U+FFFD in place of every byte that is not part of well-formed UTF-8, of NUL, and of Unicode's
// noncharacters. sd-bus sends none of them.
[[nodiscard]] std::string to_utf8(std::string_view text);

}  // namespace lvs::status
