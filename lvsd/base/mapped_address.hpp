// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

#include <algorithm>
#include <array>

#include "lvsd/base/base.hpp"

namespace lvs {

// Returns the IPv4 address in an IPv4-mapped IPv6 address, or else the address itself.
[[nodiscard]] inline IpAddress unmapped(const IpAddress& address) {
    constexpr std::array<std::uint8_t, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};  // RFC 4291 2.5.5.2
    const bool is_mapped = address.is_v6() && std::ranges::equal(address.bytes().first(kMapped.size()), kMapped);
    return is_mapped ? IpAddress::from_bytes(address.bytes().last(4)) : address;
}

}  // namespace lvs
