// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_director: the daemon as one state machine, without clock, socket, thread or callback.
//
//   Input ──handle()──► facts ──step()──► Desired ──► drivers ──► Input, Observed
//                                    └──► Outbox
//
// handle() only records a fact. step() derives all consequences, so no handler needs to know who else cares. The order of
// things is a condition in step(): a new IPVS service waits until the handoff that names it is stored, and the virtual
// routers wait for the phase `serving`. Only enter() writes the phase. status() changes nothing.
//
// A reload goes through these stages, one request after another. A plan ends after `trying`. The stages in brackets are
// those of a rollout, in which the reload waits for the coordinator.
//
//   loading ─► resolving (host names) ─► trying (new checks) ─► [planned ─► accepted] ─► probing (this machine) ─► commit
//   ─► [switched]
//
// Files: director.cpp (inputs, step), phases.cpp, derive.cpp (Desired), reload.cpp (plan, apply), commands.cpp (overrides,
// routers, leave and join).
// cluster.cpp, cluster_commands.cpp, rollouts.cpp, server_orders.cpp and items.cpp connect it with lvsd/cluster.
// choices.cpp agrees with the other directors on `select = "one"`, and closing.cpp ends the sessions of removed servers.
// handoff.cpp has the durable state. host_names.cpp, certificates.cpp, self_check.cpp,
// address_conflicts.cpp, full_nat.cpp, named_checks.cpp and replies.cpp each have one smaller part. proxy/ derives the routes
// of lvsd-proxy and judges their servers. status/ makes the events and the snapshot. tls/ has the certificates and ticket keys
// that the directors share.
// io/main_loop.hpp runs this machine in lvsd, and tests/sim/cluster runs it in virtual time.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/cluster/rollout.hpp"
#include "lvsd/director/closing.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/director/host_names.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/director/proxy/outliers.hpp"
#include "lvsd/director/self_check.hpp"
#include "lvsd/director/server_orders.hpp"
#include "lvsd/director/status/failed_clients.hpp"
#include "lvsd/director/status/snapshot.hpp"
#include "lvsd/engine/plan.hpp"

namespace lvs::director {

// The longest wait of the virtual routers for the checks and the table, and again for the master's connections.
inline constexpr Duration kRouterHold = std::chrono::seconds(10);

struct Start {
    std::string config_path;
    ConfigLoaded config;  // it has a configuration
    Recovered former{};
    bool has_warden = false;        // the former lvsd's warden waits for this one
    bool resumes = false;           // and it has roles to resume
    std::vector<RoleRead> roles{};  // the masters among them
    cluster::DirectorId id = 1;
    std::string name{};      // unless the configuration has one
    std::string seed{};      // 32 random bytes
    std::string tls_seed{};  // 32 others, which Tls takes away
    cluster::Store store{};
    std::string store_damage{};  // why `store` is incomplete; empty: it is whole
    std::uint64_t machine = 0;   // as in cluster::Owner
    cluster::InterfaceAddresses addresses{};
};

class Director {
public:
    Director(Time now, Start start);
    Director(const Director&) = delete;
    Director& operator=(const Director&) = delete;

    void handle(Time now, Input input);
    // Call it when deadline() has come, and when `observed` may have changed. Pass desired() to the drivers, then carry
    // out the effects. Once lvsd is ending, carry out the effects first.
    [[nodiscard]] Outbox step(Time now, const Observed& observed);
    [[nodiscard]] std::optional<Time> deadline() const;
    [[nodiscard]] bool is_due() const { return is_due_; }  // the deadline is now

