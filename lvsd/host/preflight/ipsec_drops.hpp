// SPDX-License-Identifier: GPL-2.0-or-later
//
// The packets that IPsec drops where the IPVS module does not see it. io/ipsec.hpp reads these counters.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace lvs::preflight {

struct IpsecDrops {
    // The packets that have arrived from any host, and for which there was no key.
    std::uint64_t inbound = 0;
    // The packets that each interface has failed to send. An xfrm interface counts those here for which it has no key.
    // The map is empty until IPsec has lacked a key for some outgoing packet.
    std::map<std::string, std::uint64_t> outbound{};
};

}  // namespace lvs::preflight
