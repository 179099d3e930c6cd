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

namespace lvs::engine {

inline constexpr std::size_t kTiers = 16;
inline constexpr int kRampSteps = 10;
// A drain ends after a TCP server had no established connections for this time: the kernel does not count connections
// that are being set up.
inline constexpr Duration kQuietTime = std::chrono::seconds(3);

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

struct Sessions {                // the sticky sessions of a draining server
    std::uint64_t requests = 0;  // Engine::RequestCount::total at `last_request`
    Time last_request{};
    bool have_ended = false;
};

struct PoolChecks {
    std::vector<CheckId> ids;
    Health health = Health::unknown;
};

struct Findings {              // the sum over the checks of a server
    bool is_wavering = false;  // the last run of a check has failed
    bool is_failing = false;   // a check is down, and not because of the role
    bool is_lost = false;      // it is gone, or has lost its role
    bool is_donor = false;     // it is down only because of that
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
    bool serves = false;
    bool drained = false;
    std::optional<Time> quiet_since;  // draining, and no established connections
    std::optional<Time> ramp_since;
    std::uint32_t proxied = 0;  // draining, with late binding: its requests in lvsd-proxy
    Sessions sessions;
    std::map<std::size_t, PoolChecks> pool_checks;  // by pool; empty unless its pools check it differently
    Failures failures;
    Findings found;
    bool was_healthy = false;  // the stored choice, or a named primary, until all its checks have got an answer
    bool may_have_sessions = false;
    std::optional<Time> spared_since;
    std::optional<Unconfirmed> unconfirmed;  // only with Overrides::returned
};

// The counts over the servers of one service. The ServerSelector updates them with each server.
struct Sums {
    std::size_t total = 0;    // neither sorry nor out
    std::size_t unknown = 0;  // Eligibility::unknown
    std::size_t ready = 0;
    std::size_t up = 0;  // passed their checks
    std::size_t other_role = 0;
    std::size_t partly_down = 0;  // ready, but down in some of their pools
    std::size_t serving = 0;
    std::size_t ejected = 0;            // ready servers that are ejected
    std::size_t usable = 0;             // ready servers that have a weight and are no donors
    std::size_t claims = 0, named = 0;  // usable servers with at least this PrimaryEvidence
    std::size_t donors = 0;
    std::array<std::int64_t, kTiers> ready_weight{};
};

struct Standing {  // the facts about other servers on which the eligibility of a server depends
    PrimaryEvidence best_evidence = PrimaryEvidence::none;
    bool uses_donors = false;
    friend bool operator==(const Standing&, const Standing&) = default;
};

// The decisions about a whole service, from which the use of each server follows.
struct Mode {
    bool quorum = false;
    bool panic = false;
    bool all_fail = false;  // in panic: no server is usable, so even one that has failed since its return serves
    bool sorry = false;
    bool sorry_pools = false;  // ServiceStatus::has_sorry_pools
    std::size_t last_tier = 0;
    bool avoids_ejected = false;  // a server that is not ejected can serve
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
    Standing standing;
    Mode mode;
    std::set<std::size_t> spared;  // positions in `servers`; empty with `select = "one"`
    PoolIndex pools;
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
    Time found = Time::min();  // `finding` was true at this time
    std::optional<Run> last_run;
    bool wants_primary = false;
    bool is_ahead = false;  // `state` is up, while the checker still waits for `rise`
    bool is_donor = false;
    bool is_unanswered = false;                                       // only an obstacle speaks against the server
    std::optional<Time> hurried;                                      // when the engine last made it run at once
    std::map<std::pair<std::uint64_t, std::size_t>, Service*> users;  // by serial and index
};

using Slots = std::map<CheckId, CheckSlot>;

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
    ServerSelector(const Slots& slots, ipvs::Table& desired, std::set<ipvs::ServiceKey>* dirty)
        : slots_(slots), desired_(desired), dirty_(dirty) {}

    void update_all(Time now, Service& service, Changes& out);
    void update_server(Time now, Service& service, std::size_t index, Changes& out);
    void explain(Service& service, std::size_t index);  // a check has another reason for its state
    void set_ejection(Time now, Service& service, std::size_t index, std::optional<Ejection> ejection, Changes& out);
    void remove(const ipvs::ServiceKey& key);

private:
    void count_all(Service& service);
    void update_eligibility(Service& service, std::size_t index);
    void update_health(Service& service, std::size_t index) const;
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
    std::set<ipvs::ServiceKey>* dirty_;
};

// drain_and_slow_start.cpp
void begin_drain(Time now, ServerStatus& status, Server& server, std::optional<Time> deadline);
void end_drain(ServerStatus& status, Server& server);
[[nodiscard]] bool is_draining(const ServerStatus& status, const Server& server);

