// SPDX-License-Identifier: GPL-2.0-or-later
//
// Packets that only IPVS has: those that it sends, and those that conntrack does not know because of it. Both functions
// give the base chain that surely drops the packet, like dropping_chain() of firewall.hpp.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "lvsd/host/firewall/firewall.hpp"
#include "lvsd/host/firewall/value.hpp"

namespace lvs::firewall {

// A packet that IPVS sends to another host.
struct Departure {
    Family family = Family::ipv4;
    std::uint8_t protocol = 0;  // IPPROTO_*
    End source{}, destination{};
    bool is_forwarded = false;    // it passes the rest of the hook "forward" instead of "output"
    bool may_be_tracked = false;  // false: it is "untracked"
};

// Returns the base chain that surely drops the packet, or nothing if the packet can pass.
[[nodiscard]] std::optional<std::string> chain_that_stops(const Ruleset& ruleset, const Departure& departure);

// Returns the base chain that surely drops the segments that follow `syn` while net.ipv4.vs.conntrack is 0. They are
// "new" or "invalid" then.
[[nodiscard]] std::optional<std::string> dropping_chain_after(const Ruleset& ruleset, const Arrival& syn);

}  // namespace lvs::firewall
