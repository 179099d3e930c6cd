// SPDX-License-Identifier: GPL-2.0-or-later
//
// The engine's data about a service and its servers, and the ServerSelector that decides which servers are used.
// Private to lvs_engine.
//
// The ServerSelector works in two steps, so that a verdict costs little in a service with many servers.
// update_server() takes one server and updates the sums of its service. update_service() uses the sums to choose the
// servers in use (Mode). It updates all servers of the service only if the mode has changed or removed servers drain.
#pragma once

#include <array>
#include <span>
#include <tuple>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/balancing/engine/via.hpp"
#include "lvsd/config/model/lag_meter.hpp"

namespace lvs::engine {

inline constexpr std::size_t kTiers = 16;
inline constexpr int kRampSteps = 10;
// A drain ends after a TCP server had no established connections for this time: the kernel does not count connections
// that are being set up.
inline constexpr Duration kQuietTime = std::chrono::seconds(3);

// The kernel's module tells the backup of a new connection only after 2 to 3 s (findings/ipvs-sync-delay.sh).
inline constexpr Duration kSyncDelay = std::chrono::seconds(5);

// A server is not ejected for this long after a check has disproved a report.
inline constexpr Duration kEjectionHoldOff = std::chrono::seconds(30);
// A check that runs because of reports runs at most this often.
inline constexpr Duration kUrgentPause = std::chrono::seconds(1);
// After this time without reports, the next report causes a new ServerFailed.
inline constexpr Duration kStreakTimeout = std::chrono::seconds(10);

enum class Eligibility : std::uint8_t {
    out,      // not counted: leaving, taken out by the operator, or returned and not checked yet
    unknown,  // no verdict yet
    ready,
    down,
};

struct Ejection {
    Time since{};
    std::vector<CheckId> open;  // checks that have not passed since
    bool is_proved = false;     // one of them has failed since
};

struct Failures {  // failed connections, as our kernel module reports them
    std::optional<Ejection> ejection;
    std::string reason;    // "refused 12 connections in 40ms"
    Time first{}, last{};  // times of the first and the last report of the current streak
    std::uint32_t streak = 0;
    std::optional<Time> disproved;  // when a check disproved a report
};

struct Sessions {                // the sessions of a draining server
    std::uint64_t requests = 0;  // all its connections or requests so far, as counted at `last_request`
    Time last_request{};
    bool have_ended = false;
};

struct PoolChecks {
    std::vector<CheckId> ids;
    Health health = Health::unknown;
};

// A check that connects to one of the listed ports of its service.
struct PortCheck {
    CheckId id{};
    std::uint16_t port = 0;
    bool is_implied = false;  // lvsd has added it, because no check of the file has this port
};

// A server is good, wrong, or doubtful in one of the four ways between them. A later value is worse.
enum class Fitness : std::uint8_t {
    good,      // no check speaks against it
    impaired,  // it answers: a Galera donor, a replica without a primary, or a server that refuses the check
    silent,    // it takes connections, but the answer comes too late
    unfit,     // a check has got the wrong answer, or its agent is gone
    gone,      // its own port takes no connection
    wrong,     // it has another role, is outside its group, or has the wrong data
};

struct Unconfirmed {          // why recent runs do not confirm the health of a server
    bool has_failed = false;  // false: a run is missing
    std::string reason;
};

struct Server {
    ipvs::DestSettings dest;  // all but the weight
    bool needs_any = false;   // one passing check is enough; false: all must pass
    bool in_use = false;      // served by the kernel when lvsd started
    bool is_back = false;     // was still in the table when a reload added it, and has no verdict yet
    bool is_first = false;    // in the first configuration, and has not served yet: no new slow start
    Eligibility eligibility = Eligibility::unknown;
    Health health = Health::unknown;
    std::string reason;       // the reason from the deciding check
    bool is_assumed = false;  // that check has not run yet
    bool says_no = false;     // that check gets an answer, but the wrong one
    bool serves = false;
    bool drained = false;
    bool drains_on_master = false;    // see Engine::follow_drains()
    std::optional<Time> quiet_since;  // draining, and no established connections
    std::optional<Time> ramp_since;
    std::uint32_t proxied = 0;  // draining, with late binding: its requests in lvsd-proxy
    Sessions sessions;
    std::map<std::size_t, PoolChecks> pool_checks;  // by pool; empty unless its pools check it differently
    std::vector<PortCheck> port_checks;             // empty unless its ports have a health of their own
    Failures failures;
    Fitness fitness = Fitness::good;
    bool is_wavering = false;                      // the last run of a check has failed
    bool had_other_role = false;                   // by the last answer that named its role
    bool was_replica = false;                      // it copied the holder when its role was last seen
    bool is_reinstated = false;                    // an operator accepts its data
    bool has_left_holder = false;                  // it has taken writes beside the working holder
    std::optional<std::uint64_t> foreign_process;  // this process of it has had other data than the holder
    std::optional<model::LagMeter> lag;
    bool is_late = false;      // by `lag`
    std::string path_failure;  // PathCheck::failure
    bool was_healthy = false;  // the stored choice, or a named primary, until all its checks have got an answer
    bool may_have_sessions = false;
    bool was_absent = false;           // from the table, at its last update
    bool has_unproved_checks = false;  // it has borrowed its checks, and they have not passed yet
    std::optional<Time> spared_since;
    std::optional<Unconfirmed> unconfirmed;  // only with Overrides::returned
};

// The counts over the servers of one service. The ServerSelector updates them with each server.
struct Sums {
    std::size_t total = 0;    // neither sorry nor out
    std::size_t unknown = 0;  // Eligibility::unknown
    std::size_t ready = 0;
    std::size_t good = 0;  // ready, and no last resort
    std::size_t up = 0;    // passed their checks
    std::size_t other_role = 0;
    std::size_t partly_down = 0;  // ready, but down in some of their pools
    std::size_t serving = 0;
    std::size_t ejected = 0;               // ready servers that are ejected
    std::size_t usable = 0;                // good servers that have a weight
    std::size_t primaries = 0, named = 0;  // usable servers with at least this PrimaryEvidence
    std::array<std::int64_t, kTiers> ready_weight{};
    std::map<std::uint16_t, std::size_t> failed_ports;  // by port: the ready servers on which it is down, at least one
};

// The listed ports of the servers that share the same clients.
struct PortSupply {
    std::set<std::uint16_t> dead_ports;  // they are down on all servers in use
    bool has_whole_server = false;       // a server on which no port is down can serve
    friend bool operator==(const PortSupply&, const PortSupply&) = default;
};

// The decisions about a whole service, from which the use of each server follows.
struct Mode {
    bool quorum = false;
    bool panic = false;
    bool sorry = false;
    bool sorry_pools = false;  // ServiceStatus::has_sorry_pools
    std::size_t last_tier = 0;
    bool avoids_ejected = false;                        // a server that is not ejected can serve
    std::map<std::optional<Family>, PortSupply> ports;  // by only_family(); empty while no port is down
    friend bool operator==(const Mode&, const Mode&) = default;
};

struct PoolIndex {
    std::vector<std::vector<std::size_t>> pools_of;  // by configured server; empty in a service without routes
    std::size_t without_quorum = 0;                  // the number of such pools
    std::set<std::size_t> changed;                   // see Engine::take_changed_pools()
};

struct Service {
    std::uint64_t serial = 0;  // orders services independently of their memory addresses
    ServiceStatus status;
    std::vector<Server> servers;  // parallel to status.servers
    std::optional<std::size_t> sorry;
    std::size_t configured = 0;  // servers[0, configured) are the configured ones, without the sorry server
    Sums sums;
    PrimaryEvidence best_evidence = PrimaryEvidence::none;  // see best_evidence_in()
    Mode mode;
    std::set<std::size_t> stopgaps;  // positions in `servers`; see find_stopgaps()
    std::set<std::size_t> spared;    // positions in `servers`; empty with `select = "one"`
    PoolIndex pools;
    bool has_positions = false;      // a check of its servers has reported one
    std::optional<Holder> recorded;  // ServiceStatus::holder, when it has last raised the engine's generation
    Time next_record{};
    bool is_evaluated = false;
    bool has_started = false;          // the health of all its servers has once been known
    std::optional<Endpoint> followed;  // see Engine::follow()
    bool follows_as_backup = false;
    bool awaits_healthy_choice = false;  // the stored choice was healthy, and its name has no address yet
    bool is_deferred = false;            // see Engine::defer_choices()
    std::optional<Time> revived;         // when the first server came back after an outage
    std::optional<Time> due;             // the time of the next drain timeout or slow start step
    std::shared_ptr<const model::VirtualService> leaving;  // the last configuration of a removed service
    std::optional<ipvs::ServiceSettings> found;            // a removed service of the former lvsd: its entry's settings
    std::map<Endpoint, std::size_t> index;                 // positions in `servers`, without leaving servers

