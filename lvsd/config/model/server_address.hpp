// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses that no list may give to a server, whatever the configuration allows.
#pragma once

#include "lvsd/base/mapped_address.hpp"

namespace lvs::model {

// Returns false for an unspecified, multicast, broadcast or IPv4-mapped address.
[[nodiscard]] inline bool is_server_address(const IpAddress& address) {
    if (unmapped(address) != address) return false;
    if (address.is_v4() && address.v4() == UINT32_MAX) return false;
    return !address.is_unspecified() && !address.is_multicast();
}

}  // namespace lvs::model
