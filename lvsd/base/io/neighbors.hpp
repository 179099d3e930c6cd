// SPDX-License-Identifier: GPL-2.0-or-later
//
// The hosts on the link of an interface.
#pragma once

#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs {

// Returns at most `max` entries of the neighbor table that have a link address, of both families. Stale ones come last.
// If the kernel does not answer, there are none.
[[nodiscard]] std::vector<IpAddress> read_neighbors(unsigned interface, std::size_t max);

// Asks IPv6 neighbors for their link addresses (RFC 4861 7.2), past the kernel's routes and its neighbor table.
class NeighborDiscovery {
public:
    // Opens a socket on the interface with this index. After a failure, as without IPv6, nobody answers.
    explicit NeighborDiscovery(unsigned interface);

    // Sends one solicitation. It ignores a failure.
    void solicit(const IpAddress& target) const;

    // Returns the targets of the waiting advertisements that answer a solicitation, at most 1,024. It does not block.
    [[nodiscard]] std::vector<IpAddress> receive() const;

private:
    unsigned interface_;
    Fd socket_;
};

}  // namespace lvs