// Returns whether a draining server still gets the requests that have its sticky cookie.
[[nodiscard]] bool has_sessions(const Service& service, std::size_t index);

// Returns whether the server drains, and has reached its deadline or has no clients left.
[[nodiscard]] bool drain_is_over(Time now, const Service& service, std::size_t index);

// Returns the part of `weight` that the server gets now, in a slow start that lasts `over`. Without one it gets all.
[[nodiscard]] std::int32_t ramped(Time now, const Server& server, Duration over, std::int32_t weight);

// Returns the next time at which a drain of the service can end or a slow start takes a step, if there is one.
[[nodiscard]] std::optional<Time> next_due(Time now, const Service& service);

[[nodiscard]] std::string connections_left(const ServerStatus& status);  // ", 3 connections left" or nothing

// The weight of the operator's override, or else the configured weight.
[[nodiscard]] std::int32_t wanted_weight(const ServerStatus& status);

// findings.cpp
void take_verdict(Time now, CheckSlot& slot, const Verdict& verdict);
void apply_findings(const Slots& slots, Service& service, std::size_t index);  // corrects the health by up and down
[[nodiscard]] Standing standing_of(const Service& service);
void update_spared(Time now, Service& service, std::size_t index);

// returns.cpp
// Returns nothing if the runs that began at `since` or later confirm the health of the server, be it up or down.
[[nodiscard]] std::optional<Unconfirmed> find_unconfirmed(const Slots& slots, const Service& service, std::size_t index,
                                                          Time since);

// server_selector.cpp
[[nodiscard]] std::string reason_of(const CheckSlot& slot);  // "tcp: connection refused"

// The weight that the ready servers need for a quorum. The hysteresis depends on whether they have it now.
[[nodiscard]] std::int64_t weight_for_quorum(const model::VirtualService& config, bool has_it);

// The last tier that is needed to reach the quorum.
[[nodiscard]] std::uint8_t last_tier_of(const model::VirtualService& config,
                                        const std::array<std::int64_t, kTiers>& ready_weight);

// choice.cpp
[[nodiscard]] bool selects_one(const Service& service);     // false for a removed service
[[nodiscard]] bool stays_in_doubt(const Service& service);  // for a service that is in doubt
[[nodiscard]] std::optional<Choice> next_choice(const Service& service);
[[nodiscard]] bool is_choice(const Service& service, std::size_t index);

// pools.cpp
void index_pools(Service& service, const Service* before);
void index_pool_checks(Service& service, const Service* before);  // after the checks have got their ids
[[nodiscard]] std::span<const std::size_t> pools_of(const Service& service, std::size_t index);

// Updates the pools of this server, or all. Returns the servers of the pools that have changed.
std::set<std::size_t> update_pools(Service& service, std::optional<std::size_t> only);

void mark_pools(Service& service, std::size_t index);  // the pools of this server have changed

// leaving.cpp
// Whether a removed server stays in the table until it has drained.
[[nodiscard]] bool has_traffic(const ipvs::Table& table, const Service& service, std::size_t index);

[[nodiscard]] bool is_in_table(const ipvs::Table& table, const ServiceStatus& service, const ServerStatus& server);

// Returns how long a server may drain when its service changes from `before` to `after`. Zero: it does not drain.
[[nodiscard]] Duration drain_time(const ServiceStatus& before, const ServiceStatus& after);

void add_leaving(Time now, Service& service, const ServerStatus& status, const Server& server, Duration timeout);
void drain_sorry(Time now, Service& service, Duration timeout);

// The state of the engine, with pointers to the services.
struct EngineState {
    using Keys = std::set<ipvs::ServiceKey>;

    model::Config config;
    std::map<std::string, Service*, std::less<>> by_name;
    Slots slots;
    std::set<const CheckSlot*, ByCheck> by_check;  // points into `slots`
    ViaEntries vias;
    std::uint32_t next_id = 1;
    std::uint64_t next_serial = 1;
    std::size_t unknown_checks = 0;
    bool is_first = true;
    ipvs::Table desired;
    Keys dirty;
    std::uint64_t generation = 0;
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
    // A deep copy, for preview().
    Impl(const Impl& other);
    Impl& operator=(const Impl&) = delete;

    // Makes a slot without an id, to look a check up or to add it.
    [[nodiscard]] static CheckSlot slot_for(const model::RealServer& server, const model::Check& check,
                                            const std::optional<ViaEntry>& via);

    using Services = std::vector<std::unique_ptr<Service>>;

