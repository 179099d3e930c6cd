// SPDX-License-Identifier: GPL-2.0-or-later
//
// Only with its own module does lvsd promise that IPVS obeys the IPsec policies of the director.
#pragma once

#include <optional>
#include <string>

#include "lvsd/preflight/preflight.hpp"

namespace lvs::preflight {

// Returns a warning if a service uses the kernel's own IPVS on a host that has such policies. Without CAP_NET_ADMIN it
// finds none.
[[nodiscard]] std::optional<std::string> ipsec_warning(const model::Config& config, const HostFacts& facts);

}  // namespace lvs::preflight
