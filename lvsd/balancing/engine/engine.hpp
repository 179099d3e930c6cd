// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_engine: computes the desired IPVS table. A state machine without clock or I/O.
//
//   configuration ─┐
//   verdicts      ─┤
//   overrides     ─┼─► Engine ─► desired ipvs::Table, the checks that should run, what changed
//   router roles  ─┤
//   kernel table  ─┘
//
// The states of a server
//   starting     no verdict yet. It gets no traffic, unless the kernel's table showed it in use when lvsd
//                started (kernel_seen): a restart of lvsd never takes a working server out.
//   up           its checks pass, all or any of them; without checks it is always up. After an outage
//                it gets its weight in steps over `slow_start`, unless the whole service comes back.
//   down         its checks fail (weight 0, or out of the table, as on_failure says).
//   draining     takes no new connections; leaves the table when the old ones are gone or at the deadline.
//                Servers drain when a reload removes them or their service, or when the operator drains them.
//   drained      the operator has drained it, and its connections have ended.
//                It counts neither for nor against its service.
//   standby      healthy, but not chosen or of a tier that is not needed; or it fails its checks only because it has
//                another role; or the sorry server while it is not needed.
//   sorry        the sorry server, serving because there is no quorum.
// Where weight 0 harms clients, a server without new connections leaves the table at once
// (lvsd/config/model/weight_zero.hpp).
// The first verdict of a check counts at once. For later verdicts the checker applies rise and fall.
//
// A server is ready if it is up, or was in use before its first verdict. The engine uses the ready servers of tier 0,
// and adds further tiers until their weights reach the quorum. Without quorum the sorry server serves instead, if there
// is one.
// The quorum does not depend on the kernel's table, because a router can follow the quorum of a service that itself
// follows a router.
//
// Fitness. A server is good, doubtful or wrong. A doubtful one fails its checks, but nothing shows that it would harm a
// client. A wrong one has another role or the wrong data, and never serves. If a service without routes has neither a
// good server nor a sorry server, its least doubtful servers are its stopgaps, unless their checks have got a "no".
// With fewer good servers than panic_threshold, the least doubtful ones fill the service or each pool up to it.
//
// With `select = "one"` a service has a choice, and no other server is in the table. So a new choice ends the
// connections of the former one at once. choice.cpp has the rules.
//
// Roles. A server that denies the role of the primary loses it without `fall`, if another one reports that role.
// A server that was alive all the time needs no `rise`: a standby, a donor, or one whose check had an obstacle.
// A deposed server is a standby, whatever it says, and so is a primary with the wrong data (positions.cpp). If an obstacle
// hides the stored choice from the first run on, that server has its stored health.
//
// Sessions. With `persistence` or `sticky_cookie`, the connections of a client are one session. Weight 0 stops only new
// sessions, so a failed server with `persistence` leaves the table. A drain waits for the sessions until its deadline;
// without a deadline, until the server has had no connection for `drain_timeout`. A removed server keeps its checks
// meanwhile, as it does in a service with UDP flows. If it has none, as after a restart, it borrows those of a configured
// server. They may not suit it, so they count only once they have passed.
//
// Sparing. With on_failure = remove, a server that is gone or wrong leaves the table at once. Any other doubtful server
// is spared: it stays with weight 0 until another one is chosen, or has passed its checks since the failure.
//
// lvsd-proxy serves a service with routes. Such a service has health, weights and states like any other, but no entry
// in desired(); service_list() gives its weights. With late binding it has an entry too. If a reload ends its late
// binding, the entry stays for the existing connections. A service with `forward = "proxy"` has no entry either. Its
// servers drain and lose their connections as they would in the table: see ServerStatus::may_have_connections.
//
// Each pool has its own quorum and tiers, and can have its own checks. A server is up if it passes the checks of one of
// its pools, and serves if one of its pools needs it. The quorum of the service
// still counts all servers, so one failed pool moves no address.
//
// Ports. If a server follows several listed ports, and a check connects to one of them, each has a health of its own.
// TCP ports without a check over TCP get an implied one. The server is up while one port passes the checks of the file. If
// these only find nobody listening, a port that takes connections is enough. A port that is down leaves its own entry as
// a failed server would, unless it is down on all servers in use. Ranges follow the server.
//
// Superseded. An entry is known by its first port or its mark, so a reload can replace it although its ports are still
// served. It then stays until its connections have ended, with weight 0 and without a deadline. It belongs to its
// service, or else to another that has one of its ports, and follows the health and the drains of that one's servers.
//
// A check with `via = "service"` has a via entry in desired(): an IPVS service for a firewall mark, with only the
// checked server and the forwarding method of that server (via.hpp). Via entries also exist while the service is not
// active, so a backup knows the health of the servers when it takes over.
//
// Ejection. Our kernel module reports servers that refuse connections or do not answer them (on_failure). The engine
// returns the checks to run at once. In a service with `passive_check` and without routes, a server that refused a
// connection or cannot be reached is ejected. It gets no new connections until all of its checks (with require = any:
// one) have passed in runs that began later, or until they mark it down. Ejected servers count for the quorum, and are
// used if no other server can serve. After a check has disproved a report, the server is not ejected again for
// kEjectionHoldOff. A failed run with Run::is_refused ejects the server, too, with either module.
//
// Returns. A server returns when its drain ends, or when an override or its end raises its weight from 0. Its software
// may have been replaced meanwhile, so its health is out of date. Its checks run at once. It gets no new connections,
// and counts for no quorum and no guard, until each has passed or has marked it down in a run that began after the
// return. With require = any, one such pass is enough. Meanwhile it is `starting`, or `down` after a failed run, and
// keeps its connections. If its checks mark it down instead, it is a stopgap only while no other server passes them
// either.
//
// Equal checks of the same target run only once, and all servers that have this check share the result. A check keeps
// its id across reloads as long as a server uses it. A server keeps its state and history across a reload as long as
// its service still has its address. Overrides and roles follow a service, a host name or a router that gets another
// name or address (lvsd/config/model/identity.hpp).
//
// All lookups use keys. A verdict updates only the servers that use the check. A reload compares every service and
// rebuilds only the changed ones, in O(n log n) at most. preview() runs configure() on a copy, so a plan always matches
// the reload.
//
// Files: engine.cpp (verdicts, roles, queries), reload.cpp (a new configuration), leaving.cpp (servers and services
// that it no longer has), preview.cpp, plan.cpp and notice.cpp (the changes that a reload would make), via.cpp (via
// entries), server_selector.cpp (chooses the servers of one service), drain_and_slow_start.cpp (drains, slow start,
// timers), overrides.cpp and override_plan.cpp (overrides), ejection.cpp (failed connections), convert.cpp (IPVS keys
// and settings), choice.cpp (`select = "one"`), pools.cpp (quorum and tiers of pools), findings.cpp (roles, sessions),
// fitness.cpp (stopgaps), positions.cpp (histories and lag of databases), returns.cpp (servers that return),
// path_checks.cpp, ports.cpp (the health of each listed port), superseded.cpp.
//
// Owner: the director.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "ipvs/ipvs.hpp"
#include "lvsd/base/base.hpp"
#include "lvsd/config/model/finding.hpp"
#include "lvsd/config/model/identity.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/config/model/position.hpp"
#include "lvsd/config/model/states.hpp"

