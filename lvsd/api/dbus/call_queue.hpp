// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides when the main loop serves a call, and whose. The same loop speaks to the other directors and feeds the watchdog,
// so callers must not fill it. The rule is the same for every method:
//
// - The loop serves one call at a time, and the users take turns. A long answer takes several turns.
// - After each call it serves no other for as long as that call took.
// - All users without rights together get a quarter of the time.
//
// Pure. Private to lvs_dbus. Owner: CallScheduler.
#pragma once

#include <sys/types.h>

#include <deque>
#include <functional>
#include <list>
#include <optional>

#include "lvsd/base/base.hpp"

namespace lvs::dbus {

class CallQueue {
public:
    struct User {
        uid_t id = 0;
        bool is_admin = false;
        friend bool operator==(const User&, const User&) = default;
    };
    using Call = std::function<void()>;

    // Queues a call behind the earlier ones of its user. The caller limits their number.
    void add(User user, Call call);

    // Removes and returns the next call, or null if none is due. Serve it, and then call on_served().
    [[nodiscard]] Call take(Time now);

    // Queues the rest of the call that is being served. It comes before the other calls of its user, so each user has
    // at most one unfinished answer.
    void add_rest(Call rest);

    // Records that the last call of take() has ended at `now`, after `cost` of processor time.
    void on_served(Time now, Duration cost);

    // Returns the time from which take() has a call, or nothing if no call waits. It can be in the past.
    [[nodiscard]] std::optional<Time> deadline() const;

private:
    struct Waiting {
        User user;
        std::deque<Call> calls{};  // never empty
    };
    [[nodiscard]] std::deque<Call>& calls_of(User user);
    [[nodiscard]] Time due_for(User user) const;

    std::list<Waiting> waiting_;  // in the order of their turns
    User last_served_;
    Time pause_end_{};
    Time unprivileged_pause_end_{};
};

}  // namespace lvs::dbus
