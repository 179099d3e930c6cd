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
// handoff_writer.cpp, cluster_agent.cpp and cluster_requests.cpp are parts with their own state and deadline (part.hpp).
// cluster.cpp, cluster_commands.cpp, rollouts.cpp, server_orders.cpp and items.cpp connect it with lvsd/cluster.
// choices.cpp agrees with the other directors on `select = "one"`, and closing.cpp ends the sessions of removed servers.
// handoff.cpp has the durable state. host_names.cpp, former_addresses.cpp, certificates.cpp, self_check.cpp,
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
#include "lvsd/director/cluster_requests.hpp"
#include "lvsd/director/former_addresses.hpp"
#include "lvsd/director/handoff_writer.hpp"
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
    [[nodiscard]] Effects& effects();
    void add(Effect effect) { effects().push_back(std::move(effect)); }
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
    void configure_engine(Time now, model::Config config, bool is_reload = false);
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
    void refuse_all();

    // cluster.cpp
    bool on(Time now, cluster::LinkEvent& event);
    bool on(Time now, ClusterStored& stored);
    void update_cluster(Time now, const Observed& observed);
    void update_added_servers();
    void follow_added_servers();
    void derive_cluster(Time now);
    [[nodiscard]] std::optional<Time> cluster_deadline() const;
    void describe_cluster(Readings& readings) const;

    // cluster_commands.cpp
    void run(Time now, const Call& call, const dbus::ClusterInit& command);
    void run(Time now, const Call& call, const dbus::AddServer& command);
    void run(Time now, const Call& call, const dbus::RemoveServer& command);
    void run(Time now, const Call& call, const dbus::CountConnections& command);
    [[nodiscard]] cluster::Counted count_connections(const cluster::CountConnections& question) const;
    void on_count_message(Time now, const cluster::Envelope& envelope);
    void reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers,
                            bool is_local = false);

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
    [[nodiscard]] bool has_rollout() const;  // a reload is part of one, or loads the head
    [[nodiscard]] bool follow_head(Time now);

    // derive.cpp
    void derive(Time now, const Observed& observed);
    void derive_from_config();
    void derive_choices(Time now, const Observed& observed);
    void derive_proxy(bool has_new_weights);
    void derive_table(Time now, const Observed& observed);
    void derive_closing(Time now, const Observed& observed);
    void derive_trackers(Time now, const Observed& observed);
    void derive_exports(Time now, const Observed& observed);
    void derive_handoff(Time now, const Observed& observed);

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
    FormerAddresses former_addresses_;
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

    ClusterAgent cluster_;
    ClusterRequests cluster_requests_{cluster_, files_};
    ServerOrders orders_{cluster_.replica(), engine_, changes_};
    std::vector<cluster::Item<AddedServer>> added_;
    Additions additions_;
    std::vector<Coordinated> rollouts_;
    std::uint64_t added_read_ = 0;  // the generation that `added_` has

    HandoffWriter handoff_{std::move(start_.former.handoff), start_.former.is_stored, cluster_.replica().overrides()};
    std::uint64_t parts_generation_ = 0;  // the sum of their generation() after the last step

    // The sources of the larger fields of Desired count their changes, so that a step costs little with many services.
    struct Sources {
        std::uint64_t reloads = 0, servers = 0, certificates = 0, roles = 0, engine = 0, commands = 0;
        friend bool operator==(const Sources&, const Sources&) = default;
    };
    Sources sources_, derived_;
    std::uint64_t patched_ = 0;          // the engine's generation at the last patch
    std::uint64_t proxied_sources_ = 0;  // the sources of the certificates in Desired::proxy
    bool needs_ipvs_ = false, has_routes_ = false;
    std::string certificate_error_;
};

}  // namespace lvs::director