namespace lvs::engine {

using model::CheckId;
using model::Health;

// How a check with `via = "service"` reaches its server: `target` is the service's address, and packets with
// this mark go to this server alone.
struct ViaMark {
    std::uint32_t mark = 0;
    IpAddress server;
    model::Forward forward = model::Forward::nat;
    friend bool operator==(const ViaMark&, const ViaMark&) = default;
};

// A check that should run. All servers that have an equal check of the same target share it.
struct CheckWanted {
    CheckId id{};
    Shared<model::Check> check;  // address and port are already in `target`
    Endpoint target;
    std::optional<ViaMark> via_mark = std::nullopt;
    friend bool operator==(const CheckWanted&, const CheckWanted&) = default;
};

// A check through the service that lvsd adds by itself (lvsd/balancing/health/path_checks.hpp).
struct PathCheck {
    CheckId id{};
    model::Check check{};   // with `via = "service"`
    std::string failure{};  // not empty: the server is down for this reason
    friend bool operator==(const PathCheck&, const PathCheck&) = default;
};

using model::ServerState;
using model::ServiceState;
using model::to_string;

// ---- overrides set by operators ---------------------------------------------------------------------------

using ServerId = std::pair<std::string, Endpoint>;  // service, server

struct AdminOverride {  // a drain by an operator
    std::string reason;
    std::optional<Time> expires;   // the override ends at this time
    std::optional<Time> deadline;  // connections left then are cut
    std::uint64_t order = 0;       // the cluster's order that it follows; 0: only this director has it
    bool is_limited = false;       // a user of `may_drain` has given it, so such a user may change it
    friend bool operator==(const AdminOverride&, const AdminOverride&) = default;
};
struct WeightOverride {
    Weight weight = Weight::of(1);
    std::string reason;
    std::optional<Time> expires;
    std::uint64_t order = 0;  // the cluster's order that it follows; 0: only this director has it
    friend bool operator==(const WeightOverride&, const WeightOverride&) = default;
};
struct Overrides {
    std::optional<AdminOverride> admin;
    std::optional<WeightOverride> weight;
    std::string host{};  // the server's host name: the overrides follow it to another address; empty: it has none
    std::optional<Time> returned{};  // the server has returned at this time, and still waits for its checks
    [[nodiscard]] bool empty() const { return !admin && !weight && !returned; }
    friend bool operator==(const Overrides&, const Overrides&) = default;
};
using OverrideMap = std::map<ServerId, Overrides>;

// ---- from one lvsd to the next ----------------------------------------------------------------------------

using ServiceIdentity = model::Identity<ipvs::ServiceKey>;

// Returns the name and the IPVS keys of each service, in the same order.
[[nodiscard]] std::vector<ServiceIdentity> identities_of(const std::vector<model::VirtualService>& services);

struct KnownService {
    ServiceIdentity identity;
    Duration drain_timeout{};
    bool is_leaving = false;                   // a reload has removed it
    std::vector<ipvs::ServiceMatch> ranges{};  // the ports on which its entries may have connections
    friend bool operator==(const KnownService&, const KnownService&) = default;
};

struct Choice {  // the server of a service with `select = "one"`
    Endpoint server;
    std::string host{};  // its host name: the choice follows it to another address; empty: it has none
    friend bool operator==(const Choice&, const Choice&) = default;
};

struct Holder {  // the server that has had the clients last
    Endpoint server;
    model::Position position;  // the newest one
    // The former holder, unless its old data could be taken for the folder of this one.
    std::optional<Endpoint> distinct_predecessor{};
    bool has_only_inherited = false;  // `position` is still the one with which it has taken over
    friend bool operator==(const Holder&, const Holder&) = default;
};

// The choice of one service, as one lvsd leaves it to the next.
struct KnownChoice {
    std::string service;
    ipvs::ServiceKey key;  // one of the service's
    Choice choice;
    bool is_healthy = false;
    std::optional<Choice> primary{};  // the choice that Engine::confirm_primary() has last remembered
    bool is_in_doubt = false;         // `choice` may be a former primary
    std::optional<Holder> holder{};
    friend bool operator==(const KnownChoice&, const KnownChoice&) = default;
};

// A drain without an override, or a slow start.
struct ServerTimer {
    ipvs::ServiceKey service;
    Endpoint server;
    bool is_drain = false;
    Time time{};  // when the drain ends at the latest, or when the slow start began
    friend bool operator==(const ServerTimer&, const ServerTimer&) = default;
};

// ---- from the master to its backups -----------------------------------------------------------------------

struct Drain {  // enough to put a server that the configuration lacks into the table
    model::Forward forward = model::Forward::nat;
    bool follows_port = false;
    std::optional<Time> deadline{};
    friend bool operator==(const Drain&, const Drain&) = default;
};
using Drains = std::map<std::string, std::map<Endpoint, Drain>>;  // by service and server

// ---- changes ----------------------------------------------------------------------------------------------

// Changes for the log and D-Bus, in the order in which they happened.
struct ServerChanged {
    std::string service;
    Endpoint server;
    bool is_sorry = false;
    ServerState from = ServerState::starting;
    ServerState to = ServerState::starting;
    std::string reason;
    bool is_transition = false;  // the director sets it, for notify programs
};
struct ServiceChanged {
    std::string service;
    ServiceState from = ServiceState::down;
    ServiceState to = ServiceState::down;
    std::string reason;       // "2 of 3 servers up"
    bool is_initial = false;  // the service is new, and gets the first verdicts of its servers
};
struct QuorumChanged {
    std::string service;
    bool held = false;
    std::string reason;          // "weight 1, needs 2"
    bool is_transition = false;  // the director sets it, for notify programs
};
struct PanicChanged {  // the service falls below its panic threshold, or reaches it again
    std::string service;
    bool panics = false;
    std::string reason;
};
struct OverrideEnded {
    ServerId server;
    std::string what;         // "weight" or "draining"
    bool has_expired = true;  // false: its service is gone, and another service has taken the name
};
struct OverrideMoved {  // the service has another name, or the host name another address
    ServerId server;
    ServerId former;
};
struct ServerFailed {  // client connections failed; sent again only after a time without reports
    std::string service;
    Endpoint server;
    std::string reason;  // "refused a connection"
};
using Change = std::variant<ServerChanged, ServiceChanged, QuorumChanged, PanicChanged, OverrideEnded, OverrideMoved,
                            ServerFailed>;
using Changes = std::vector<Change>;

// ---- status -----------------------------------------------------------------------------------------------

// The answer of a server to a check of its role.
enum class Role : std::uint8_t {
    unknown,
    primary,  // the check passes, and no other server should pass it
    other,    // the check fails only because of the role
};

// The word of the last run on whether a server is the primary.
enum class PrimaryEvidence : std::uint8_t {
    none,  // no check asks for that
    denied,
    remembered,  // the run got no answer
    own,
    named,  // by its cluster manager
};

struct DrainStatus {
    Time since{};
    std::optional<Time> deadline;
    std::optional<std::uint32_t> connections;  // remaining connections, as last counted
};
struct PoolFault {
    Health health = Health::down;  // or unknown
    std::string reason;
};
struct ServerStatus {
    Endpoint address;
    bool is_sorry = false;
    bool is_leaving = false;  // no longer in the configuration
    std::uint8_t tier = 0;
    std::map<std::size_t, std::uint8_t> pool_tiers;  // by pool; empty unless the pools differ in it
    ServerState state = ServerState::starting;
    std::string reason;
    Time since{};
    std::int32_t weight = 1;            // configured
    std::int32_t effective_weight = 0;  // desired in the kernel; 0 also when out of the table
    model::Forward forward = model::Forward::nat;
    bool follows_port = false;          // uses the port that the client connected to
    bool may_have_connections = false;  // only with `forward = "proxy"`: IPVS would have it in the table
    std::vector<CheckId> checks;
    std::map<std::size_t, PoolFault> failed_pools;      // it is up, but the checks of these pools do not pass
    std::map<std::uint16_t, std::string> failed_ports;  // it is up, but these listed ports are down, for this reason
    std::set<std::uint16_t> closed_ports;        // ports that are down here, and whose clients go to another server
    std::optional<std::uint16_t> asked_percent;  // the percentage of its weight that its checks request
    Role role = Role::unknown;
    PrimaryEvidence evidence = PrimaryEvidence::none;
    // If the last run has found this: a time at which it was true.
    std::optional<Time> seen_as_replica, named_by_manager;
    // It is equal for servers that are only different ways to one database. 0: no check asks for the primary.
    std::uint64_t process = 0;
    model::Lineage lineage = model::Lineage::unknown;  // only for a primary that is not the holder; see positions.cpp
    bool is_stray_replica = false;                     // its position shows that it does not copy the holder
    std::optional<Endpoint> deposed_by;                // see Engine::set_deposed()
    std::string obstacle;                   // the reason of a check that has one (model::is_obstacle()); empty: none
    std::optional<CheckId> hindered_check;  // that check
    bool is_healthy = false;                // by its checks, whatever its state
    bool is_last_resort = false;            // a stopgap that answers its checks, so it counts as ready
    bool is_displaced = false;  // its service selects one server, and this is another: it must have no connections
    bool has_sessions = false;  // it drains, and still gets the connections and requests of its sessions
    std::optional<DrainStatus> drain;
    Overrides overrides;