    [[nodiscard]] const Desired& desired() const { return desired_; }  // only step() changes it
    [[nodiscard]] state::Snapshot status(Readings readings) const;

private:
    struct Reload {
        enum class Stage : std::uint8_t { waiting, loading, resolving, trying, planned, accepted, probing, switched };
        enum class Role : std::uint8_t { alone, coordinator, participant, follower };  // a follower loads the head
        enum class Purpose : std::uint8_t { plan, apply, rollback };
        struct Part {  // in a rollout
            cluster::DirectorId coordinator = 0;
            std::uint64_t epoch = 0;
            cluster::RevisionId revision = 0;  // 0: none
            Time expires{};
            std::vector<std::uint64_t> former{};  // as in cluster::Prepare
            bool may_switch = false, is_finished = false;
        };
        std::optional<RequestId> id;  // absent: nobody waits for a reply
        dbus::Apply command{};
        Purpose purpose = Purpose::apply;
        std::uint32_t number = 0;            // as in dbus::Rollback
        Audience reader = Audience::admins;  // the caller; no check runs for one who is no admin
        Role role = Role::alone;
        cluster::Blob files{};  // null: those on the disk
        Part part{};
        Stage stage = Stage::waiting;
        std::optional<ConfigLoaded> candidate{};
        std::map<model::HostKey, std::optional<runner::CommandEnd>> answers{};
        std::map<model::CheckId, std::optional<engine::Trial>> trials{};
        bool needs_table = false;  // lvsd does not use IPVS yet, so it does not know the entries of other programs
        std::optional<ipvs::Table> table{};
        std::optional<Time> deadline{};  // ends this stage
        engine::Plan plan{};
        std::string self_check_error{};  // as in `plan`, but without guesses
        [[nodiscard]] bool applies() const { return purpose != Purpose::plan; }
        // Only an operator who applies the files of this director removes its certificates.
        [[nodiscard]] MissingFiles missing_files() const {
            if (files) return MissingFiles::retain;
            return command.force ? MissingFiles::remove_also_overwritten : MissingFiles::remove;
        }
        [[nodiscard]] bool is_signal() const { return !id && role == Role::alone; }
    };
    struct Call {  // the circumstances of a command
        RequestId id;
        const Observed& observed;
        const cluster::InterfaceAddresses& addresses;  // as in Request
    };
    struct Coordinated {
        cluster::Rollout rollout;
        RequestId id{};
        dbus::Answer own{};  // this director's plan or refusal
    };
    struct Writing {
        std::string key;
        std::optional<cluster::History::Entry> entry;  // absent: only the key
    };
    struct Behind {  // the head of the history is not in force, or not on the disk
        std::string why{};
        std::optional<Time> retry{};
    };
    struct ClusterStore {
        std::pair<std::uint64_t, std::uint64_t> derived{};  // the generations of the shared set and of the history
        std::map<std::uint64_t, cluster::Version> open{};   // unanswered generations of Desired::store
        Time since{};
        std::optional<Time> retry{};
        std::string failure{};
        cluster::Owner owner{};
    };
    // Replies that wait for other members. `answer` is JSON.
    struct AwaitArrival {
        cluster::Topic topic{};
        cluster::Version version;
        std::string answer;
    };
    struct AwaitCounts {
        std::map<cluster::DirectorId, cluster::Counted> answers;
        bool is_local = false;
    };
    struct AwaitKey {
        std::string key, answer;
        std::string done{};  // begins a refusal: "lb-c is removed, but "
    };
    struct AwaitJoin {};
    struct Waiting {
        RequestId id{};
        Time deadline{};
        std::variant<AwaitArrival, AwaitCounts, AwaitKey, AwaitJoin> what;
    };
    struct Unstored {  // a reply that waits for the state directory
        RequestId id{};
        dbus::Answer stored, not_stored;
        Time deadline{};
        std::uint64_t serial = 0;  // the handoff that has the command; 0: the next one
    };
    struct Store {
        std::uint64_t written = 0, answered = 0;  // serial numbers
        Time since{};                             // when the oldest unanswered write began
        std::optional<Time> retry{};
        std::string failure{}, damage{};
        Time damage_ends{};
        std::map<std::uint64_t, cluster::Version> orders{};  // by the serial number of the first handoff that has them
    };
    struct LastReload {
        Time loaded{}, attempted{};
        std::string error{};  // empty: it was applied
    };