    // Returns whether `servers` has removed servers that still drain.
    [[nodiscard]] bool has_leaving() const { return servers.size() > configured + (sorry ? 1 : 0); }
};

struct BySerial {
    bool operator()(const Service* a, const Service* b) const { return a->serial < b->serial; }
};

// One check, with its last results and the servers that share it.
struct CheckSlot {
    CheckWanted wanted;
    std::optional<ViaKey> via;
    Health state = Health::unknown;
    bool is_assumed = false;  // `state` is assumed: the check has not run yet
    std::string reason;
    std::optional<std::uint16_t> percent;
    Role role = Role::unknown;
    model::Finding finding;
    Time found = Time::min();                 // `finding` was true at this time
    std::optional<model::Position> position;  // it outlasts single runs without an answer
    model::ReportedRole position_role{};      // the role that came with `position`
    Time position_role_since{};
    Time position_read{}, position_received{};  // the server had `position` at some time between these
    std::optional<Run> last_run;
    std::optional<Time> failing_since;  // the start of the first run in the present series of failures
    Time last_failure = Time::min();    // the end of the last failed run
    Duration fell_after{};              // see Engine::fell_after()
    bool wants_primary = false;
    bool is_ahead = false;  // `state` is up, while the checker still waits for `rise`
    bool is_donor = false;
    bool is_unanswered = false;                                       // only an obstacle speaks against the server
    std::optional<Time> hurried;                                      // when the engine last made it run at once
    std::map<std::pair<std::uint64_t, std::size_t>, Service*> users;  // by serial and index
    std::map<std::uint64_t, Service*> leaving_users;  // by serial: services in which a removed server still has it
};

using Slots = std::map<CheckId, CheckSlot>;

struct PathEntry {  // the via entry of a path check
    ViaKey key;
    ipvs::FwmarkKey mark;
};

// Orders slots by what their checks do: slots of the same check are equal.
struct ByCheck {
    bool operator()(const CheckSlot* a, const CheckSlot* b) const {
        return std::tie(a->wanted.target, a->via, a->wanted.check) <
               std::tie(b->wanted.target, b->via, b->wanted.check);
    }
};

// Updates the derived data of a service: eligibility, sums, mode, states, desired entries.
class ServerSelector {
public:
    // It writes the entries to `desired`, adds their keys to `dirty`, and counts for Engine::reentries().
    ServerSelector(const Slots& slots, ipvs::Table& desired, std::set<ipvs::ServiceKey>& dirty,
                   std::uint64_t& reentries)
        : slots_(slots), desired_(desired), dirty_(dirty), reentries_(reentries) {}

