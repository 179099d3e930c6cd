// SPDX-License-Identifier: GPL-2.0-or-later
//
// One request for a plan, an apply or a rollback. It goes through these stages, and a dry run ends after `trying`. The
// stages in brackets are those of a rollout.
//
//   waiting ─► loading ─► [distributing] ─► resolving (lists) ─► trying (checks, trackers, witness)
//   ─► [planned ─► accepted] ─► probing (this machine) ─► commit ─► [switched]
//
// Files: reloader.cpp (the queue and the stages), planner.cpp (`resolving` and `trying`), rollouts.cpp (the other
// directors), dry_run_policy.cpp (the trials that a dry run leaves out),
// new_addresses.cpp (addresses that other hosts have, or nobody), new_ports.cpp (ports that lvsd-proxy cannot have).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/balancing/engine/plan.hpp"
#include "lvsd/director/running_config.hpp"
#include "lvsd/failover/trackers/new_trackers.hpp"

namespace lvs::director {

struct Reload {
    enum class Stage : std::uint8_t {
        waiting,
        loading,
        distributing,
        resolving,
        trying,
        planned,
        accepted,
        probing,
        switched
    };
    enum class Role : std::uint8_t { alone, coordinator, participant, follower };  // a follower loads the head
    enum class Purpose : std::uint8_t { plan, apply, rollback };  // `plan`: by a user who may not apply
    struct Participation {                                        // in a rollout
        cluster::DirectorId coordinator = 0;
        std::uint64_t epoch = 0;
        cluster::RevisionId revision = 0;  // 0: none
        Time expires{};
        std::vector<std::uint64_t> former{};  // the hashes of the files that the coordinator runs with
        bool may_switch = false, is_finished = false;
    };
    std::optional<RequestId> id;  // absent: nobody waits for a reply
    dbus::Apply command{};        // in the queue its path is never empty
    Purpose purpose = Purpose::apply;
    std::uint32_t number = 0;            // the configuration of a rollback; 0: the previous one
    Audience reader = Audience::admins;  // the caller; no check runs for one who is no admin
    Role role = Role::alone;
    cluster::Blob files{};    // null: those on the disk
    cluster::Lineage base{};  // a director refuses if this lacks its head; empty: none does
    Participation part{};
    Stage stage = Stage::waiting;
    std::optional<ConfigLoaded> candidate{};
    ListsWanted list_trials{};  // the lists whose present servers only a new answer can give
    ListAnswers answers{};      // the answers so far
    std::map<model::CheckId, std::optional<engine::Trial>> trials{};
    NewTrackers trackers{};
    bool tries_witness = false;
    std::optional<std::string> witness_failure{};  // the result of that trial; empty: it has worked
    bool needs_table = false;  // lvsd does not use IPVS yet, so it does not know the entries of other programs
    std::optional<ipvs::Table> table{};
    Deadline deadline{};  // ends this stage
    engine::Plan plan{};
    std::string self_check_error{};  // why the self-check would surely fail afterwards; `plan` also guesses

    // Returns false for a plan or another dry run.
    [[nodiscard]] bool applies() const { return !command.rollout.is_dry_run; }

    [[nodiscard]] bool awaits_witness() const { return tries_witness && !witness_failure; }

    [[nodiscard]] const char* verb() const { return purpose == Purpose::rollback ? "rollback" : "apply"; }

    // Only an operator who applies the files of this director removes its certificates.
    [[nodiscard]] MissingFiles missing_files() const {
        if (files) return MissingFiles::retain;
        return command.force ? MissingFiles::remove_also_overwritten : MissingFiles::remove;
    }

    // A dry run shares no certificate, so only its coordinator knows which ones there would be.
    [[nodiscard]] bool knows_certificates() const { return applies() || role != Role::participant; }

    // Returns true if it has no caller and belongs to no rollout, as after SIGHUP.
    [[nodiscard]] bool is_signal() const { return !id && role == Role::alone; }

    // Returns the configuration that this reload would put into force, as it is written. It needs a valid candidate.
    [[nodiscard]] const model::Config& next(const RunningConfig& running) const {
        return candidate->is_same ? running.written() : *candidate->loaded.config;
    }

    // Returns a summary of the differences between the written configuration and next(). It needs a valid candidate.
    [[nodiscard]] std::string changes_text(const RunningConfig& running) const {
        return config::to_string(candidate->is_same ? config::Changes{}
                                                    : config::diff(running.written(), next(running)));
    }
};

}  // namespace lvs::director
