// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director as the coordinator of rollouts (lvsd/cluster/replication/rollout.hpp), and as a voter in them. Pure.
// Owner: the Reloader.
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

    // Answers the caller, if there is one. In a rollout the answer goes to the coordinator as this director's vote.
    void reply(const Reload& reload, dbus::Answer answer);

    // Returns a new revision for the reload's candidate. It has no number and no lineage yet.
    [[nodiscard]] cluster::Revision revision_of(const Reload& reload, std::string summary);

    // Adds the files of a reload that is no rollout to the history. Without `force`, it skips files that are on the
    // disk only because lvsd has not written the head yet.
    void record(Time now, const Reload& reload, std::string summary);

    // Why the files would undo a configuration that they do not descend from. Empty: they would not, or they may.
    [[nodiscard]] std::string lost_update(Time now, const Reload& reload) const;

    // Why the files must not change the witness now. Empty: they do not, or they may.
    [[nodiscard]] std::string objection_to_witness(const Reload& reload) const;

    // Sets the files and the role of a reload that is about to load. Returns false if it has refused the reload.
    [[nodiscard]] bool choose_files(Time now, Reload& reload);

    // Returns the effect that loads the reload's files. In a rollout it also asks for a comparison with the disk.
    [[nodiscard]] ReadConfig read_request(const Reload& reload) const;

    // ---- the coordinator ----------------------------------------------------------------------------------

    // Starts the rollout, and sends the files to the members. Returns false if it has refused the reload, because a
    // member cannot be reached. That stops neither a dry run nor `--partial`.
    [[nodiscard]] bool begin(Time now, Reload& reload);

    // Gives the vote to the rollout of its revision. It ignores a vote for any other revision.
    void on_vote(cluster::DirectorId from, const cluster::Vote& vote);

    // Advances the rollouts. It answers the caller of one that has ended, once `reloads` has no work left for it.
    void update(Time now, const std::deque<Reload>& reloads);

    // Answers and forgets all rollouts, because lvsd stops. A committed one succeeds, and the others are refused.
    void answer_all();

    [[nodiscard]] Deadline deadline() const;

    // ---- every director of a rollout ----------------------------------------------------------------------

    // Returns the reload with which this director takes part in the rollout of `from`.
    [[nodiscard]] Reload reload_for(Time now, cluster::DirectorId from, cluster::Prepare prepare) const;

    // Returns true if the reload must end, because its rollout has finished, expired or lost its coordinator.
    [[nodiscard]] bool has_left(Time now, Reload& reload) const;

    // Returns why this director refuses the files of a rollout, although they are valid. A text is empty if its check passes.
    [[nodiscard]] std::vector<std::string> objections_to(const Reload& reload) const;

    // Votes for the rollout, and sets the stage `accepted`. It does nothing until the history is stored. Returns true
    // only if it has refused instead, which ends the reload.
    [[nodiscard]] bool accept(Time now, Reload& reload);

    // Answers a dry run with its plan; in a rollout it votes. `objection`: why an apply would be refused, or empty.
    void end_dry_run(const Reload& reload, const std::string& objection);

private:
    // Returns true if the reload changes the witness without --force, so that no member may be absent.
    [[nodiscard]] bool witness_needs_all(const Reload& reload) const;

    [[nodiscard]] std::string objection_to_cluster(const Reload& reload) const;
    [[nodiscard]] std::string objection_to_self_check(const Reload& reload) const;

    struct Coordinated {
        cluster::Rollout rollout;
        RequestId id{};
        dbus::Answer own{};               // this director's plan or refusal
        std::vector<Refusal> refusals{};  // in a dry run
    };
    [[nodiscard]] std::vector<std::string> notes_on(const Reload& reload) const;
    void send_vote(const Reload& reload, const dbus::Answer& answer);

    const RunningConfig& config_;
    ClusterAgent& cluster_;
    TlsAgent& tls_;
    Output& out_;
    const engine::Engine& engine_ = config_.engine();
    std::vector<Coordinated> rollouts_;
};

}  // namespace lvs::director