    // Computes the health of all servers anew, and then the mode, the states and the service's entries in `desired`. It
    // appends the changes of states to `out`.
    void update_all(Time now, Service& service, Changes& out);

    // Does the same after a change of the server at `index`. It updates the others only if that change affects them.
    void update_server(Time now, Service& service, std::size_t index, Changes& out);

    // Updates the reason of a server after a check has given another reason for the same state. It reports no change.
    void explain(Service& service, std::size_t index);

    // Sets the server's ejection, or ends it if `ejection` is absent. Then it updates the service.
    void set_ejection(Time now, Service& service, std::size_t index, std::optional<Ejection> ejection, Changes& out);

    // Erases the entry from `desired` and marks its key dirty. It does nothing if there is no such entry.
    void remove(const ipvs::ServiceKey& key);

private:
    void count_all(Service& service);
    void recount(Service& service, std::size_t index);
    std::set<std::size_t> update_stopgaps(Service& service);
    void update_eligibility(Service& service, std::size_t index);
    void update_health(Service& service, std::size_t index) const;
    void update_health_of_leaving(Service& service, std::size_t index) const;
    void update_presence(Service& service, std::size_t index);
    void update_health(std::span<const CheckId> checks, ServerStatus& status, Server& server) const;
    void update_service(Time now, Service& service, std::optional<std::size_t> only, Changes& out);
    void update(Time now, Service& service, std::size_t index, bool others, Changes& out);
    void emit_changes(const Service& service, const Mode& before, Changes& out) const;
    void show_server(Time now, const Service& service, std::size_t index, Changes& out);
    void show_service(Time now, Service& service, Changes& out);
    static bool write_server(const ipvs::ServiceKey& key, ipvs::Service& entry, const Service& service,
                             std::size_t index);
    static void write_servers(const ipvs::ServiceKey& key, ipvs::Service& entry, const Service& service);
    void write(Service& service, std::size_t index);
    void write_all(Service& service);
    void mark_dirty(const ipvs::ServiceKey& key);

