// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the firewall of this network namespace from the kernel.
#pragma once

#include <set>

#include "lvsd/firewall/ruleset.hpp"

namespace lvs::firewall {

// Needs CAP_NET_ADMIN. It can take seconds with large sets, so do not call it on the main loop. If the rules change
// meanwhile, the result is a mixture or an error. `legacy_nat` stays empty.
[[nodiscard]] Result<Ruleset> read_nftables();
// The families in which iptables-legacy has the table "nat".
[[nodiscard]] std::set<Family> read_legacy_nat();

}  // namespace lvs::firewall
