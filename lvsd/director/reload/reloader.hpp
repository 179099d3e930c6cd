// SPDX-License-Identifier: GPL-2.0-or-later
//
// Takes plans and reloads through their stages (reload.hpp), one request after another. Between two of them it follows
// the head of the cluster's history. Pure. Owner: the director.
#pragma once

#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/director/lifecycle.hpp"
#include "lvsd/director/reload/planner.hpp"
#include "lvsd/director/reload/rollouts.hpp"

namespace lvs::director {

class Reloader final : public Part {
public:
    Reloader(RunningConfig& config, HostMonitor& host, ClusterAgent& cluster, TlsAgent& tls,
             const SelfCheck& self_check, const WitnessAgent& witness, const Lifecycle& lifecycle, Output& out,
             DesiredReload& own)
        : config_(config),
          host_(host),
          cluster_(cluster),
          tls_(tls),
          lifecycle_(lifecycle),
          out_(out),
          own_(own),
          planner_(config, host, cluster.replica(), tls, self_check, witness, out),
          rollouts_(config, cluster, tls, out) {}

    // Puts the first configuration into force without a plan, and records it in the history. It must be valid.
    void start(Time now, ConfigLoaded loaded);

    // Each of these three queues a request, which gets one Reply from a later step. A full queue refuses it at once
    // with `not_ready`. A `user` that is not empty replaces the one in the command.
    void queue(RequestId id, const dbus::Plan& command, const std::string& user);
    void queue(RequestId id, dbus::Apply command, const std::string& user);
    void queue(RequestId id, dbus::Rollback command, const std::string& user);

    // Queues a reload of this director's own files, for SIGHUP. It does nothing once lvsd is ending.
    void on_signal();

    // Each of these five gives an answer to the request that runs, and drops it if none waits. update() acts on it.
    void on_loaded(ConfigLoaded loaded);
    void on_list(model::ListAnswer answer);
    void on_table(ipvs::Table table);
    void on_trial(const TrialRun& run);
    void on_witness_tried(std::string failure);

    // Gives the result of a write to the ClusterAgent. If the write has replaced edited files, it refuses the queued
    // applies of lvsd's own file.
    void on_written(Time now, const FilesWritten& written);

    // Takes a Prepare, Vote, Switch or Finish of a rollout, and ignores other messages. It refuses a Prepare while
    // another apply is under way, or lvsd stops.
    void on_message(Time now, const cluster::Envelope& envelope);

    // In the phase `stopping`, it answers all open requests. Only a committed rollout succeeds.
    void on_phase(Time now, Phase phase) override;

    // Advances the requests in their order, until one must wait. It does nothing once a stop is requested.
    void update(Time now, const Observed& observed);

    // Advances the rollouts that this director coordinates, and answers those that have ended.
    void update_rollouts(Time now) { rollouts_.update(now, reloads_); }

    // Updates DesiredReload: whether a SIGHUP is not done, and the trials of the request that runs.
    void derive();

    // Returns true if a queued or running reload is part of a rollout, or loads the head. Dry runs do not count.
    [[nodiscard]] bool has_rollout() const;

    [[nodiscard]] Deadline deadline() const override;
    void describe(Readings& readings) const override;
    [[nodiscard]] std::uint64_t generation() const override { return last_attempt_.generation; }

private:
    struct Attempt {
        Time time;
        std::string error;  // empty: it was applied
    };
    void queue_reload(Reload reload);
    void on_prepare(Time now, cluster::DirectorId from, const cluster::Prepare& prepare);
    [[nodiscard]] bool follow_head(Time now);
    [[nodiscard]] bool advance(Time now, Reload& reload, const Observed& observed);
    [[nodiscard]] bool begin_loading(Time now, Reload& reload);
    [[nodiscard]] bool begin_planning(Time now, Reload& reload);
    [[nodiscard]] std::string objection_to(Time now, const Reload& reload) const;  // empty: none
    [[nodiscard]] bool decide(Time now, Reload& reload);
    void begin_probing(Reload& reload);
    void refuse_reload(Time now, const Reload& reload, const std::vector<config::Diagnostic>& why, dbus::Answer answer);
    void apply(Time now, Reload& reload);
    void commit(Time now, Reload& reload);
    void take_trials(Time now, const Reload& reload);

    RunningConfig& config_;
    HostMonitor& host_;
    ClusterAgent& cluster_;
    TlsAgent& tls_;
    const Lifecycle& lifecycle_;
    Output& out_;
    DesiredReload& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    Planner planner_;
    Rollouts rollouts_;
    std::deque<Reload> reloads_;  // the first one runs
    bool is_trying_ = false;      // Desired has its trials
    Versioned<Attempt> last_attempt_;
};

}  // namespace lvs::director
