// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the IPsec policies of the director. Only with its own module does lvsd promise that IPVS obeys them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lvsd/host/preflight/ipsec_drops.hpp"
#include "lvsd/host/preflight/preflight.hpp"

namespace lvs::preflight {

// The addresses of the packets to which a policy applies (RFC 4301, 4.4.1.1).
struct IpsecSelector {
    Prefix source;
    Prefix destination;
};

// Returns the selectors of the outbound policies that protect packets. Without CAP_NET_ADMIN it finds none.
[[nodiscard]] std::vector<IpsecSelector> read_protected_traffic();

// Reads the counters of this network namespace. They are 0 if the kernel keeps no statistics for IPsec.
[[nodiscard]] IpsecDrops read_ipsec_drops();

// Returns a warning if a service uses the kernel's own IPVS on a host that has such policies. Without CAP_NET_ADMIN it
// finds none.
[[nodiscard]] std::optional<std::string> ipsec_warning(const model::Config& config, const HostFacts& facts);

}  // namespace lvs::preflight
