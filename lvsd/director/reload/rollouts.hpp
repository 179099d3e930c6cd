// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director as the coordinator of rollouts (lvsd/cluster/replication/rollout.hpp), and as a voter in them. Pure. Owner: the Reloader.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/certificates/tls_agent.hpp"
#include "lvsd/cluster/replication/rollout.hpp"
#include "lvsd/director/reload/reload.hpp"

namespace lvs::director {

class Rollouts {
public:
    Rollouts(const RunningConfig& config, ClusterAgent& cluster, TlsAgent& tls, Output& out)
        : config_(config), cluster_(cluster), tls_(tls), out_(out) {}

    // Answers the caller. In a rollout the answer is this director's vote.
    void reply(const Reload& reload, dbus::Answer answer);
    [[nodiscard]] cluster::Revision revision_of(const Reload& reload, std::string summary);
    void record(Time now, const Reload& reload, std::string summary);  // a reload that is no rollout
    // Why the files would undo a configuration that they do not descend from. Empty: they would not, or they may.
    [[nodiscard]] std::string lost_update(Time now, const Reload& reload) const;
    // Why the files must not change the witness now. Empty: they do not, or they may.
    [[nodiscard]] std::string objection_to_witness(const Reload& reload) const;

    // Before a reload reads its files.
    [[nodiscard]] bool choose_files(Time now, Reload& reload);  // and its role; false: it is refused
    [[nodiscard]] ReadConfig read_request(const Reload& reload) const;

    // The coordinator.
    [[nodiscard]] bool begin(Time now, Reload& reload);  // false: it is refused
    void on_vote(cluster::DirectorId from, const cluster::Vote& vote);
    void update(Time now, const std::deque<Reload>& reloads);
    void answer_all();  // lvsd stops
    [[nodiscard]] Deadline deadline() const;

    // Every director of a rollout.
    [[nodiscard]] Reload reload_for(Time now, cluster::DirectorId from, cluster::Prepare prepare) const;
    [[nodiscard]] bool has_left(Time now, Reload& reload) const;
    [[nodiscard]] std::string objection_to(const Reload& reload) const;
    [[nodiscard]] bool accept(Time now, Reload& reload);  // true: it has ended
    void end_dry_run(const Reload& reload, const std::string& objection);

private:
    struct Coordinated {
        cluster::Rollout rollout;
        RequestId id{};
        dbus::Answer own{};               // this director's plan or refusal
        std::vector<Refusal> refusals{};  // in a dry run
    };
    [[nodiscard]] std::vector<std::string> notes_on(const Reload& reload) const;
    void send_vote(const Reload& reload, dbus::Answer answer);

    const RunningConfig& config_;
    ClusterAgent& cluster_;
    TlsAgent& tls_;
    Output& out_;
    const engine::Engine& engine_ = config_.engine();
    std::vector<Coordinated> rollouts_;
};

}  // namespace lvs::director