    // Returns whether it must not serve, although it may say that it is the primary.
    [[nodiscard]] bool is_fenced() const { return deposed_by || is_wrong(lineage); }

    // Returns the tier that the server has in this pool of its service.
    [[nodiscard]] std::uint8_t tier_in(std::size_t pool) const {
        const auto found = pool_tiers.find(pool);
        return found == pool_tiers.end() ? tier : found->second;
    }
};

// Returns the key of the server in the IPVS service `key`. That is its address, but with the port of `key` if the
// server follows the service's port. A firewall mark has port 0.
[[nodiscard]] ipvs::DestKey dest_key(const ipvs::ServiceKey& key, const ServerStatus& server);

// The state of a service's late binding. With `closed` the entry stays, and lvsd-proxy gets all new connections.
enum class Late : std::uint8_t { no, open, closed };

// The kernel's support for late binding. With `existing_only` it keeps the bound connections, but binds no new ones.
enum class LateBindingSupport : std::uint8_t { none, existing_only, all };

struct PoolStatus {
    bool has_quorum = false;
    std::uint8_t last_tier = 0;  // it needs the tiers up to this one
    friend bool operator==(const PoolStatus&, const PoolStatus&) = default;
};

// A server has got the clients although it lacks writes that lvsd has seen. ServiceStatus has it for kDataLossShown.
struct DataLoss {
    Endpoint server;
    Time since{};
    model::Lineage lineage = model::Lineage::behind;  // or worse
    model::Gap gap{};                                 // only with Lineage::behind
    friend bool operator==(const DataLoss&, const DataLoss&) = default;
};
inline constexpr Duration kDataLossShown = std::chrono::minutes(15);

// A listed port that is down on all servers in use.
struct DeadPort {
    std::uint16_t port = 0;
    std::optional<Family> family;  // set in a service of both families: only these servers are meant
    friend bool operator==(const DeadPort&, const DeadPort&) = default;
};

struct ServiceStatus {
    const model::VirtualService* config = nullptr;  // valid until the next configure()
    std::vector<ipvs::ServiceKey> keys;             // service_keys(), and then `superseded`
    std::set<ipvs::ServiceKey> superseded;
    ipvs::ServiceKey key;  // the first of `keys`
    ServiceState state = ServiceState::down;
    std::string reason;
    Time since{};
    bool has_quorum = false;
    bool panics = false;
    bool is_active = true;     // false: it follows a router that is not master here
    bool is_leaving = false;   // no longer in the configuration
    bool is_in_doubt = false;  // `choice` may be a former primary, so no server serves; see choice.cpp
    Late late = Late::no;
    std::uint32_t servers_up = 0;   // with the standbys
    std::optional<Choice> choice;   // it stays while no server can serve
    std::optional<Choice> primary;  // see Engine::confirm_primary()
    std::optional<Holder> holder;   // absent: its position is unknown
    std::optional<DataLoss> data_loss;
    std::vector<ServerStatus> servers;  // in file order, then the sorry server, then removed servers that drain
    std::vector<PoolStatus> pools;      // parallel to config->pools
    std::vector<std::vector<std::size_t>> pool_servers;  // for each pool, the positions in `servers`
    std::set<std::size_t> sticky_pools;                  // they have sessions; a service without routes is pool 0
    bool has_sorry_pools = false;                        // the sorry server takes the pools without a quorum
    std::vector<DeadPort> dead_ports;
    std::set<std::uint16_t> scattered_ports;  // some servers lack them, and no server has all ports
    std::uint64_t generation = 0;             // rises when it or one of its servers may have changed