    // Returns a ServerSelector that writes to `desired`, and notes the changed keys in `dirty`.
    [[nodiscard]] ServerSelector selector() { return {slots, desired, &dirty}; }

    void configure(Time now, model::Config config, Changes& out);
    void on_verdict(Time now, CheckId id, const Verdict& verdict, Changes& out);
    void after_verdict(Time now, Service& service, std::size_t index, PrimaryEvidence before, Changes& out);
    void note_run(Time now, CheckId id, const Run& run, Changes& out);
    void hurry(Time now, const ServerStatus& server);

    // Ends the sessions of spared servers, if the server `refuge` can take their clients.
    void close_spared(Time now, Service& service, std::size_t refuge, Changes& out);

    void on_reason(CheckId id, bool up, std::string_view reason);
    [[nodiscard]] std::vector<CheckId> on_failure(Time now, const ipvs::FailureReport& report, Changes& out);
    void on_run(Time now, CheckId id, const Run& run, Changes& out);
    [[nodiscard]] std::pair<Service*, std::size_t> find_server(const ipvs::ServiceKey& key, const ipvs::DestKey& dest);
    void on_kernel(Time now, const ipvs::Table& table, Changes& out, const ipvs::Scope& fresh);
    void on_role(Time now, std::string_view router, Family family, bool is_master, Changes& out);
    void set_overrides(Time now, const ServerId& server, Overrides value, Changes& out);
    void advance(Time now, Changes& out);

    [[nodiscard]] std::unique_ptr<Service> build(Time now, const model::VirtualService& config,
                                                 const Service* before) const;
    void add_server(Time now, Service& service, const model::RealServer& server, bool is_sorry) const;
    void take_over(Time now, Service& service, const Service& before) const;
    void inherit_choice(Service& service, const Service* before) const;
    [[nodiscard]] std::unique_ptr<Service> leave(Time now, const Service& before, const Keys& live) const;
    void drain_remains(Time now, Service& service, const Service* before) const;
    void leave_former(Time now, const Keys& live, Changes& out);
    void add_to_leaving(Time now, std::unique_ptr<Service> service, Changes& out);
    void shrink_leaving(const Keys& live);
    void name_leaving();
    void move_roles(const std::vector<model::VirtualRouter>& before);
    void leave_all(Time now, const Services& gone, const Keys& live, Changes& out);
    void replace(Time now, std::unique_ptr<Service> service, const Service* before, Changes& out);
    [[nodiscard]] bool is_active(const model::VirtualService& config) const;
    [[nodiscard]] Late late_of(const model::VirtualService& of, Late before) const;
    void update_late_binding(Time now, Changes& out);
    [[nodiscard]] bool was_in_use(const ServiceStatus& service, const ServerStatus& server) const;
    [[nodiscard]] CheckId intern(const model::VirtualService& service, const model::RealServer& server,
                                 const model::Check& check);
    ViaMark enter(const ViaEntry& via);
    void leave_via(const ViaKey& key, const Keys& live);
    void intern_checks(Service& service);
    void drop_checks(Service& service);
    void purge_checks(const Keys& live);
    void settle(Time now, Service& service);  // updates `timers` and `draining`; call it after a service has changed
    void time_ramps(Time now, Service& service);  // sets the timer for the next step of a slow start
    void forget(Service& service);
    void reselect(Time now, Service& service, Changes& out);
    void finish_drains(Time now, Service& service, Changes& out);
    void expire_overrides(Time now, Changes& out);
    void note_expiry(const ServerId& server, const Overrides& value, bool is_there);
    void note_overrides(const ServerId& server, Overrides value);  // does not apply them
    void move_overrides(const std::vector<ServiceIdentity>& before, const model::Predecessors& predecessors,
                        Changes& out);
    void apply_overrides(Time now, const ServerId& id, Changes& out);
    [[nodiscard]] std::pair<Service*, std::size_t> find_server(const ServerId& id) const;  // null: it is not configured

    // Sets `next.returned` and makes the checks urgent, if the server returns by getting these overrides.
    void begin_return(Time now, const ServerId& id, Overrides& next);

    void update_return(Time now, const ServerId& id, Changes& out);  // ends it if the health is confirmed
    void update_returns(Time now, Changes& out);

    Services services;
    Services leaving;  // removed from the configuration, and still draining
    // An index of `services`; made when the first report comes after a reload.
    std::map<ipvs::ServiceKey, Service*> by_key;
};

// Applies overrides to a server, when the server is built and when they change.
void take_overrides(Time now, ServerStatus& status, Server& server, const Overrides& value);
[[nodiscard]] Eligibility eligibility_of(const ServerStatus& status, const Server& server);

}  // namespace lvs::engine
