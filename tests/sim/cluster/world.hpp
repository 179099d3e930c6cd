// SPDX-License-Identifier: GPL-2.0-or-later
//
// A cluster in virtual time: two or three machines, each with lvsd and its warden.
//
// Real: Director and its Loop, the engine, the plan, ipvs::Reconcile, vrrp::Machine, warden::Lease, heartbeat::Channel,
// heartbeat::BulkSync, proxy::Balancer with its commands and slots (proxy.cpp), the configuration parser, the handoff's text,
// all of lvsd/cluster/replication.
// Fake: the drivers (daemon.cpp, link.cpp), the kernel's table with its connections, the disk, the name service, the
// network, servers and clients. One history in four has the cluster link, because it costs much time. Half of these
// have a key, and so the replication link (replication.cpp).
//
// actions.cpp and edits.cpp make the history. invariants.cpp and choices.cpp say what must hold, and twin.cpp that a restart
// is invisible. members.cpp has the actions and the rules of a cluster with a key, and snapshots.cpp those of replaced disks.
// Such a cluster also gets a second history, before a database (databases.hpp).
#pragma once

#include <fmt/format.h>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "ipvs/reconcile.hpp"
#include "lvsd/cluster/heartbeat/bulk_sync.hpp"
#include "lvsd/cluster/timeline/io/timeline.hpp"
#include "lvsd/config/model/pools.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/loop.hpp"
#include "lvsd/failover/routers/neighbors.hpp"
#include "lvsd/proxy/io/mapping.hpp"
#include "tests/sim/cluster/certificates.hpp"
#include "tests/sim/cluster/proxy.hpp"
#include "tests/sim/random.hpp"
#include "tests/sim/witness/etcd.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::sim {

using namespace std::chrono_literals;

struct Failure {
    std::string what;
};

// The change of the configuration, for an action that makes one.
enum class Edit : std::uint8_t { none, any, undo, remove_overridden, virtual_mac };

struct Action {
    enum class Kind : std::uint8_t {
        reload,
        planned_reload,
        restart,
        restart_edited,
        stop,
        crash,
        power_loss,
        server_command,
        router_command,
        member_command,
        added_server,
        rollback,
        confirm,
        rekey,
        server_fails,
        dns_changes,
        dns_fails,
        connect,
        disconnect,
        disk_fails,
        file_damaged,
        foreign_change,
        module_missing,
        partition,
        connection_fails,
        kernel_refuses,
        count
    };
    Kind kind = Kind::reload;
    std::uint64_t seed = 0;  // for its details, so that removing an action does not change the others
    Duration pause{};        // after it
    Edit edit = Edit::any;
};
[[nodiscard]] dbus::Command local_apply(bool force);
[[nodiscard]] std::vector<Action> history_of(std::uint64_t seed);
[[nodiscard]] inline bool has_witness(std::uint64_t seed) {  // a third of those with a key
    return seed % 24 == 5;
}
[[nodiscard]] inline bool has_link(std::uint64_t seed) {
    return seed % 4 == 1;
}
[[nodiscard]] inline bool has_key(std::uint64_t seed) {
    return seed % 8 == 5;
}
[[nodiscard]] inline bool has_snapshots(std::uint64_t seed) {
    return seed % 16 == 13;
}

// edits.cpp
[[nodiscard]] model::Config first_config(Random& random);
// Returns what it did; the result may be invalid. `focus`, from 0 to 99, chooses a kind of edit that is frequent.
std::string edit(model::Config& config, Random& random, std::int64_t focus);
[[nodiscard]] config::Loaded parsed(const model::Config& config);
[[nodiscard]] IpAddress server_address(std::int64_t number);
inline constexpr std::int64_t kServers = 6;
// Only this name server knows the private names.
inline constexpr const char* kOwnNameServer = "127.0.0.1:8600";
[[nodiscard]] inline bool is_private_name(const std::string& name) {
    return name.find_first_of("13579") != name.npos;
}
[[nodiscard]] inline std::string host_name(std::int64_t number) {
    return fmt::format("s{}.test", number);
}
template <class List>
[[nodiscard]] auto& pick(Random& random, List&& list) {
    return *std::next(std::begin(list), random.between(0, std::ssize(list) - 1));
}