    const Slots& slots_;
    ipvs::Table& desired_;
    std::set<ipvs::ServiceKey>& dirty_;
    std::uint64_t& reentries_;
};

// drain_and_slow_start.cpp

// Starts a drain at `now`, in place of a running one. With a `deadline` it ends then at the latest.
void begin_drain(Time now, ServerStatus& status, Server& server, std::optional<Time> deadline);

// Forgets the server's drain, whether it is running or finished.
void end_drain(ServerStatus& status, Server& server);

// Returns whether the server has a drain that has not finished.
[[nodiscard]] bool is_draining(const ServerStatus& status, const Server& server);

// Returns whether a draining server still gets the connections and requests of its sessions.
[[nodiscard]] bool has_sessions(const Service& service, std::size_t index);

// Returns whether the server drains, and has reached its deadline or has no clients left. A backup waits for its master.
[[nodiscard]] bool drain_is_over(Time now, const Service& service, std::size_t index);

// Returns the part of `weight` that the server gets now, in a slow start that lasts `over`. Without one it gets all.
[[nodiscard]] std::int32_t ramped(Time now, const Server& server, Duration over, std::int32_t weight);

// Returns the next time at which a drain of the service can end or a slow start takes a step, if there is one.
[[nodiscard]] std::optional<Time> next_due(Time now, const Service& service);

// Returns a text such as ", 3 connections left". It is empty without a drain, and before the drain's first count.
[[nodiscard]] std::string connections_left(const ServerStatus& status);

// The weight of the operator's override, or else the configured weight.
[[nodiscard]] std::int32_t wanted_weight(const ServerStatus& status);

// findings.cpp

// Stores the verdict in the slot, and updates no server. The slot can be up despite a verdict of down, if the server
// was alive and now reports that it is the primary (CheckSlot::is_ahead).
void take_verdict(Time now, CheckSlot& slot, const Verdict& verdict);

// Sums up the findings of the server's checks: its role, obstacle and Fitness. They can correct its health: to up if
// only an obstacle hides a healthy server, and to down if another server is the primary or a replica is late.
void apply_findings(const Slots& slots, Service& service, std::size_t index);

// Returns the best evidence that a usable server is the primary, from Service::sums. A service with routes has none,
// because its routes can lead to different clusters.
[[nodiscard]] PrimaryEvidence best_evidence_in(const Service& service);

// Returns whether the server is doubtful, but not gone. It may still serve the sessions that it has.
[[nodiscard]] bool may_be_spared(const Server& server);

// Decides whether a failed server keeps its sessions for now (engine.hpp, "Sparing"), and records that in
// Server::spared_since and Service::spared.
void update_spared(Time now, Service& service, std::size_t index);

// fitness.cpp

// Returns whether the server is ready, and not merely as a last resort.
[[nodiscard]] bool is_good(const Server& server);

// Returns whether the service has fewer good servers than its panic threshold. It begins only after all first verdicts.
[[nodiscard]] bool is_below_threshold(const Service& service);

// Returns the positions of the doubtful servers that must serve (engine.hpp, "Fitness"). It takes constant time if the
// service has enough good ones.
[[nodiscard]] std::set<std::size_t> find_stopgaps(const Service& service);

// ports.cpp

// Returns the listed ports that have a health of their own on this server, or none. See "Ports" in engine.hpp.
[[nodiscard]] std::set<std::uint16_t> checked_ports(const model::VirtualService& service,
                                                    const model::RealServer& server);

// Returns whether the check opens a connection of its own to the address of this server.
[[nodiscard]] bool connects_to_server(const model::Check& check, const model::RealServer& server);

// Returns the port of `ports` to which this check of the server connects, if there is one.
[[nodiscard]] std::optional<std::uint16_t> port_of(const model::Check& check, const model::RealServer& server,
                                                   const std::set<std::uint16_t>& ports);

// Returns a `tcp` check for each TCP port of `ports` that no check of the server has. `ports` is from checked_ports().
[[nodiscard]] std::vector<model::Check> implied_checks(const model::VirtualService& service,
                                                       const model::RealServer& server,
                                                       const std::set<std::uint16_t>& ports);

// Sets `failed_ports` of the status. Returns the checks that decide about the server as a whole: all but those that have
// only taken a port away.
[[nodiscard]] std::vector<CheckId> find_failed_ports(const Slots& slots, const Server& server, ServerStatus& status);

// positions.cpp

// Stores the position of a verdict or a run in the slot, which must have the finding of that run.
void take_position(Time now, CheckSlot& slot, const std::optional<model::Position>& position);

// Returns a number that is equal for two checks if they ask one running database, or are the same check.
[[nodiscard]] std::uint64_t process_behind(const CheckSlot& slot);

// Derives the holder, the data loss, and the lineage and the lag of each server from the positions of the checks.
// Returns whether anything has changed that the servers' eligibility, the status or the next lvsd depends on.
[[nodiscard]] bool apply_positions(Time now, const Slots& slots, Service& service);

// returns.cpp

// Returns nothing if the runs that began at `since` or later confirm the health of the server, be it up or down.
// Otherwise it names a check that has no such run yet, or whose run has failed without marking the server down.
[[nodiscard]] std::optional<Unconfirmed> find_unconfirmed(const Slots& slots, const Service& service, std::size_t index,
                                                          Time since);

// server_selector.cpp

// Returns the kind of the check with the reason of its last verdict, such as "tcp: connection refused".
[[nodiscard]] std::string reason_of(const CheckSlot& slot);

// Returns whether the service has a sorry server that could serve.
[[nodiscard]] bool is_sorry_ready(const Service& service);

// The weight that the ready servers need for a quorum. The hysteresis depends on whether they have it now.
[[nodiscard]] std::int64_t weight_for_quorum(const model::VirtualService& config, bool has_it);

// Returns the last tier that is needed to reach the quorum, or kTiers - 1 if all tiers together do not reach it.
// `ready_weight` has the weight of the ready servers of each tier.
[[nodiscard]] std::uint8_t last_tier_of(const model::VirtualService& config,
                                        const std::array<std::int64_t, kTiers>& ready_weight);

// choice.cpp

// Returns whether the service has `select = "one"`. It returns false for a removed service.
[[nodiscard]] bool selects_one(const Service& service);

// Returns the position of a configured server in Service::servers. The sorry server has none.
[[nodiscard]] std::optional<std::size_t> position_of(const Service& service, const Endpoint& server);

// Returns whether a service that is in doubt still cannot tell which server is the primary. choice.cpp has the rules.
[[nodiscard]] bool stays_in_doubt(const Service& service);

// Returns the server that the service should use now, by the rules of choice.cpp. If none can serve, that is the
// present choice. Returns nothing if the service does not select one server, or has never had a choice and finds none.
[[nodiscard]] std::optional<Choice> next_choice(const Service& service);

// Returns whether the server at `index` is the service's present choice. The sorry server never is.
[[nodiscard]] bool is_choice(const Service& service, std::size_t index);

// pools.cpp

// Returns the positions of the pools whose sessions outlast weight 0, for ServiceStatus::sticky_pools.
[[nodiscard]] std::set<std::size_t> sticky_pools_of(const model::VirtualService& service, const model::Global& global);

// Fills the indices of a new service in both directions: from each pool to its servers, and from each server to its
// pools. A pool keeps the quorum that its namesake has in `before`, which may be null.
void index_pools(Service& service, const Service* before);

// Empties Server::pool_checks of each server whose pools all have the same checks. For the others, the health in each
// pool comes from `before`, which may be null. Call it after Engine::Impl::intern_checks().
void settle_pool_checks(Service& service, const Service* before);

// Returns the positions of the pools that have the server at `index`. The list is empty for the sorry server, for a
// removed server, and in a service without pools.
[[nodiscard]] std::span<const std::size_t> pools_of(const Service& service, std::size_t index);

// Computes the quorum and the tiers of the pools of the server `only`, or of all pools if it is absent. Returns the
// positions of the servers of those pools whose status has changed.
std::set<std::size_t> update_pools(Service& service, std::optional<std::size_t> only);

// Marks the pools of this server for Engine::take_changed_pools(). For the sorry server it marks all pools.
void mark_pools(Service& service, std::size_t index);

// reload.cpp

// Returns the identities of the services that are not leaving. These come first in `services`, so each keeps its position.
[[nodiscard]] std::vector<ServiceIdentity> present_identities(const std::vector<KnownService>& services);

// leaving.cpp

// Returns whether the kernel counts a connection or a session for this server of an entry.
[[nodiscard]] bool has_connections(const ipvs::Dest& dest);

// Returns whether the server at `index` may have connections, so that it must drain if a reload removes it.
[[nodiscard]] bool has_traffic(const ipvs::Table& table, const Service& service, std::size_t index);

// Returns whether `table` has the server under any key of the service, whatever its weight.
[[nodiscard]] bool is_in_table(const ipvs::Table& table, const ServiceStatus& service, const ServerStatus& server);

// Returns how long a server may drain when its service changes from `before` to `after`. Zero: it does not drain.
[[nodiscard]] Duration drain_time(const ServiceStatus& before, const ServiceStatus& after);

// Appends a copy of a removed server to `service`, where it drains for at most `timeout`. A drain that runs already
// keeps its deadline, if it has one.
void add_leaving(Time now, Service& service, const ServerStatus& status, const Server& server, Duration timeout);

// Starts a drain of the sorry server that lasts at most `timeout`, unless an operator has drained it. The service must
// have a sorry server.
void drain_sorry(Time now, Service& service, Duration timeout);

// The state of the engine, with pointers to the services.
struct EngineState {
    using Keys = std::set<ipvs::ServiceKey>;

