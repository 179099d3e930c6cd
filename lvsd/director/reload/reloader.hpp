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
             const SelfCheck& self_check, const Lifecycle& lifecycle, Output& out, DesiredReload& own)
        : config_(config),
          host_(host),
          cluster_(cluster),
          tls_(tls),
          lifecycle_(lifecycle),
          out_(out),
          own_(own),
          planner_(config, host, cluster.replica(), tls, self_check, out),
          rollouts_(config, cluster, tls, out) {}

    void start(Time now, ConfigLoaded loaded);  // the first configuration needs no plan
    void queue(RequestId id, const dbus::Plan& command, const std::string& user);
    void queue(RequestId id, dbus::Apply command, const std::string& user);
    void queue(RequestId id, dbus::Rollback command, const std::string& user);

    void on_signal();
    void on_loaded(ConfigLoaded loaded);
    void on_resolved(const Resolved& resolved);
    void on_table(ipvs::Table table);
    void on_trial(const TrialRun& run);
    void on_written(Time now, const FilesWritten& written);
    void on_message(Time now, const cluster::Envelope& envelope);
    void on_phase(Time now, Phase phase) override;

    void update(Time now, const Observed& observed);
    void update_rollouts(Time now) { rollouts_.update(now, reloads_); }
    void derive();

    [[nodiscard]] bool has_rollout() const;  // a reload is part of one, or loads the head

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