struct Connection {
    ipvs::ServiceKey service;
    Endpoint server;
    Time opened{};
    std::optional<Time> removed{};      // since when the configuration has not had its server
    std::optional<Time> was_removed{};  // the same, before its server came back
    Time returned{};                    // when its server came back, just as the drain was over
};

struct Session {  // a connection with `forward = "proxy"`
    std::vector<ipvs::ServiceKey> keys;
    Endpoint server;
    std::uint16_t slot = 0;
    bool is_protected = true;     // no reload has allowed to cut it
    bool may_be_removed = false;  // its service has had `on_failure = "remove"`
};

// Directors with a key share two networks. The first has VRRP and the clients.
struct Cut {                                       // packets are lost in this direction
    static constexpr std::size_t kNeighbors = 99;  // in place of a host's number: the clients
    std::size_t from = 0, to = 0, network = 0;
    friend auto operator<=>(const Cut&, const Cut&) = default;
};

struct Router {
    std::string name;
    vrrp::Machine machine;
    model::VirtualRouter config;
    std::optional<Time> timer{};
    bool has_failed_over = false;     // by a command, and it has been neither master nor released since
    vrrp::Situation situation{};      // as lvsd knows it
    std::uint64_t start = 0;          // the last lvsd that has configured it
    std::string notified{};           // the last transition
    bool may_be_misinformed = false;  // a new lvsd had no record of its name
};

class World;
class Daemon;

// A server as the operator sees it: the addresses of its service, and its host name or address with the port.
using ServerName = std::pair<std::vector<ipvs::ServiceKey>, std::string>;

struct Host {
    std::size_t number = 0;
    std::unique_ptr<Daemon> daemon;
    std::uint64_t boots = 0, starts = 0;
    Duration downtime{};  // between the next end of lvsd and its start

    // The kernel.
    ipvs::Table table;
    std::vector<Connection> connections;
    ipvs::SyncDaemons sync_daemons;
    bool has_sysctl = false, lacks_module = false, has_our_module = false;
    bool forwards = true;              // only the choice of a data plane reads it
    std::optional<IpAddress> refused;  // it takes no entry for this server
    std::set<IpAddress> once_refused;
    [[nodiscard]] bool had_refusal() const { return !once_refused.empty(); }
    announce::Exports exports;
    bool has_clients = false, drops_clients = false;  // only in paths.cpp
    ipvs::BlockedClients blocked;                     // also in the memory of lvsd-proxy

    // The requests in progress in lvsd-proxy, by service and server: the number of the start that has accepted them.
    std::map<std::pair<ipvs::ServiceKey, Endpoint>, std::uint64_t> requests;
    std::vector<Session> sessions;
    proxy::Mapping memory;
    // They run in lvsd or in the warden.
    std::map<model::Election, Router> routers;
    std::map<std::string, bool> trackers;
    std::optional<model::Grants> grants;
    Time without_etcd_until{};
    struct Warden {
        std::string handoff;
        warden::Lease lease;
    };
    std::optional<Warden> warden;  // the former lvsd's

    // The disk.
    cluster::Blob files;  // the configuration; World::load() has its content
    std::optional<std::pair<cluster::Blob, cluster::Blob>> before_edit;  // the files before and for an open apply
    std::string key;
    CertificateDisk certificates;
    std::optional<cluster::StoreFiles> store, spare_store;
    Duration clock_error{};                     // the wall clock is wrong by this
    std::optional<std::string> handoff, spare;  // the spare copies are in memory
    enum class Disk : std::uint8_t { works, full, slow } disk = Disk::works;