    std::map<std::string, Service*, std::less<>> by_name;
    Slots slots;
    ViaEntries vias;
    std::map<ServerId, PathEntry> path_entries;
    std::uint32_t next_id = 1;
    std::uint64_t next_serial = 1;
    std::size_t unknown_checks = 0;
    bool is_first = true;
    ipvs::Table desired;
    Keys dirty;
    std::map<ipvs::ServiceKey, std::uint16_t> ranges;  // see KnownService::ranges
    std::set<CheckId> changed_checks;
    std::uint64_t generation = 0;
    std::uint64_t reentries = 0;
    std::uint64_t transitions = 0;  // how often a run has changed Engine::is_in_transition()
    // From the former lvsd, until the first configuration.
    ipvs::Table seen;
    std::vector<KnownService> former_services;
    ipvs::Owned former_owned;
    std::vector<KnownChoice> former_choices;
    bool defers_choices = false;
    std::vector<CheckId> urgent_checks;
    OverrideMap overrides;
    std::set<std::pair<Time, ServerId>> expiries;
    std::map<std::pair<Time, std::uint64_t>, Service*> timers;
    std::set<Service*, BySerial> draining;
    std::map<std::pair<std::string, Family>, bool> roles;
    std::map<Family, LateBindingSupport> late_support;
};

struct Engine::Impl : EngineState {
    Impl() = default;
    // A deep copy for preview(), but without `config`. Call configure() next, with the `config` of `other` as `before`.
    Impl(const Impl& other);
    Impl& operator=(const Impl&) = delete;

