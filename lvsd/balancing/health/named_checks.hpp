// SPDX-License-Identifier: GPL-2.0-or-later
//
// The names of the checks: a worker's results carry an id only. Pure.
#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "checkers/checkers.hpp"
#include "checkers/wire.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class NamedChecks {
public:
    // Adds or replaces a check. A check that existed before keeps its state.
    void put(const engine::CheckWanted& wanted);

    void drop(model::CheckId id) { checks_.erase(id); }

    // Returns the kind of a check, such as "tcp", or null if there is no such check.
    [[nodiscard]] const std::string* kind(checkers::CheckId id) const;

    // Returns the event for the transition, or nothing if the check is gone or this state was already reported.
    [[nodiscard]] std::optional<events::Event> on_transition(const checkers::Transition& transition);

private:
    struct Check {
        std::string kind;
        Endpoint target;
        model::Health state = model::Health::unknown;  // as last reported
    };
    std::unordered_map<checkers::CheckId, Check> checks_;
};

// Returns the check as a worker takes it. A check with `via` gets the mark and the server of its via entry.
[[nodiscard]] checkers::CheckSpec check_spec(const engine::CheckWanted& wanted);

}  // namespace lvs::director