    // snapshots.cpp. Files have their numbers in World::serials_.
    struct Image {
        cluster::Blob files;
        std::optional<cluster::StoreFiles> store;
        std::optional<std::string> handoff;
        std::set<std::size_t> past;
        CertificateDisk certificates{};
    };
    std::optional<Image> snapshot;
    std::uint64_t installations = 0;
    bool is_clone = false;
    std::set<std::size_t> past;        // this disk has had them as `firm`
    std::size_t firm = 0, newest = 0;  // in its history: the head if nobody confirms, and the highest so far
    Time firm_since{};
    [[nodiscard]] cluster::DirectorId id() const { return number + 1 + 10 * installations; }

    // The memory of the invariants.
    std::map<ServerName, bool> overrides;  // whether the operator has drained the server
    std::set<ServerName> servers;
    std::map<model::Election, bool> holds;
    std::map<std::vector<ipvs::ServiceKey>, std::string> names;  // the services have had these last
    std::map<ipvs::ServiceKey, Duration> shortest_drain;         // in all configurations so far
    std::set<std::pair<ipvs::ServiceKey, Endpoint>> removed;     // by a reload that has not reached the kernel yet
    std::set<ipvs::ServiceKey> removing;                         // have had settings that remove a failed server
    std::set<std::pair<ipvs::ServiceKey, Endpoint>> listed;      // lvsd knows the sessions of these servers
    std::uint64_t last_serial = 0, role_changes = 0;
    std::optional<Time> foreign_change;  // the last one
    bool had_bad_disk = false, had_no_module = false, may_have_lost_state = false, has_crashed = false;
};

// These ask the host's virtual routers. Both are false if it has none.
[[nodiscard]] bool is_master_of_all(const Host& host);
[[nodiscard]] bool is_master_of_first(const Host& host);

// A driver whose calls are functions. The simulated world does not notice those that are empty.
template <class Effects = std::variant<std::monostate>>
struct FakeDriver final : director::DriverOf<Effects> {
    void reconcile(const director::Desired&) override {
        if (on_reconcile) on_reconcile();
    }
    void perform(Effects effect, const director::Desired&) override { on_effect(effect); }
    void stop(const director::Desired&) override {
        if (on_stop) on_stop();
    }

    std::function<void()> on_reconcile;
    std::function<void(Effects&)> on_effect;
    std::function<void()> on_stop;
    director::Applied applied;
};

// lvsd: the director with fake drivers. drivers.cpp connects them.
class Daemon final : director::LoopOwner {
public:
    using OnReply = std::function<void(const dbus::Answer&)>;
    Daemon(World& world, Host& host);

    void handle(director::Input input);
    void command(dbus::Command command, OnReply on_reply = {}, dbus::Caller caller = {});
    void recheck(Duration after);  // a server's health has changed
    void take_sample();            // if one is wanted, and the host has clients
    void turn();                   // one round of the main loop
    void receive(const Host& from, std::size_t network, const heartbeat::Datagram& datagram);
    void read_situations();
    void read_grant_request();
    [[nodiscard]] std::vector<heartbeat::Member> members() const;  // the other directors on the cluster link
    [[nodiscard]] bool has_warden() const { return warden_ && warden_->lease >= 5s && ipvs_error_.empty(); }
    void leave_warden();  // this process ends without a stop
    [[nodiscard]] const director::Desired& desired() const { return director_->desired(); }
    [[nodiscard]] bool has_routers() const { return routers_run_ && !desired().is_ending(); }
    [[nodiscard]] bool is_idle() const { return callers_.empty() && desired().is_ready(); }
    [[nodiscard]] status::Snapshot status() const;

    // Returns the name of a service whose part of the status has missed a change since the last call, if there is one.
    [[nodiscard]] std::optional<std::string> stale_part();
    [[nodiscard]] std::vector<std::string> secrets() const;  // that its replication link accepts
    [[nodiscard]] Time started() const { return started_; }
    [[nodiscard]] bool is_at_rest() const { return !is_awake_; }
    [[nodiscard]] timeline::Timeline& own_timeline();  // only with World::timelines
    [[nodiscard]] Proxy& worker() { return proxy_; }
    [[nodiscard]] proxy::StatsTable::Total count_requests(const std::string& service, std::uint64_t part) const;

private:
    void after(Duration delay, std::function<void()> action);
    void wake();
    Time now() const override;
    director::Observed observe() override;
    void on_step(Time begin, const director::Outbox& out) override;
    void reconcile(const director::Desired& desired) override;
    void perform(director::ProcessEffect effect, const director::Desired& desired) override;
    void stop(const director::Desired& desired) override;

