// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp: the pseudo-headers from which a checksum may start.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "lvsd/base/checksum.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

// The unfolded sum of the pseudo-header of RFC 8200 8.1, or of RFC 793 3.1 for IPv4.
[[nodiscard]] std::uint32_t pseudo_header_sum(const IpHeader& ip_header, std::size_t length, std::uint8_t protocol);

}  // namespace lvs::vrrp
