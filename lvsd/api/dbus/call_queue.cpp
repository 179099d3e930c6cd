// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/call_queue.hpp"

#include <algorithm>
#include <utility>

namespace lvs::dbus {

std::deque<CallQueue::Call>& CallQueue::calls_of(User user) {
    auto own = std::ranges::find(waiting_, user, &Waiting::user);
    if (own == waiting_.end()) own = waiting_.insert(own, Waiting{user});
    return own->calls;
}

void CallQueue::add(User user, Call call) {
    calls_of(user).push_back(std::move(call));
}

void CallQueue::add_rest(Call rest) {
    calls_of(last_served_).push_front(std::move(rest));
}

CallQueue::Call CallQueue::take(Time now) {
    // A loop that is late finds every user due. Even then an admin waits for only one call of the users without rights.
    const auto admin = std::ranges::find_if(waiting_, [](const Waiting& each) { return each.user.is_admin; });
    if (admin != waiting_.end() && !last_served_.is_admin) waiting_.splice(waiting_.begin(), waiting_, admin);

    const auto next = std::ranges::find_if(waiting_, [&](const Waiting& each) { return due_for(each.user) <= now; });
    if (next == waiting_.end()) return nullptr;

    auto call = std::move(next->calls.front());
    next->calls.pop_front();
    last_served_ = next->user;

    if (next->calls.empty()) {
        waiting_.erase(next);
    } else {
        waiting_.splice(waiting_.end(), waiting_, next);
    }
    return call;
}

void CallQueue::on_served(Time now, Duration cost) {
    pause_end_ = now + cost;
    if (!last_served_.is_admin) unprivileged_pause_end_ = now + 3 * cost;
}

std::optional<Time> CallQueue::deadline() const {
    std::optional<Time> first;
    for (const auto& each : waiting_)
        first = std::min(first.value_or(Time::max()), due_for(each.user));
    return first;
}

Time CallQueue::due_for(User user) const {
    return user.is_admin ? pause_end_ : std::max(pause_end_, unprivileged_pause_end_);
}

}  // namespace lvs::dbus