    // director.cpp. Each returns whether the status has changed.
    bool on(Time now, Signal signal);
    bool on(Time now, Request& request);
    bool on(Time now, ConfigLoaded& loaded);
    bool on(Time now, CertificatesRead& read);
    bool on(Time now, AcmeReported& reported);
    bool on(Time now, Resolved& resolved);
    bool on(Time now, HostFacts& facts);
    bool on(Time now, TableFound& found);
    bool on(Time now, KernelRead& read);
    bool on(Time now, ConnectionsFailed& failed);
    bool on(Time now, CheckResult& result);
    bool on(Time now, CheckRun& run);
    bool on(Time now, CheckSkipped& skipped);
    bool on(Time now, TrialRun& run);
    bool on(Time now, vrrp::Event& event);
    bool on(Time now, RoleRead& role);
    bool on(Time now, Stored& stored);
    bool on(Time now, ConnectionsSent& sent);
    bool on(Time now, SessionsListed& listed);
    void emit_changes();
    void add(Effect effect);
    void emit(Time now, events::Event event) { add(Emit{std::move(event), now}); }
    void emit(Time now, std::vector<events::Event> events);
    void read_host();
    void poll(Time now, const Observed& observed);

    // phases.cpp
    [[nodiscard]] Phase next_phase(Time now, const Observed& observed) const;
    [[nodiscard]] std::optional<Phase> next_phase_to_stop(Time now, const Observed& observed) const;
    [[nodiscard]] bool is_prepared(const Observed& observed) const;
    [[nodiscard]] bool can_detach(const Observed& observed) const;
    void enter(Time now, Phase phase, const Observed& observed);
    void begin_stop(Time now, const Observed& observed);
    void read_kernel(Time now);

    // reload.cpp
    void queue(RequestId id, const dbus::Plan& command);
    void queue(RequestId id, const dbus::Apply& command);
    void queue(RequestId id, const dbus::Rollback& command);
    void queue_reload(Reload reload);
    [[nodiscard]] bool begin_loading(Time now, Reload& reload);
    [[nodiscard]] bool advance_plan(Time now, Reload& reload, const Observed& observed);
    void begin_probing(Reload& reload);
    [[nodiscard]] std::string changes_text(const Reload& reload) const;
    void advance_reloads(Time now, const Observed& observed);
    [[nodiscard]] bool advance(Time now, Reload& reload, const Observed& observed);  // true: it has ended
    [[nodiscard]] bool begin_lookups(Time now, Reload& reload);
    [[nodiscard]] bool has_addresses(Time now, Reload& reload) const;
    [[nodiscard]] std::string self_check_error_after(Time now, const Reload& reload, const model::Config& next,
                                                     const Observed& observed, bool guesses) const;
    void make_plan(Time now, Reload& reload, const Observed& observed, std::vector<engine::Trial> trials) const;
    [[nodiscard]] bool decide(Time now, Reload& reload);
    void apply(Time now, Reload& reload);
    void commit(Time now, Reload& reload);
    void take_trials(Time now, const Reload& reload);
    void configure_engine(Time now, model::Config config);
    void refuse_reload(Time now, const Reload& reload, const std::vector<config::Diagnostic>& why, dbus::Answer answer);
    void reply(const Reload& reload, dbus::Answer answer);
    [[nodiscard]] const model::Config& config_of(const Reload& reload) const;
    [[nodiscard]] const std::string& path_of(const Reload& reload) const;

    // commands.cpp
    void run_commands(Time now, const Observed& observed);
    void run(Time now, const Call& call, const dbus::OverrideServer& command);
    void run(Time now, const Call& call, const dbus::OverrideRouter& command);
    void run(Time now, const Call& call, const dbus::Leave& command);
    void run(Time now, const Call& call, const dbus::Join& command);
    void steer(Time now, RequestId id, const dbus::OverrideRouter& command, const Observed& observed);
    void change_membership(Time now, RequestId id, bool leaves);
    void refuse_call(RequestId id, dbus::ErrorName error, std::string text);
    void reply_when_stored(Time now, RequestId id, dbus::Answer stored, dbus::Answer not_stored);
    void send_replies(Time now);
    void refuse_all();

