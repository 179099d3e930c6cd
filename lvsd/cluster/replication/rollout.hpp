// SPDX-License-Identifier: GPL-2.0-or-later
//
// One apply on several directors, as the director on which the operator has given it coordinates it.
//
//   planning     every director plans, and keeps the files in memory
//   switching    one after the other puts them into force, the masters last; no file changes
//   writing      the revision is committed (history.hpp); every director writes its files
//
// A refusal, a lost connection or a timeout before the commit ends the rollout. A director that has switched then finds
// that it does not run the head of its history, and goes back. So does one that loses the coordinator, or restarts.
// A partial rollout goes on without a member that it loses during `planning`. A later loss may be the fault of the new
// files, so it ends every rollout.
//
// A dry run ends after `planning`, with the votes of all directors.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lvsd/cluster/replication/replica.hpp"

namespace lvs::cluster {

inline constexpr Duration kPlanTimeout = std::chrono::seconds(45);    // for the files, the lookups and the new checks
inline constexpr Duration kDryRunTimeout = std::chrono::seconds(20);  // callers of D-Bus wait 25 s
inline constexpr Duration kSwitchTimeout = std::chrono::seconds(20);

class Rollout {
public:
    struct Director {
        enum class Result : std::uint8_t { absent, asked, refused, accepted, switched, written };
        DirectorId id = 0;
        std::string name;
        std::uint64_t epoch = 0;  // Replica::epoch() at the start
        Result result = Result::absent;
        Vote plan{};
    };

    enum class Quorum : std::uint8_t { all_asked, partial };

    // Sends `prepare` to the connected ones of `members`. This director has the files already, and only votes.
    Rollout(Time now, Replica& replica, Prepare prepare, const std::vector<MemberStatus>& members, Quorum quorum);

    // Records a director's answer to Prepare or Switch. A refusal sets failure(), except in a dry run. It ignores a
    // vote for another revision, from a stranger or an absent member, or after the switching.
    void on_vote(DirectorId from, Vote vote);

    // Advances the rollout: it notices timeouts and lost connections, sends Switch and Finish, and commits.
    void update(Time now, Replica& replica);

    // Returns when the present wait times out. It stays set after the end.
    [[nodiscard]] Time deadline() const { return deadline_; }

    [[nodiscard]] bool has_ended() const { return stage_ == Stage::ended; }
    [[nodiscard]] bool is_dry_run() const { return prepare_.is_dry_run; }

    // Returns true once the revision is in the shared set. It stays false in a dry run, after a failure, and if all
    // directors had these files already.
    [[nodiscard]] bool is_committed() const { return is_committed_; }

    // Returns why the rollout has failed, such as "lb-b refuses: ..."; empty if it has not. In a dry run it is always
    // empty, and directors() has the refusals.
    [[nodiscard]] const std::string& failure() const { return failure_; }

    // Returns the revision. It gets its number and its final lineage only when all directors have switched.
    [[nodiscard]] const Revision& revision() const { return prepare_.revision; }

    // Returns all directors, with this one and the absent ones. After the planning they are in the order of switching.
    [[nodiscard]] const std::vector<Director>& directors() const { return directors_; }

private:
    enum class Stage : std::uint8_t { planning, switching, writing, ended };
    void skip_lost_members(Time now, const Replica& replica);
    void collect_votes(Time now, Replica& replica);
    void check_directors(Time now, const Replica& replica);
    void switch_next(Time now, Replica& replica);
    void check_written(Time now, const Replica& replica);
    void finish(Replica& replica) const;

    Prepare prepare_;
    Quorum quorum_;
    std::vector<Director> directors_;
    Stage stage_ = Stage::planning;
    DirectorId switching_ = 0;
    Time deadline_;
    std::string failure_;
    bool is_committed_ = false;
};

}  // namespace lvs::cluster
