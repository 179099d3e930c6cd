// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes an event when an urgent alert begins or ends, unless its cause has an event of its own. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/state/events.hpp"

namespace lvs::events {

// A shorter alert makes no event. In a switchover, the checks of two servers do not see their new roles at the same time.
inline constexpr Duration kAlertPatience = std::chrono::seconds(2);

class AlertEvents {
public:
    // `alerts`: all of a new snapshot.
    [[nodiscard]] std::vector<Event> update(Time now, const std::vector<state::Alert>& alerts);
    [[nodiscard]] std::optional<Time> deadline() const;  // it needs a new snapshot then

private:
    // By kind and summary: when the event of its beginning is due. Absent: it was made.
    std::map<std::pair<state::AlertKind, std::string>, std::optional<Time>> open_;
};

}  // namespace lvs::events
