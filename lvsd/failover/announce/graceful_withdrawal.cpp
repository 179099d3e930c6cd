// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/announce/graceful_withdrawal.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace lvs::announce {

using heartbeat::Membership;

void GracefulWithdrawal::leave(Time now, Duration timeout) {
    if (membership_ == Membership::leaving) end_ = std::min(end_, now + timeout);
    if (membership_ != Membership::joined) return;

    membership_ = Membership::leaving;
    begun_ = now;
    polled_ = now;
    busy_ = now;
    end_ = now + timeout;
    reason_ = "routers are told to prefer other directors";
}

void GracefulWithdrawal::leave_at_once() {
    if (membership_ != Membership::left) reason_ = "nothing was announced";
    membership_ = Membership::left;
}

std::optional<Time> GracefulWithdrawal::deadline() const {
    if (membership_ != Membership::leaving) return std::nullopt;
    return std::min(end_, polled_ + kPollInterval);
}

// The director has left when `bytes` has not changed for kQuiet, or when the time is up.
void GracefulWithdrawal::on_traffic(Time now, std::uint64_t bytes) {
    if (membership_ != Membership::leaving) return;

    polled_ = now;
    if (bytes_ != bytes) busy_ = now;
    bytes_ = bytes;
    const bool is_quiet = now - busy_ >= kQuiet;
    if (is_quiet || now >= end_) membership_ = Membership::left;

    const auto seconds_since = [now](Time then) { return (now - then) / std::chrono::seconds(1); };
    if (is_quiet)
        reason_ = "the traffic has left";
    else if (now >= end_)
        reason_ = fmt::format("waited {}s in vain for the traffic to leave", seconds_since(begun_));
    else if (seconds_since(busy_) != 0)
        reason_ = fmt::format("no traffic for {}s", seconds_since(busy_));
    else if (seconds_since(begun_) != 0)
        reason_ = fmt::format("traffic still arrives after {}s", seconds_since(begun_));
}

Preference GracefulWithdrawal::cap() const {
    if (membership_ == Membership::joined) return Preference::full;
    return membership_ == Membership::leaving ? Preference::low_preference : Preference::withdrawn;
}

}  // namespace lvs::announce