    // Returns the keys that take new clients.
    [[nodiscard]] std::vector<ipvs::ServiceKey> configured_keys() const {
        return {keys.begin(), keys.end() - std::ssize(superseded)};
    }

    // Returns whether IPVS forwards for this service, alone or by late binding. It need not be active.
    [[nodiscard]] bool uses_ipvs() const { return config->runs_on(model::Planes::ipvs) || late != Late::no; }

    // Returns whether a failed server leaves the table, in place of getting weight 0. IPVS cannot end the sessions of a
    // server in any other way.
    [[nodiscard]] bool removes_failed() const {
        const bool has_templates = config->runs_on(model::Planes::ipvs) && !sticky_pools.empty();
        return has_templates || config->on_failure == model::OnFailure::remove;
    }

    // Whether a pool uses this one of its servers, if the server has a weight.
    [[nodiscard]] bool uses(std::size_t pool, const ServerStatus& server) const {
        return panics || (server.tier_in(pool) <= pools[pool].last_tier &&
                          (pools[pool].has_quorum || !has_sorry_pools) && !server.failed_pools.contains(pool));
    }
};

// Returns whether both servers have the same key in each entry of `service`. To IPVS they are then one server, although
// the address of one that follows the ports changes with the first port.
[[nodiscard]] bool is_same_dest(const ServiceStatus& service, const ServerStatus& one, const ServerStatus& other);

// Returns the number of databases among the servers that `counts` accepts. Several ports of one count once.
[[nodiscard]] std::size_t count_databases(const ServiceStatus& service,
                                          const std::function<bool(const ServerStatus&)>& counts);

// Returns whether a cluster manager names exactly one database as the primary.
[[nodiscard]] bool has_one_named_primary(const ServiceStatus& service);

struct ChangedPools {
    const ServiceStatus* service = nullptr;
    std::set<std::size_t> pools;  // positions; a service without routes is pool 0
};

// Whether connections may drain on an address that the service has lost. With `select = "one"` they would not follow
// the next change of the server, and there would be two writers.
[[nodiscard]] inline bool outlives_removal(const model::VirtualService& service) {
    return service.select != model::Select::one;
}

// The health that a check reports for its target.
struct Verdict {
    bool up = false;
    std::string_view reason;
    std::optional<std::uint16_t> weight_percent = std::nullopt;  // the share of its weight that the server requests
    bool is_assumed = false;  // from `start` in the configuration: the check has not run yet
    Role role = Role::unknown;
    model::Finding finding{};
    std::optional<model::Position> position{};
};

struct Run {  // one run of a check
    Time began{};
    bool passed = false;
    bool is_refused = false;                    // with `watch`: the server has refused the idle connection
    std::string failure{};                      // why it has failed
    std::optional<model::Position> position{};  // from the last run that got an answer
};

// The changes a configuration would make, by service key; absent: the key is removed.
using Patch = std::map<ipvs::ServiceKey, std::optional<ipvs::Service>>;

struct Trial {  // one run of a check that only a new configuration has
    CheckWanted check;
    bool passed = false;
    std::string reason;
    std::optional<std::uint16_t> weight_percent{};
};
class Engine;

// The changes that a reload would make, as Engine::preview() finds them.
struct Preview {
    std::shared_ptr<const Engine> after;  // the engine after the reload and the trials; null: no service changes
    model::Predecessors predecessors;     // one for each new service
    Patch patch;
    std::map<ipvs::ServiceKey, std::string> vias;  // the via entries in `patch`, with their names from via()
    std::vector<ServerId> added, removed;          // without the servers of added or removed services
    OverrideMap revived;                           // overrides of absent servers that the configuration brings back
    std::size_t servers_before = 0;                // servers in the current configuration
    std::size_t servers_removed = 0;               // including the servers of removed services
};

class Engine {
public:
    Engine();
    ~Engine();
    Engine(Engine&&) noexcept;
    Engine& operator=(Engine&&) noexcept;

