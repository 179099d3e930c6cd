// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses that no list may give to a server, whatever the configuration allows.
#pragma once

#include <algorithm>
#include <array>

#include "lvsd/base/base.hpp"

namespace lvs::model {

// Returns false for an unspecified, multicast, broadcast or IPv4-mapped address.
[[nodiscard]] inline bool is_server_address(const IpAddress& address) {
    constexpr std::array<std::uint8_t, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};  // RFC 4291 2.5.5.2
    if (address.is_v6() && std::ranges::equal(address.bytes().first(kMapped.size()), kMapped)) return false;
    if (address.is_v4() && address.v4() == UINT32_MAX) return false;
    return !address.is_unspecified() && !address.is_multicast();
}

}  // namespace lvs::model
