// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses on which the replication link listens: those of the director itself, and none that is for clients.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::cluster {

using InterfaceAddresses = std::vector<std::pair<Prefix, std::string>>;  // with the names of their interfaces

// Returns true if an interface has exactly this address. Another address of its network does not count.
[[nodiscard]] bool has_address(const InterfaceAddresses& all, const IpAddress& address);

struct ClientAddresses {
    std::set<IpAddress> virtual_only;  // a virtual router adds them
    std::set<IpAddress> maybe_own;     // a service has them, or a virtual router that owns its addresses
};

// Returns `all` without the addresses for clients. An address of `maybe_own` stays if its interface has no other one of
// its family, but never on `lo`. A host address (/32, /128) stays only if the whole machine has no other one.
[[nodiscard]] InterfaceAddresses link_addresses(InterfaceAddresses all, const ClientAddresses& clients);

}  // namespace lvs::cluster
