// SPDX-License-Identifier: GPL-2.0-or-later
//
// The next hop of a default route.
#pragma once

#include <compare>
#include <string>

#include "lvsd/base/base.hpp"

namespace lvs {

struct Gateway {
    std::string interface;
    Family family = Family::ipv4;  // the route's; an IPv4 route can have an IPv6 next hop (RFC 8950)
    IpAddress address;
    friend auto operator<=>(const Gateway&, const Gateway&) = default;
};

}  // namespace lvs