    // drivers.cpp
    [[nodiscard]] director::Drivers connect_drivers();
    void connect_files();
    void connect_cluster();
    void connect_balancing();
    void connect_proxy();
    void connect_failover();
    FakeDriver<director::OperatorEffect> operator_driver_;
    FakeDriver<director::ConfigEffect> config_driver_;
    FakeDriver<director::ClusterEffect> cluster_driver_;
    FakeDriver<director::CheckEffect> check_driver_;
    FakeDriver<director::TableEffect> table_driver_;
    FakeDriver<director::ClientEffect> client_driver_;
    FakeDriver<director::FlowEffect> flow_driver_;
    std::optional<flows::Request> wanted_sample_;
    FakeDriver<director::ProxyEffect> proxy_driver_;
    FakeDriver<director::RouterEffect> router_driver_;
    FakeDriver<director::WitnessEffect> witness_driver_;
    FakeDriver<> list_driver_, handoff_driver_, certificate_driver_, claim_driver_, route_driver_;
    std::uint64_t written_serial_ = 0;
    bool has_stopped_ = false;

    void configure_ipvs();
    void change_table(engine::Patch patch);
    void carry_out(const director::ReadTable& read);
    void carry_out(director::ReadServices& read);
    void carry_out(director::ListSessions& list);
    void carry_out(const director::SendConnections& send);
    void stop_sync_daemons();
    void stop_table();
    void perform(const ipvs::Effects& effects);
    void read_kernel(const ipvs::Scope& scope);  // also sets the sysctls and the sync daemons
    void apply(const std::vector<ipvs::Command>& commands);

    void reconcile_checks();
    void reconcile_trials(const std::vector<engine::CheckWanted>& trials, const model::Global& global);
    void carry_out(const director::RunChecks& run);
    void run_checks(const std::vector<model::CheckId>& ids);

    void reconcile_routers(const director::RouterSettings& routers, const director::TrackerResults& results);
    void set_tracker_results(const director::RouterSettings& routers, const director::TrackerResults& results);
    void read_roles();
    void carry_out(const director::RouterCommand& steer);
    void stop_routers();
    void take_results(const director::TrackerResults& results);

    void write_handoff(const director::Handoff& handoff, bool allows_spare);
    void give_handoff(const director::Handoff& handoff, const model::Config& config);
    void reconcile_warden(const std::optional<warden::WardenConfig>& config);
    void take_over();
    void end_lease();

    void carry_out(director::Emit& one);
    void carry_out(const director::Reply& reply);

    // lists.cpp
    void reconcile_lists(director::ListRead::Purpose purpose, const director::Versioned<director::ListsWanted>& wanted);
    void read_list(director::ListRead::Purpose purpose, const director::Versioned<director::ListsWanted>& wanted,
                   const model::ListRequest& request, const std::optional<model::ListAnswer>& last);
    std::map<model::CheckId, engine::CheckWanted> checks_;  // as the changes so far have made them

    // replication.cpp
    void carry_out(const director::ReadConfig& read, const director::Files& in_force);
    void carry_out(director::WriteFiles& write);
    void watch_certificates(const director::Files&);
    void write_store(const director::Versioned<cluster::Store>& store);
    [[nodiscard]] cluster::Store read_store() const;

    // timeline.cpp
    void carry_out(timeline::PeerMessage& message);
    void record(events::Event event);
    [[nodiscard]] timeline::Clocks clocks() const;
    void flush_timeline();
    std::uint64_t events_ = 0;
    std::optional<timeline::Timeline> timeline_;