    using Services = std::vector<std::unique_ptr<Service>>;

    model::Config config;
    std::set<const CheckSlot*, ByCheck> by_check;  // points into `slots`

    // Returns a ServerSelector that writes to `desired`, and notes the changed keys in `dirty`.
    [[nodiscard]] ServerSelector selector() { return {slots, desired, dirty, reentries}; }

    // Implements Engine::configure(). `before` is the configuration into which the present services point. The other
    // functions with a namesake in Engine have its contract, too, unless a comment says otherwise.
    void configure(Time now, const model::Config& before, model::Config next, Changes& out);

    void set_servers(Time now, model::VirtualService next, Changes& out);
    void on_verdict(Time now, CheckId id, const Verdict& verdict, Changes& out);

    // Follows up a verdict about the server at `index`, whose evidence was `before`. It hurries the checks of other
    // servers if this one has a new role or is spared, and ends the sessions of spared servers that have a refuge.
    void after_verdict(Time now, Service& service, std::size_t index, PrimaryEvidence before, Changes& out);

    // Does the part of Engine::on_run() that is not about ejections: it stores the run as the check's last one, and
    // updates returns, deposed servers and spared servers. An unknown id is ignored.
    void note_run(Time now, CheckId id, const Run& run, Changes& out);

    // Adds the server's checks to `urgent_checks`, except those that were hurried within kUrgentPause.
    void hurry(Time now, const ServerStatus& server);

    // Ends the sessions of spared servers, if the server `refuge` can take their clients.
    void close_spared(Time now, Service& service, std::size_t refuge, Changes& out);

    // Implements Engine::on_reason(). It ignores an unknown id, an assumed state, and an `up` that is not the check's
    // state.
    void on_reason(CheckId id, bool up, std::string_view reason);

    // Implements Engine::on_failure(). Returns the checks to run at once, or none if the server is unknown or not
    // ready.
    [[nodiscard]] std::vector<CheckId> on_failure(Time now, const ipvs::FailureReport& report, Changes& out);

    // Does the part of Engine::on_run() that begins, proves or ends ejections. An unknown id is ignored.
    void on_run(Time now, CheckId id, const Run& run, Changes& out);

    // Returns the configured service with this IPVS key, and the position of the server in it. The service is null if
    // either is not configured.
    [[nodiscard]] std::pair<Service*, std::size_t> find_server(const ipvs::ServiceKey& key, const ipvs::DestKey& dest);

    // Takes the connection counts of draining servers from `table`, and ends the drains that are over. `fresh` has the
    // services that were just read; absent: all.
    void on_kernel(Time now, const ipvs::Table& table, Changes& out, const ipvs::Scope& fresh);

    // Records the router's role, and activates or deactivates the services that follow it.
    void on_role(Time now, std::string_view router, Family family, bool is_master, Changes& out);

    // Replaces all overrides of the server and applies them. That can begin a return. The overrides of an unknown
    // server are only stored.
    void set_overrides(Time now, const ServerId& server, Overrides value, Changes& out);

    // Ends the overrides and drains that are due, and takes the next steps of slow starts.
    void advance(Time now, Changes& out);

    // Returns a new service for `config`, which must outlive it. It is never null, and has neither checks nor entries
    // yet. It takes over the state of its predecessor `before`, which is null for a new service.
    [[nodiscard]] std::unique_ptr<Service> build(Time now, const model::VirtualService& config, const Service* before,
                                                 const Keys& superseded) const;

