// SPDX-License-Identifier: GPL-2.0-or-later
//
// How an active director leaves without losing a packet. Pure.
//
//   joined ──leave()──► leaving ──no traffic for kQuiet, or the time is up──► left
//     ▲                 routers prefer others                                 everything is withdrawn
//     └────────────────────┴──────────────── join() ───────────────────────────┘
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/failover/announce/announce.hpp"

namespace lvs::announce {

class GracefulWithdrawal {
public:
    // The kernel's own IPVS adds up its counters every 2 s.
    static constexpr Duration kQuiet = std::chrono::milliseconds(2500);
    static constexpr Duration kPollInterval = std::chrono::milliseconds(250);

    // Begins to leave. `timeout` is the longest wait for the traffic to leave; a second call can only shorten it. Does
    // nothing in the state `left`.
    void leave(Time now, Duration timeout);

    void leave_at_once();  // nothing is announced, so there is nothing to wait for
    void join() { *this = {}; }

    // When to call on_traffic(). Absent unless it is leaving.
    [[nodiscard]] std::optional<Time> deadline() const;

    // `bytes`: the total that clients have sent to the announced services.
    // Moves to `left` if it has not changed for kQuiet, or if the time is up. Does nothing unless it is leaving.
    void on_traffic(Time now, std::uint64_t bytes);

    [[nodiscard]] heartbeat::Membership membership() const { return membership_; }

    // Returns the highest level for any address: `full` while joined, `low_preference` while leaving, then `withdrawn`.
    [[nodiscard]] Preference cap() const;

    [[nodiscard]] const std::string& reason() const { return reason_; }  // "no traffic for 1s"; empty while joined

private:
    heartbeat::Membership membership_ = heartbeat::Membership::joined;
    Time begun_{}, end_{}, polled_{}, busy_{};  // busy_: when the counter last moved
    std::optional<std::uint64_t> bytes_;
    std::string reason_;
};

}  // namespace lvs::announce