    // networks.cpp
    void set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes);
    void reconcile_probes(const director::NeighborProbes& probes);
    void begin_search();
    void watch_gateway();
    void search_neighbors(std::uint64_t search);
    director::ReachRead reach_;
    std::optional<director::Neighbors> neighbors_;  // while it searches
    std::uint64_t searches_ = 0;
    bool is_watching_ = false;

    // claims.cpp
    void reconcile_claims(const director::ClaimRuns& runs);
    director::ClaimRuns claims_;

    // witness.cpp
    void set_grants(const std::optional<model::Grants>& grants);
    void carry_out(const heartbeat::Ballot& ballot);
    void connect_witness();
    void configure_arbiter(const std::optional<witness::Settings>& settings);
    void step_arbiter(witness::Effects effects = {});
    void ask_etcd(const witness::Request& request);
    void try_witness(const std::optional<model::Witness>& settings, witness::Tried::Purpose purpose);
    std::shared_ptr<witness::Arbiter> arbiter_;
    Time arbiter_due_{};
    witness::KeyId key_;
    std::map<witness::Tried::Purpose, std::uint64_t> witness_trials_;  // the number of the last one

    // link.cpp
    void set_election_states(const std::vector<heartbeat::ElectionState>& states);
    void set_choices(const std::vector<heartbeat::Choice>& choices);
    void carry_out(cluster::LinkCommand& link_command);
    void stop_links(bool is_final);
    void on_phase();
    void configure_link();
    void tick();
    void update_link(heartbeat::Effects effects = {});
    void send_connections();
    [[nodiscard]] director::RemoteChoices choices_of_peers() const;

    [[nodiscard]] director::Machine machine() const;

    World& world_;
    Host& host_;
    std::optional<director::Director> director_;
    director::ServiceParts service_parts_;
    std::optional<ipvs::Reconcile> reconcile_;
    Proxy proxy_{world_, host_};
    director::ProxyTotals totals_;
    std::optional<director::Loop> loop_;
    director::Phase phase_ = director::Phase::reading;  // after the last step
    std::map<model::CheckId, std::optional<bool>> results_;
    std::map<director::RequestId, OnReply> callers_;
    std::optional<director::Signal> first_stop_;
    std::optional<heartbeat::Channel> channel_;
    heartbeat::BulkSync bulk_sync_;
    heartbeat::Report report_;
    std::uint64_t requests_ = 0, turns_ = 0, patches_ = 0, refusals_ = 0;  // the refusals since the last patch
    Time last_turn_{}, last_patch_{}, disk_free_{};
    std::optional<Time> timer_, reconcile_timer_;
    std::optional<warden::WardenConfig> warden_;
    Time warden_ready_{};
    std::optional<std::string> handoff_text_, wardens_handoff_;
    ipvs::SyncDaemons sync_daemons_;
    ipvs::SysctlValues sysctls_;
    std::string ipvs_error_;
    Time started_{};
    bool is_awake_ = false, is_table_stopped_ = false, is_storing_ = false, resumes_ = false;
    bool routers_run_ = false, is_detached_ = false;
};

struct Wire {  // a connection of the replication link
    struct End {
        Host* host = nullptr;
        std::uint64_t start = 0;  // Host::starts of the lvsd that has it; 0: it is closed
        cluster::ConnectionId connection = 0;
        std::deque<cluster::LinkEvent> arriving{};
        [[nodiscard]] bool is_open() const { return host != nullptr && host->daemon && host->starts == start; }
    };
    std::array<End, 2> ends;  // the first one has dialled
};

class World {
public:
    World(std::uint64_t seed, bool with_transcript);
    void run(const std::vector<Action>& actions);  // throws Failure
    // twin.cpp: runs the actions, restarts the first director or not, and describes it at several times after that.
    [[nodiscard]] std::vector<std::string> run_twin(const std::vector<Action>& actions, bool restarts);

