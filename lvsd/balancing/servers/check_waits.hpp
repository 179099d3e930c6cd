// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lets a command that brings servers back wait until they have passed new runs of their checks, here and on the
// connected members. The checks run once a second meanwhile, so neither a long interval nor `rise`
// holds the command up.
//
// Only the answer depends on this. The engine of each director keeps clients away by itself, so a member that is silent
// has no say. Pure. Owner: ServerCommands.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/cluster/replication/poll.hpp"
#include "lvsd/director/running_config.hpp"

namespace lvs::director {

class CheckWaits {
public:
    static constexpr Duration kDefaultTimeout = std::chrono::seconds(15);  // callers of D-Bus wait 25 s
    static constexpr Duration kLongestTimeout = std::chrono::hours(1);

    struct Outcome {
        RequestId id{};
        std::vector<engine::ServerId> servers{};
        bool is_local = false;
        std::string failure{};  // names a server, a director and the reason of the check; empty: all have passed
    };

    CheckWaits(engine::Engine& engine, cluster::Replica& replica) : engine_(engine), replica_(replica) {}

    // Begins to wait for `servers`, which the target of `command` names.
    // The wait lasts for the command's timeout, at most kLongestTimeout, or for kDefaultTimeout if that is 0. update()
    // returns the outcome.
    void begin(Time now, RequestId id, const dbus::OverrideServer& command, std::vector<engine::ServerId> servers);

    // Begins a wait that a member asks for, or records a member's result for a wait here. It ignores other messages.
    void on_message(Time now, const cluster::Envelope& envelope);

    // Returns the commands of this director whose wait has ended, and sends members the results of theirs. A timeout
    // shows in Outcome::failure. It does this at most every 100 ms, and returns an empty list in between.
    [[nodiscard]] std::vector<Outcome> update(Time now);

    // Ends all waits because lvsd stops, and returns the commands of this director.
    [[nodiscard]] std::vector<RequestId> cancel_all();

    // Returns the number of waits, including those that other members have asked for.
    [[nodiscard]] std::size_t size() const { return waits_.size(); }

    [[nodiscard]] Deadline deadline() const { return waits_.empty() ? std::nullopt : Deadline(next_update_); }

private:
    struct Wait {
        Outcome outcome{};
        std::string target{};
        Time since{}, until{};
        std::optional<cluster::DirectorId> asker{};  // the member that has the command; absent: this director
        cluster::Poll<std::string> failures{};       // by member; empty: its checks have passed
    };
    [[nodiscard]] std::string recheck(Time now, const Wait& wait);
    [[nodiscard]] bool advance(Time now, Wait& wait);

    engine::Engine& engine_;
    cluster::Replica& replica_;
    std::vector<Wait> waits_;
    Time next_update_{};
};

}  // namespace lvs::director