    // Replaces the configuration. Servers and checks that stay keep their health.
    void configure(Time now, model::Config config, Changes& out);

    // Replaces one service by one that differs only in its servers, as configure() would. The work does not depend on
    // the other services. It throws std::out_of_range if no service has that name.
    void set_servers(Time now, model::VirtualService service, Changes& out);

    // Returns the changes that configure() would make to the desired table. `trials` become verdicts of Preview::after.
    [[nodiscard]] Preview preview(Time now, const model::Config& config, const std::vector<Trial>& trials = {}) const;

    // Returns a configured service as it would be if its servers had the overrides `wanted`. It ignores other services.
    // A server that `wanted` lacks keeps its overrides. It throws std::out_of_range if `name` is not configured.
    [[nodiscard]] ServiceStatus preview_overrides(Time now, const std::string& name, const OverrideMap& wanted) const;

    // Takes the kernel's table as it was before this process changed it.
    // Call this before the first configure(), or never.
    void kernel_seen(const ipvs::Table& table);

    // Takes the state of the former lvsd. Call this before the first configure(), or never. Entries of `owned` that the
    // configuration lacks drain like removed services.
    void restore(std::vector<KnownService> services, OverrideMap overrides, ipvs::Owned owned);

    // Takes the choices of the former lvsd. Call this before the first configure(), or never.
    void restore_choices(std::vector<KnownChoice> choices);

