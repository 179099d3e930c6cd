// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/checksum.hpp"

namespace lvs::vrrp {

std::uint32_t pseudo_header_sum(const IpHeader& ip_header, std::size_t length, std::uint8_t protocol) {
    std::uint32_t sum = add_words(ip_header.source.bytes(), 0);
    sum = add_words(ip_header.destination.bytes(), sum);
    return sum + static_cast<std::uint32_t>(length) + protocol;
}

}  // namespace lvs::vrrp