    // Appends a configured server to a service that is being built, with the overrides that are stored for it.
    void add_server(Time now, Service& service, const model::RealServer& server, bool is_sorry) const;

    // Copies the state of `before` and of the servers that stay into the new `service`. Removed servers that may have
    // connections begin to drain in it.
    void take_over(Time now, Service& service, const Service& before) const;

    // Gives a new service with `select = "one"` its first choice: that of `before` or of the former lvsd, or else a
    // server that the table shows in use. `before` may be null. It does nothing for other services.
    void inherit_choice(Service& service, const Service* before) const;

    // Returns a leaving service in which the servers of `before` drain, under those of its keys that are not in `live`.
    // It may have no servers. Returns null if no key is left. `live` always has the keys of the new services.
    [[nodiscard]] std::unique_ptr<Service> leave(Time now, const Service& before, const Keys& live) const;

    // Adds draining servers for those that the table has under the keys of a new service, and that the service lacks.
    // They come from the former lvsd, or from another service that had the address. `before` may be null.
    void drain_remains(Time now, Service& service, const Service* before) const;

    // Makes leaving services for the entries of the former lvsd that still have connections and are not in `live`.
    void leave_former(Time now, const Keys& live, Changes& out);

    [[nodiscard]] std::vector<KnownService> known_services() const;

    // Returns the superseded entries of each service of the new configuration, whose own keys are in `configured`.
    // `predecessors` has positions in `former`.
    [[nodiscard]] std::vector<Keys> find_superseded(const std::vector<KnownService>& former,
                                                    const model::Predecessors& predecessors,
                                                    const Keys& configured) const;

    // Computes `ranges` for the new services. An entry whose range shrinks keeps the connections of its former ports, so
    // these count as long as its service has them.
    void update_ranges(const std::vector<KnownService>& former);

    // Removes the superseded entries of the service that have no connection in `table`.
    void release_superseded(Service& service, const ipvs::Table& table);

    // Adds the service to `leaving` and writes its entries. If it has no servers, this removes its entries instead.
    void add_to_leaving(Time now, std::unique_ptr<Service> service, Changes& out);

    // Takes the keys in `live` away from the leaving services, and destroys those that have no key left.
    void shrink_leaving(const Keys& live);

    // Makes the names of leaving services unique. One whose name is taken gets its key: "web@TCP 192.0.2.10:80".
    void name_leaving();

    // Carries the roles of the routers `before` over to the new configuration. A router that keeps its interface and
    // VRID keeps its role, even under another name. Every other router starts as a backup.
    void move_roles(const std::vector<model::VirtualRouter>& before);

    // Retires the services that a reload has removed or rebuilt. Their keys that are not in `live` drain or leave the
    // table, and the checks that no server uses any more go.
    void leave_all(Time now, const Services& gone, const Keys& live, Changes& out);

    // Returns a service from build() that has its checks and its entries. It does not remove the predecessor `before`,
    // which may be null.
    [[nodiscard]] std::unique_ptr<Service> start(Time now, const model::VirtualService& config, const Service* before,
                                                 const Keys& superseded, Changes& out);

    // Returns whether the service has `active = "always"`, or this director is master of its router for its family.
    [[nodiscard]] bool is_active(const model::VirtualService& config) const;

    // Returns `open` if the kernel and the service allow late binding now. Otherwise it returns `closed` if the kernel
    // can keep the connections of an earlier late binding, by `before` or by the former lvsd, and else `no`.
    [[nodiscard]] Late late_of(const model::VirtualService& of, Late before) const;

    // Computes ServiceStatus::late of all configured services anew, and updates those in which it changes.
    void update_late_binding(Time now, Changes& out);

    // Returns whether the server has a weight above 0 under a key of the service. In the first configure() it reads the
    // table of kernel_seen(), and later `desired`.
    [[nodiscard]] bool was_in_use(const ServiceStatus& service, const ServerStatus& server) const;

    // Returns a slot without an id for the check as it must run. It also adds the via entry that the check needs.
    [[nodiscard]] CheckSlot prepare(const model::VirtualService& service, const model::RealServer& server,
                                    const model::Check& check);

    // Sets or clears Server::path_failure, and updates the service. It ignores an unknown server.
    void set_path_failure(Time now, const ServerId& id, const std::string& failure, Changes& out);

    // Ends the path checks whose firewall mark is in `live`, because a service of the new configuration needs it.
    void yield_path_marks(Time now, const Keys& live, Changes& out);

    // Returns the id of the slot that has an equal check of the same target, and adds `slot` if there is none. That
    // must come from prepare(). It does not register the server as a user.
    [[nodiscard]] CheckId intern(CheckSlot slot);