    // cluster.cpp
    bool on(Time now, cluster::LinkEvent& event);
    bool on(Time now, ClusterStored& stored);
    void restore_cluster(Time now);
    void configure_replica(Time now);
    void update_cluster(Time now, const Observed& observed);
    void update_history(Time now);
    void update_added_servers();
    void follow_added_servers();
    void derive_cluster(Time now);
    [[nodiscard]] bool is_history_stored(Time now) const;
    [[nodiscard]] std::optional<Time> cluster_deadline() const;
    void describe_cluster(Readings& readings) const;
    [[nodiscard]] std::vector<std::string> unknown_directors(const Files& files) const;  // sentences

    // cluster_commands.cpp
    void run(Time now, const Call& call, const dbus::ClusterInit& command);
    void run(Time now, const Call& call, const dbus::ClusterJoin& command);
    void run(Time now, const Call& call, const dbus::ClusterRemove& command);
    void run(Time now, const Call& call, const dbus::ClusterRekey& command);
    void run(Time now, const Call& call, const dbus::Confirm& command);
    void run(Time now, const Call& call, const dbus::AddServer& command);
    void run(Time now, const Call& call, const dbus::RemoveServer& command);
    void run(Time now, const Call& call, const dbus::CountConnections& command);
    // These two refuse the call if they return false.
    [[nodiscard]] bool require_cluster(RequestId id);
    [[nodiscard]] bool require_key(RequestId id);
    [[nodiscard]] cluster::Holdings holdings() const;
    [[nodiscard]] cluster::Counted count_connections(const cluster::CountConnections& question) const;
    void on_count_message(Time now, const cluster::Envelope& envelope);
    void reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers,
                            bool is_local = false);
    void answer_waiting(Time now);
    // Absent: it waits on.
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitArrival& what, bool is_late) const;
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitCounts& what, bool is_late) const;
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitKey& what, bool is_late) const;
    [[nodiscard]] std::optional<dbus::Answer> answer_to(Time now, const AwaitJoin& what, bool is_late) const;

    // rollouts.cpp
    bool on(Time now, FilesWritten& written);
    [[nodiscard]] cluster::Revision revision_of(const Reload& reload, std::string summary);
    [[nodiscard]] bool choose_files(Time now, Reload& reload);
    [[nodiscard]] ReadConfig read_request(const Reload& reload) const;
    [[nodiscard]] bool begin_rollout(Time now, Reload& reload);
    void advance_rollouts(Time now);
    void on_prepare(Time now, cluster::DirectorId from, cluster::Prepare& prepare);
    void on_rollout_message(Time now, cluster::Envelope& envelope);
    [[nodiscard]] bool has_left_rollout(Time now, Reload& reload) const;
    [[nodiscard]] std::string objection_to(const Reload& reload) const;
    [[nodiscard]] bool accept(Time now, Reload& reload);  // true: it has ended
    void vote(const Reload& reload, dbus::Answer answer);
    [[nodiscard]] bool is_applying() const;  // as in ClusterSettings
    [[nodiscard]] bool runs_head(Time now) const;
    [[nodiscard]] bool follow_head(Time now);
    [[nodiscard]] std::vector<std::uint64_t> known_texts() const;
    void fall_behind(Time now, std::string why);

    // derive.cpp
    void derive(Time now, const Observed& observed);
    void derive_from_config();
    void derive_choices(Time now, const Observed& observed);
    void derive_table(Time now, const Observed& observed);
    void derive_closing(Time now, const Observed& observed);
    void derive_trackers(Time now, const Observed& observed);
    void derive_exports(Time now, const Observed& observed);
    void derive_handoff(Time now, const Observed& observed);
    void set_store_failure(Time now, const std::string& failure);

    // tls/derive.cpp
    void derive_tls(Time now, const Observed& observed);
    void offer_certificates(Time now, const ConfigLoaded& candidate);  // before the other directors plan it
    [[nodiscard]] CertificateFiles certificates_after(const Reload& reload) const;

    [[nodiscard]] const std::string& name_in(const model::Config& config) const {
        return config.cluster.name.empty() ? start_.name : config.cluster.name;
    }
    [[nodiscard]] const model::Config& written() const { return written_ ? *written_ : engine_.config(); }
    // The next facts of this machine are for a new configuration.
    [[nodiscard]] bool is_probing() const {
        return !reloads_.empty() && reloads_.front().stage == Reload::Stage::probing;
    }
    [[nodiscard]] bool is_store_overdue(Time now) const;

    Start start_;  // its configuration only until the first commit
    Desired desired_;
    Outbox out_;
    bool is_due_ = true;
    Time last_step_{};

    Time phase_ends_ = Time::max();
    std::optional<std::pair<Signal, Time>> stop_;  // the first signal to stop or restart
    enum class Reading : std::uint8_t { begin, host, has_host, table, done } reading_ = Reading::begin;
    bool has_served_ = false;

    Files files_;
    Tls tls_{std::exchange(start_.tls_seed, {})};
    std::optional<model::Config> written_;  // only if the engine's copy differs: host names, full NAT, added servers
    HostNames names_;
    Outliers outliers_;
    bool has_new_ejections_ = false;
    FullNat full_nat_;
    std::vector<std::string> name_conflicts_;
    bool has_new_addresses_ = false;  // servers have other addresses or sources
    engine::Engine engine_;
    engine::Changes changes_;
    Choices choices_;
    Closing closing_;
    HostFacts host_;
    SelfCheck self_check_;
    SkippedChecks skipped_;
    FailedClients failed_clients_;
    announce::Announcer announcer_;
    std::optional<Time> next_poll_, next_count_;

    std::deque<Reload> reloads_;  // the first one runs
    LastReload last_reload_;
    std::vector<engine::Trial> planned_trials_;  // the last that have run; the next reload reports them, too
    Time planned_{};
    std::vector<Request> requests_;
    std::map<RequestId, std::string> sending_;  // the routers whose failovers wait for SendConnections
    std::vector<ConnectionsSent> sent_;
    std::deque<Unstored> unstored_;

    cluster::Replica replica_{start_.id, start_.seed};
    std::vector<cluster::MemberStatus> members_;                        // as the status shows them
    std::shared_ptr<const cluster::ClientAddresses> client_addresses_;  // null until the first commit
    ServerOrders orders_{replica_, engine_, changes_};
    std::vector<cluster::Item<AddedServer>> added_;
    Additions additions_;
    cluster::History history_;
    std::vector<Coordinated> rollouts_;
    std::optional<Writing> writing_;
    Behind behind_;
    std::vector<std::uint64_t> former_texts_;  // the last rollout may replace files with these hashes
    std::vector<std::string> replaced_;        // the notes of the last write
    std::vector<Waiting> waiting_;
    ClusterStore cluster_store_;
    // The generations that update_history(), update_added_servers() and the handoff have.
    std::array<std::uint64_t, 5> history_read_{};
    std::uint64_t added_read_ = 0, handed_off_ = 0;

    Handoff handoff_;
    bool is_handoff_new_ = false;
    Store store_;
    std::set<ipvs::ServiceKey> held_back_;  // new services: they wait for the handoff with this serial number
    std::uint64_t held_back_until_ = 0;
    std::set<ipvs::ServiceKey> retiring_;  // owned, but no longer desired

    // The sources of the larger fields of Desired count their changes, so that a step costs little with many services.
    struct Sources {
        std::uint64_t reloads = 0, servers = 0, certificates = 0, roles = 0, engine = 0, commands = 0;
        friend bool operator==(const Sources&, const Sources&) = default;
    };
    Sources sources_, derived_;
    std::uint64_t patched_ = 0;        // the engine's generation at the last patch
    std::uint64_t proxied_files_ = 0;  // the sources of the certificates in Desired::proxy
    bool needs_ipvs_ = false, has_routes_ = false;
    std::string certificate_error_;
};

inline constexpr Duration kStoreTimeout = std::chrono::seconds(3);  // then lvsd goes on without the state directory

}  // namespace lvs::director
