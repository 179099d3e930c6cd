// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes an event when an urgent alert begins, and one when it ends. Both have the same detail `id`. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/status/events.hpp"

namespace lvs::events {

// A shorter alert, or a shorter pause of one, makes no event. In a switchover, the checks of two servers do not see
// their new roles at the same time.
inline constexpr Duration kAlertPatience = std::chrono::seconds(2);
// The same while an lvsd restarts: for `no-standby` on the other directors, and for the alerts of its predecessor.
inline constexpr Duration kRestartPatience = std::chrono::seconds(10);

struct AlertName {  // as its events have it
    std::string id, kind, service, summary;
};

class AlertEvents {
public:
    // Takes over an alert whose beginning a former lvsd has reported, but not its end. If the alert lasts, update()
    // reports its beginning again, with the detail `repeat`. Otherwise it reports the end after kRestartPatience.
    void inherit(const AlertName& name) { open_.try_emplace(name.id, Open{name}).first->second.is_inherited = true; }

    // Returns an event for each urgent alert whose beginning or end has now lasted long enough. It ignores other
    // alerts. `alerts` must be all alerts of a new, full snapshot.
    [[nodiscard]] std::vector<Event> update(Time now, const std::vector<status::Alert>& alerts);

    // Returns when update() needs a new snapshot, or nothing if no event is pending.
    [[nodiscard]] std::optional<Time> deadline() const;

private:
    struct Open {
        AlertName name;
        bool is_present = false, has_fired = false, is_inherited = false;
        std::optional<Time> due{};  // for its next event
    };
    void on_present(Time now, Open& open, const status::Alert& alert, std::vector<Event>& out);
    [[nodiscard]] bool on_absent(Time now, Open& open, std::vector<Event>& out);  // true: forget it

    std::map<std::string, Open> open_;  // by id
};

}  // namespace lvs::events