    // Continues the drains and slow starts of the former lvsd. Call this after the first configure().
    void resume(Time now, const std::vector<ServerTimer>& timers, Changes& out);

    // Takes the connection counts of draining servers from the kernel's table. `fresh`: the services that were just
    // read; absent: all. The counts of other services can be older than the drain.
    void on_kernel(Time now, const ipvs::Table& table, Changes& out, const ipvs::Scope& fresh = std::nullopt);

    struct RequestCount {
        std::uint32_t active = 0;
        std::uint64_t total = 0;     // all that have ever begun
        std::uint32_t sessions = 0;  // its clients with `persistence`
    };
    using Requests = std::function<RequestCount(const std::string& service, const Endpoint& server)>;

    // Takes the request counts of draining servers from lvsd-proxy. The counts may be a second old. Returns false if no
    // server of a service in lvsd-proxy drains.
    bool on_proxy(Time now, const Requests& requests, Changes& out);

    // Takes the verdict of a check. Unknown ids are ignored: a verdict can arrive after a reload has removed its check.
    void on_verdict(Time now, CheckId id, const Verdict& verdict, Changes& out);
    void on_verdict(Time now, CheckId id, bool up, std::string_view reason, Changes& out) {
        on_verdict(now, id, Verdict{up, reason}, out);
    }

    // A check ran again and has another reason for the same state. Changes only the reasons in services().
    void on_reason(CheckId id, bool up, std::string_view reason);

