// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: builds netlink messages for routes and rules, removes the leftovers of a killed lvsd, and
// detects removals by other programs.
#pragma once

#include "lvsd/base/io/netlink.hpp"
#include "vrrp/io/io.hpp"
#include "vrrp/io/queues.hpp"

namespace lvs::vrrp::io {

// The messages that add a route or rule and remove it. Both have our mark, so others' routes are never removed.
struct RouteMessages {
    netlink::Bytes add, remove;
    IpAddress about;  // for reports: the destination of a route, or the source of a rule
};

// Builds the messages for a route, and sends nothing. `device`: the index of the output interface; 0: the kernel
// chooses it.
[[nodiscard]] RouteMessages route_messages(const model::Route& route, int device);

// Builds the messages for a rule, and sends nothing.
[[nodiscard]] RouteMessages rule_messages(const model::Rule& rule);

// Removes every route and rule with our mark, waiting for each. Not for the VRRP thread.
// Fails only if netlink cannot be opened or a listing is incomplete. It ignores a failed removal.
[[nodiscard]] Result<void> clear_routes();

// Detects when another program removes a route or rule with our mark. A socket filter drops other route changes. The
// kernel does not report routes that it removes together with an interface or an address. VrrpService thread only.
class RouteWatch {
public:
    // Subscribes to the removals, and fails if netlink does. `ours`: the netlink port that our own removals come from.
    // Its removals of routes are not reported.
    [[nodiscard]] Result<void> open(std::uint32_t ours);

    [[nodiscard]] int fd() const { return netlink_.fd(); }

    struct Gone {
        bool ipv4 = false, ipv6 = false;
        [[nodiscard]] bool of(Family family) const { return family == Family::ipv4 ? ipv4 : ipv6; }
    };

    // Reads the pending notifications, and returns the families that have lost a route or rule. After an overrun it
    // reports both families, and again when the queue is empty, because the kernel drops all notifications until then.
    [[nodiscard]] Gone read();

private:
    netlink::Socket netlink_;
    std::uint32_t ours_ = 0;
};

}  // namespace lvs::vrrp::io