    // world.cpp
    void at(Time time, std::function<void()> action) { queue_.emplace(std::max(time, now), std::move(action)); }
    void wait(Duration time);
    [[nodiscard]] Duration delay(Duration max) { return Duration(delays_.between(1, max.count())); }
    void say(const Host* host, const std::string& text);
    [[noreturn]] void fail(const Host& host, const std::string& what) const;
    void start(Host& host);
    void end(Host& host);
    void reconcile_routers(Host& host, const director::RouterSettings& desired);
    void update_priorities(Host& host);
    void steer(Host& host, const model::Election& election, const vrrp::Input& input);
    void stop_routers(Host& host);
    void change_table(Host& host, const ipvs::Command& command);
    [[nodiscard]] bool passes(const Endpoint& target) const {
        return !dead.contains(target.address) && target.port < 100;
    }

    // invariants.cpp
    void on_config(Host& host);
    void on_start(Host& host, const director::Handoff& recovered);
    void check_command(Host& host, const ipvs::Command& command);
    void check_catch_up(Host& host, const Connection& connection);
    void check_status(Host& host);
    void check_failovers(Host& host);
    void check_promise();
    void check_revived(Host& host, const engine::OverrideMap& absent, const std::string& plan);
    // transitions.cpp
    void note_transition(Host& host, const events::Event& event);
    void resume_routers(Host& host);
    void check_transitions(Host& host);

    void check_tracker(Host& host, const std::string& name);
    void check_followed(Host& host, const ipvs::Table& desired);

    // replication.cpp
    void use_link(Host& host, const cluster::LinkCommand& command);
    void cut_wires(Host& host, bool is_silent);
    [[nodiscard]] director::ConfigLoaded load(const Host& host, const cluster::Blob& files) const;

    // members.cpp
    void before_start(Host& host, const cluster::Store& store);
    void check_returned(Host& host, Time started);
    void check_written(Host& host, const cluster::Blob& files);

    // snapshots.cpp
    void run_restore();  // in place of run()
    void check_history(Host& host, const cluster::Store& store);
    void check_preemption(Host& host, const director::RouterSettings& routers);

    // proxy.cpp
    void check_listeners(Host& host);
    void check_requests(Host& host, const status::Snapshot& status);
    void check_request(Host& host, const status::Service& service, const status::HttpRoute* route);
    void check_own_response(Host& host, const status::Service& service, const status::HttpRoute& route);  // routes.cpp

    // claims.cpp
    void run_claims();  // in place of run()
    void disturb_claims();
    void check_claimed(Duration within);
    struct Provider {
        std::optional<std::size_t> target;  // the host that gets the clients
        bool fails = false;
        std::set<std::size_t> refused;    // it fails for these hosts
        std::array<Time, 3> failed_at{};  // by host: when its last request that failed began
        Duration slowest = 9s;
        std::uint64_t requests = 0;
    } provider;

    void run_trackers();  // trackers.cpp; in place of run()

    // timeline.cpp
    void run_timeline();  // in place of run()
    void check_timelines();
    void check_unserved(Host& host, const status::Snapshot& status) const;
    std::string timelines;  // the folder with their files; empty: the directors have none

    // moves.cpp
    void check_drained(Host& host, const Router& router);
    void check_move(Host& host, const Router& router, const vrrp::StateChanged& change);

    // blocks.cpp
    void run_blocks();  // in place of run()