    // Adds the via entry to `desired`, or updates it there. Returns its mark, with the server and its forwarding
    // method.
    ViaMark enter(const ViaEntry& via);

    // Removes one user of a via entry. After the last one it erases the entry from `desired`, unless its mark is in
    // `live`.
    void leave_via(const ViaKey& key, const Keys& live);

    // Gives the servers of a new service the ids of their checks, also by pool, and registers them as users.
    void intern_checks(Service& service);

    // Unregisters the service's servers from their slots. It removes the slots that no other server uses, and the via
    // entries that no check needs any more.
    void drop_checks(Service& service, const Keys& live);

    // Removes the check with its via entry, unless a server uses it. The check may be gone already.
    void drop_if_unused(CheckId id, const Keys& live);

    // Lets the removed server that was added last keep the checks `former`, if weight 0 keeps clients with it. So these
    // move if it fails while it drains. `before` is its state in the former service.
    void inherit_checks(Service& service, const std::vector<CheckId>& former, const Server& before) const;

    // Gives the removed server at `index` the checks of a configured one, if it needs checks and has none.
    void borrow_checks(Service& service, std::size_t index);

    // Ends the checks of a removed server that has drained, and is no longer in the service.
    void release_checks(Service& service, const std::vector<CheckId>& checks);

    void settle(Time now, Service& service);  // updates `timers` and `draining`; call it after a service has changed

    // Sets the timer for the next step of a slow start. It does nothing without `slow_start`, or if a step is due
    // already.
    void time_ramps(Time now, Service& service);

    // Removes the service from `timers` and `draining`. Call it before the service is destroyed.
    void forget(Service& service);

    // Ends the drains that are over, updates the whole service, and sets its timer. It destroys a leaving service that
    // has no servers left, so `service` may dangle afterwards.
    void reselect(Time now, Service& service, Changes& out);

    // Does Engine::follow_drains() for one configured service.
    void follow_drains(Time now, Service& service, std::map<Endpoint, Drain> drains, Changes& out);

    // Appends a removed server that only the master has known.
    void adopt_leaving(Time now, Service& service, const Endpoint& address, const Drain& drain);

    // Marks the servers whose drain is over as drained. It erases the removed ones among them, and reports those in
    // `out`.
    void finish_drains(Time now, Service& service, Changes& out);

    // Removes the overrides that have expired by `now`, and appends an OverrideEnded for each.
    void expire_overrides(Time now, Changes& out);

    // Adds the expiry times of `value` to `expiries` if `is_there`, and otherwise erases them.
    void note_expiry(const ServerId& server, const Overrides& value, bool is_there);

    // Stores `value` in `overrides` and `expiries`, but does not apply it. An empty `value` erases the server's entry.
    void note_overrides(const ServerId& server, Overrides value);

    // The new services by their former names. Null: that service is gone, and another one has taken its name.
    using Successors = std::map<std::string_view, const model::VirtualService*>;

    // Lets the overrides follow their services to new names, and their host names to new addresses. It appends an
    // OverrideMoved or OverrideEnded for each that changes. Call it before the new services are built.
    // Returns the services that have got an override in this way.
    std::set<std::string> move_overrides(const Successors& successors, Changes& out);

    // Gives the server its stored overrides, and updates its service. It does nothing if the server is not configured.
    void apply_overrides(Time now, const ServerId& id, Changes& out);

    // Returns the service and the position of the server in it. The service is null if either is not configured.
    [[nodiscard]] std::pair<Service*, std::size_t> find_server(const ServerId& id) const;

    // Sets `next.returned` and makes the checks urgent, if the server returns by getting these overrides.
    // It clears `next.returned` if `next` drains the server, or if the server is not configured.
    void begin_return(Time now, const ServerId& id, Overrides& next);

    // Ends the wait of a server that has returned, if new runs confirm that it works or if it is no longer configured.
    // It does nothing for a server that does not wait.
    void update_return(Time now, const ServerId& id, Changes& out);

    // Calls update_return() for every server that has returned and still waits.
    void update_returns(Time now, Changes& out);

    Services services;
    Services leaving;  // removed from the configuration, and still draining
    // An index of `services`; made when the first report comes after a reload.
    std::map<ipvs::ServiceKey, Service*> by_key;
};

// Applies overrides to a server, when the server is built and when they change.
void take_overrides(Time now, ServerStatus& status, Server& server, const Overrides& value);

// Returns whether the server can get connections, by its health and its overrides. A deposed or wrong server is
// `down`. One that was in use before its first verdict is `ready`, and so is a last resort.
[[nodiscard]] Eligibility eligibility_of(const ServerStatus& status, const Server& server);

}  // namespace lvs::engine