    // Takes the module's report of failed connections to a server, and may eject the server. Returns the checks to run
    // at once: none if the server is unknown or not ready. Without a new ejection, it returns a check at most once a
    // second.
    [[nodiscard]] std::vector<CheckId> on_failure(Time now, const ipvs::FailureReport& report, Changes& out);

    // Takes one run of a check, whether that changed the health or not. It can begin or end an ejection, and end the
    // wait of a server that returns. An unknown id is ignored.
    void on_run(Time now, CheckId id, const Run& run, Changes& out);

    // Records whether this director is master of a virtual router for a family. The services with `active = "master"`
    // that follow this router enter or leave desired().
    void on_role(Time now, std::string_view router, Family family, bool is_master, Changes& out);

    // Sets how far the kernel supports late binding for one family.
    void on_late_binding(Time now, Family family, LateBindingSupport support, Changes& out);

    // Makes `server` the choice of this service, whatever its health. Absent, or no server of it: the engine chooses.
    // `is_backup`: the clients are on another director, so a failure of `server` here does not make the service down.
    // An unknown service is ignored.
    void follow(Time now, std::string_view service, std::optional<Endpoint> server, bool is_backup, Changes& out);

    // Takes all drains that run on the masters of services for which this director is a backup. Such a drain does not end
    // here, and goes on if it has ended. A server that the service lacks joins it as a removed one. It ignores unknown
    // services, and configured servers that do not drain here.
    void follow_drains(Time now, const Drains& drains, Changes& out);

    // Remembers the present choice as ServiceStatus::primary, also through reloads.
    // An unknown service is ignored.
    void confirm_primary(std::string_view service);

    // Sets all deposed servers of a service with `select = "one"`. They get no connections. `deposed` maps each of them
    // to its successor. An unknown service or server is ignored.
    void set_deposed(Time now, std::string_view name, const std::map<Endpoint, Endpoint>& deposed, Changes& out);

    // Lets a primary with the wrong data be chosen, until the service has another holder. It does nothing for any other
    // server. A deposed server that set_deposed() no longer lists needs no such call.
    void reinstate(Time now, const ServerId& server, Changes& out);

    // Replaces all path checks. Each gets a via entry in desired(), and a server with a failure is doubtful. Returns the
    // checks to run, without those of unknown servers. The caller judges their results. Call it again after configure().
    [[nodiscard]] std::vector<CheckWanted> set_path_checks(Time now, const std::map<ServerId, PathCheck>& checks,
                                                           Changes& out);

    // Returns the checks that should run at once, because of the verdicts and returns since the last call.
    [[nodiscard]] std::vector<CheckId> take_urgent_checks();

    // With true, every service keeps its choice or stays without one, because the configuration still lacks servers.
    void defer_choices(Time now, bool defers, Changes& out);

    // Drains the server as an operator's override. An absent `value` removes the override. An override for an unknown
    // server takes effect when the server appears.
    void set_admin(Time now, const ServerId& server, std::optional<AdminOverride> value, Changes& out);

    // Sets the operator's weight for the server, in place of the configured one. An absent `value` removes the
    // override. An override for an unknown server takes effect when the server appears.
    void set_weight(Time now, const ServerId& server, std::optional<WeightOverride> value, Changes& out);

    // Makes the checks of a server urgent, but each at most once a second. An unknown server is ignored.
    void hurry(Time now, const ServerId& server);

    // Returns why the server is not fit for clients, judged only by runs that began at `since` or later. The text is
    // empty if it is fit, has another role, or is not configured.
    [[nodiscard]] std::string why_unfit(const ServerId& server, Time since) const;

    // Ends the overrides and drains that are due, and takes the next steps of slow starts.
    void advance(Time now, Changes& out);

    // Returns when advance() is due next, or nothing if no timer runs.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Rises whenever the state or the weight of a server may have changed.
    [[nodiscard]] std::uint64_t generation() const;

    // Rises with generation(), and whenever is_in_transition() changes for a check.
    [[nodiscard]] std::uint64_t run_generation() const;

    // Returns the IPVS table that the kernel should have now, including via entries and removed services that drain.
    [[nodiscard]] const ipvs::Table& desired() const;

    // Returns the keys of desired() that have changed since the last call.
    // It includes the keys of removed entries, and may include an entry that was written again unchanged.
    [[nodiscard]] std::set<ipvs::ServiceKey> take_dirty();

    // Returns each proxied service of service_list(), with the pools whose servers may have changed
    // since the last call.
    [[nodiscard]] std::vector<ChangedPools> take_changed_pools();