    // networks.cpp
    void run_cuts();  // in place of run()
    [[nodiscard]] bool reaches(const Host& from, const Host& to, std::size_t network) const;
    [[nodiscard]] bool has_neighbors(const Host& host) const;
    [[nodiscard]] bool answers(const Host& host, const IpAddress& neighbor) const;
    void cut_network(Host& host, std::size_t network, Random& random);
    void send_datagram(Host& from, const heartbeat::Datagram& datagram);
    void resume_in_warden(Host& host);
    [[nodiscard]] static vrrp::Verdict verdict_of(Host& host, const Router& router);
    void note_situation(Host& host, Router& router);
    std::set<Cut> network_cuts;
    struct Neighborhood {  // the other hosts on the first network; without the functions, one client
        std::function<bool(const Host&)> has_default_route = [](const Host&) { return false; };
        std::function<std::vector<IpAddress>(const Host&)> known_to{};
        std::function<bool(const Host&, const IpAddress&)> answers{};
    } neighborhood;
    std::optional<Duration> advert_interval;  // absent: 2 to 3 s, because fewer adverts make the simulator faster
    Duration transfer_delay{};                // a master needs so much longer to send its connections
    std::optional<std::size_t> preferred;     // this host has a higher priority
    std::set<std::size_t> without_servers;    // the checks of these hosts fail

    // witness.cpp
    void obey_grants(Host& host, const model::Election& election);
    void disturb_etcd();
    void check_one_holder() const;
    Etcd etcd;

    // sessions.cpp
    void open_sessions(Host& host);
    void follow_sessions(Host& host);
    void end_sessions(Host& host, bool all = false);
    void check_sessions(Host& host);

    // choices.cpp
    void check_one_writer(Host& host, const engine::Patch& patch, const ipvs::Table& sent);
    void check_listed(Host& host, const ipvs::Command& command);

    Time now = Time(1h);
    std::vector<Host> hosts;
    Certificates certificates;
    std::set<IpAddress> dead;
    std::map<std::string, IpAddress> dns;
    bool denies_names = false;  // while `dns_fails`, the name server answers that no name exists
    bool dns_fails = false, is_partitioned = false, is_over = false;
    bool with_transcript = false;
    bool is_replicated = false, uses_rollouts = false;  // with rollouts, no operator reloads one director alone
    std::map<std::string, cluster::Blob> other_files;   // by path
    std::vector<std::string> transcript;
    std::optional<IpAddress> without_vip;  // this server fails only the clients, and the checks through a service
    std::function<void(Host&, const engine::CheckWanted&)> run_check;  // in place of passes(); may be empty

private:
    friend class Availability;
    friend class Database;
    void play(const std::vector<Action>& actions);
    void act(const Action& action);
    void change_table_behind(Host& host, Random& random);
    void replace_machine(Host& host, const model::Election& election, const vrrp::Config& config);
    void watch_lease(Host& host);
    void disturb(Action::Kind kind, Host& host, Random& random);
    void write_files(Random& random, Edit wanted);
    [[nodiscard]] cluster::Blob edited_files(Random& random, Edit wanted);
    void remove_overridden(model::Config& config) const;
    void planned_reload(Host& host, Random& random, Edit wanted);
    void command_server(Host& host, Random random);
    void command_router(Host& host, Random& random);
    void connect(Host& host, Random& random);
    void fail_connection(Host& host, Random& random);
    void lose_power(Host& host);
    void perform(Host& host, const model::Election& election, const vrrp::Effects& effects);
    void heal();
    void check_routes(Host& host);
    void check_settled(Host& host);
    [[nodiscard]] bool works(const model::RealServer& server, const Endpoint& address) const;
    [[nodiscard]] bool takes_connections(const Host& host, const ipvs::ServiceKey& key, const Endpoint& address) const;
    void check_masters();
    void try_changes();              // changes.cpp
    void plan_draft_with_program();  // changes.cpp
    void break_paths(Host& host);    // paths.cpp
    void remove_vip_from(Host& host, const Endpoint& service, const Endpoint& server);
    void check_no_failback();
    void check_same_choices();
    void check_stopped(Host& host);
    [[nodiscard]] std::set<std::string> offered() const;

    // networks.cpp
    [[nodiscard]] Host& only_master();
    int count_moves(Duration time);
    void try_cut();
    void try_lost_servers();
    void try_dead_servers();
    void try_dead_master();
    void try_slow_transfer();
    void try_two_masters();
    void restart_during_fault();
    void recheck_all();

