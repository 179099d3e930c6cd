// SPDX-License-Identifier: GPL-2.0-or-later
//
// The hosts that the kernel knows on the link of an interface, for IPv4 and IPv6.
// If the kernel does not answer, there are none.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

// The next hops towards the Internet with the names of their interfaces, at most one for each family.
[[nodiscard]] std::vector<std::pair<std::string, IpAddress>> read_default_gateways();

// The default gateways that are on this interface.
[[nodiscard]] std::vector<IpAddress> read_gateways(unsigned interface);

// At most `max` entries of the neighbor table that have a link address. Stale ones come last.
[[nodiscard]] std::vector<IpAddress> read_neighbors(unsigned interface, std::size_t max);

}  // namespace lvs
