// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides whether a pool is overloaded. Its queues then serve the newest request first, because the clients of the
// oldest ones are about to leave ("adaptive LIFO"; Maurer, "Fail at scale", ACM Queue, 2015).
//
// Only lost requests are evidence; a long wait is none. A burst, or a fixed number of patient clients, can wait long
// and lose nothing, and the new order would starve some of them. For the same reason an overload ends by time, and only
// further losses begin the next one.
//
// Pure. All zero is a valid value. Workers share it without a lock, and a lost update does no harm.
#pragma once

#include <algorithm>
#include <atomic>

#include "lvsd/base/base.hpp"

namespace lvs::proxy {

class Overload {
public:
    // The period is no multiple of a usual timeout. Otherwise the clients that began an overload would time out again
    // just as it ends.
    static constexpr Duration kPeriod = std::chrono::seconds(11);

    // Returns true during the kPeriod after on_lost() has begun an overload.
    [[nodiscard]] bool is_active(Time now) const { return now < end_.load(); }

    // Notes that a waiting request has got a server. Ten of them make up for one loss, but they end no overload.
    void on_served() {
        if (const auto score = score_.load(); score != 0) score_ = score - 1;
    }

    // A request has met a full queue or `queue_timeout`, or it has waited and its client has left without a response.
    // Eight losses that served requests have not made up for begin an overload. A pause of kPeriod clears the count.
    void on_lost(Time now) {
        const bool is_first = last_loss_.exchange(now) < now - kPeriod;
        const auto score = std::min((is_first ? 0U : score_.load()) + kLoss, kThreshold);
        score_ = score;
        if (score == kThreshold && !is_active(now)) end_ = now + kPeriod;
    }

private:
    static constexpr std::uint32_t kLoss = 10;  // so many served requests make up for a lost one
    static constexpr std::uint32_t kThreshold = 8 * kLoss;

    std::atomic<Time> end_, last_loss_;
    std::atomic<std::uint32_t> score_;
};

}  // namespace lvs::proxy