    // replication.cpp
    void dial(Host& from, const cluster::Dial& dial);
    void transmit(const std::shared_ptr<Wire>& wire, std::size_t side, cluster::LinkEvent event);
    void deliver(const std::shared_ptr<Wire>& wire, std::size_t side);
    void on_partition();
    [[nodiscard]] cluster::Blob add_files(config::Loaded loaded);

    // members.cpp
    void make_cluster();
    void join(Host& host, Host& sponsor, bool force);
    void apply_everywhere(Host& host, Random& random, Edit wanted);
    void interrupt(Random random);
    static void undo_edit(Host& host);
    void command_cluster(Action::Kind kind, Host& host, Random& random);
    void order_everywhere(Host& host, const ServerName& name, dbus::OverrideServer command, bool takes_out);
    void forget_overrides(const std::function<bool(const ServerName&)>& fits);
    void check_agreement();
    void check_same_overrides();

    // snapshots.cpp
    void age_machines();
    void apply_new_files(Host& host);
    void roll_back_apart(Host& host);
    void replace_disk(Host& host, Random& random);
    void join_clones();
    void note_revision(const Host& host, const cluster::History::Entry& entry);
    void resolve_forks();
    void allow_return(const cluster::Blob& files);  // an operator asks for them
    [[nodiscard]] bool is_ancestor(std::size_t files, const Host& host);
    std::map<std::uint64_t, std::size_t> serials_;  // by the hash of files: from 1, in the order of their making
    std::map<std::size_t, std::size_t> returns_;    // a director may return to these files from all up to those
    std::set<cluster::RevisionId> revisions_;
    std::size_t last_firm_ = 1;  // the files of the last new revision
    bool has_snapshots_ = false, may_fork_ = false;

    Random delays_;
    std::multimap<Time, std::function<void()>> queue_;
    std::int64_t focus_ = delays_.between(0, 99);
    model::Config config_, former_;                  // the last valid one, and the one before
    cluster::Blob valid_;                            // its files
    std::map<std::uint64_t, config::Loaded> files_;  // by the hash of their blob
    std::set<IpAddress> disturbed_;                  // servers that have failed, moved or had an override
    std::set<IpAddress> cuttable_;                   // servers whose connections the operator has allowed to cut
    bool are_moves_planned_ = false;  // healthy members can talk, so a preemption must wait for the drain
    bool had_dns_fault_ = false, had_partition_ = false;
    std::map<ipvs::ServiceKey, Endpoint> served_;   // with `select = "one"`: the server that clients got last
    std::optional<std::set<std::string>> promise_;  // a plan has said that all of this stays

    std::vector<std::shared_ptr<Wire>> wires_;
    cluster::ConnectionId accepted_ = 0;
    Time partition_changed_{};
    std::map<ServerName, Time> drains_;             // acknowledged, with the time of the command
    std::set<std::uint64_t> failed_, unconfirmed_;  // the hashes of files
    std::uint64_t last_apply_ = 0, open_applies_ = 0, order_count_ = 0;
    bool is_slow_link_ = false, has_local_overrides_ = false, is_healed_ = false;
};

[[nodiscard]] std::vector<cluster::Item<director::AddedServer>> added_servers(const Host& host);

[[nodiscard]] engine::OverrideMap absent_overrides(const Host& host);  // their servers are not configured
[[nodiscard]] IpAddress address_of(const Host& host);
[[nodiscard]] IpAddress client_address();
[[nodiscard]] IpAddress address_on(const Host& host, std::size_t network);
[[nodiscard]] director::FullNatFacts full_nat_facts(const Host& host);
[[nodiscard]] director::Paths paths_to(const Host& host, const std::set<IpAddress>& servers);
// With `dns`, host names count with their true addresses.
[[nodiscard]] std::pair<const model::VirtualService*, const model::RealServer*> find_server(
    const model::Config& config, const ipvs::ServiceKey& key, const Endpoint& address,
    const std::map<std::string, IpAddress>* dns = nullptr);
[[nodiscard]] ServerName name_of(const model::VirtualService& service, const model::RealServer& server);

}  // namespace lvs::sim
