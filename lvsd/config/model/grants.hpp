// SPDX-License-Identifier: GPL-2.0-or-later
//
// With a witness, a director holds a virtual address only while it has a grant for it. VRRP says which addresses it
// demands, lvsd/failover/witness decides, and VRRP obeys (vrrp/grants.hpp). These are their common types.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::model {

// If no process of lvsd runs, the kernel removes an address at most this long after the end of its grant: lifetimes are
// whole seconds, and the kernel examines them at most once a second (check_lifetime() in net/ipv4/devinet.c).
inline constexpr Duration kKernelRemoval = std::chrono::milliseconds(2100);
// A master renews each address several times a second, and for each renewal the kernel examines all addresses.
inline constexpr std::size_t kMaxGrants = 500;

struct Grants {
    std::map<IpAddress, Time> ends{};
    // Rises when an address leaves `ends`. VRRP confirms this number once the kernel has no address without a grant.
    std::uint64_t withdrawals = 0;

    // Returns when the grant for the address ends, or Time{} if there is none.
    [[nodiscard]] Time end_of(const IpAddress& address) const {
        const auto found = ends.find(address);
        return found == ends.end() ? Time{} : found->second;
    }

    friend bool operator==(const Grants&, const Grants&) = default;
};

struct GrantRequest {
    std::set<IpAddress> of_masters{};
    // The addresses of each router or sync group that would take over. A part of them is of no use to it.
    std::vector<std::set<IpAddress>> of_candidates{};
    // The end of each grant, as the routers know it. Time::max(): a master that has needed no grant so far.
    std::map<IpAddress, Time> granted{};
    std::uint64_t withdrawals = 0;  // confirms Grants::withdrawals
    friend bool operator==(const GrantRequest&, const GrantRequest&) = default;
};

}  // namespace lvs::model