    // Returns the services with draining servers. Read them from the kernel soon, and call on_kernel().
    [[nodiscard]] std::set<ipvs::ServiceKey> draining() const;

    // Returns the running drains of the configured services that IPVS forwards for.
    [[nodiscard]] Drains drains() const;

    // Rises when a server enters desired() that was left out before. Meanwhile another director may have given it clients.
    [[nodiscard]] std::uint64_t reentries() const;

    // Returns whether any server has a drain that has not ended, by an operator or after a reload, or an entry is superseded.
    [[nodiscard]] bool has_drains() const;

    // Returns whether the server is configured, and has a drain that has not ended.
    [[nodiscard]] bool awaits_connections(const ServerId& server) const;

    // Returns the checks that should run, sorted by id.
    [[nodiscard]] std::vector<CheckWanted> checks() const;

    // Returns the ids of the checks that have come, changed or gone since the last call.
    [[nodiscard]] std::set<CheckId> take_changed_checks();

    // Returns whether take_changed_checks() has any.
    [[nodiscard]] bool has_changed_checks() const;

    // Returns the check with this id, or null if there is none.
    [[nodiscard]] const CheckWanted* check(CheckId id) const;

    // Returns the time from the check's first failed run to its verdict "down". It is 0 for a check that is not down.
    [[nodiscard]] Duration fell_after(CheckId id) const;

    // Returns whether the check's last run contradicts its verdict, so that `fall` or `rise` is being counted. It
    // returns false for an unknown id.
    [[nodiscard]] bool is_in_transition(CheckId id) const;

    // Returns whether the check has had a verdict, even an assumed one. It returns false for an unknown id.
    [[nodiscard]] bool has_verdict(CheckId id) const;

    // Returns whether a check with the id of `wanted` exists, and has the same target and settings.
    [[nodiscard]] bool has_check(const CheckWanted& wanted) const;

    // Returns the name of a via entry of desired(), such as "the check of 10.0.0.11:80 through web". Returns null if
    // `key` is no via entry.
    [[nodiscard]] const std::string* via(const ipvs::ServiceKey& key) const;

    // Returns the number of via entries.
    [[nodiscard]] std::size_t vias() const;

    // Returns a number that rises when a via entry comes or goes.
    [[nodiscard]] std::uint64_t via_generation() const;

    // Returns whether a check still lacks its first verdict.
    [[nodiscard]] bool is_waiting_for_verdicts() const;

    // Returns whether the kernel supports late binding and a service uses it, even if only for its existing
    // connections.
    [[nodiscard]] bool binds_late() const;

    // Returns the configuration of the last configure(). It is empty before the first.
    [[nodiscard]] const model::Config& config() const;

    // Returns the role that on_role() has reported. It returns false for an unknown router.
    [[nodiscard]] bool is_master(std::string_view router, Family family) const;

    [[nodiscard]] bool is_master(std::string_view router) const;              // in at least one family
    [[nodiscard]] const ServiceStatus* service(std::string_view name) const;  // null: it is not configured

    // Returns whether the configuration has this server, also as a sorry server. A removed one that drains does not
    // count.
    [[nodiscard]] bool has_server(const ServerId& server) const;

    // Returns the status of such a server, or null.
    [[nodiscard]] const ServerStatus* server(const ServerId& server) const;

    // Returns the position of a service in config(). It throws std::out_of_range if it is not configured.
    [[nodiscard]] std::size_t service_position(const std::string& service) const;

    // Returns all services, including removed ones that drain, for restore() in the next lvsd.
    [[nodiscard]] std::vector<KnownService> known_services() const;

    // Returns the running slow starts, and the deadlines of drains without an override, for resume() in the next lvsd.
    [[nodiscard]] std::vector<ServerTimer> timers() const;

    // Returns all overrides, including those of servers that are not configured.
    [[nodiscard]] const OverrideMap& overrides() const;

    // Returns a copy of each service's status: first in the order of the file, then the removed services that drain.
    [[nodiscard]] std::vector<ServiceStatus> services() const;

    // Returns the same as services() without a copy. The pointers are never null, and valid until the engine changes.
    [[nodiscard]] std::vector<const ServiceStatus*> service_list() const;

private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

// Scales a weight of the server, such as its effective one, to a pool that gives it a `weight` of its own. The
// operator's weight is not scaled, but 0 in a pool stays 0.
[[nodiscard]] std::int32_t weight_in_pool(const model::PoolServer& use, const ServerStatus& server,
                                          std::int32_t weight);

}  // namespace lvs::engine
