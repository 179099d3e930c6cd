// SPDX-License-Identifier: GPL-2.0-or-later
//
// The Internet checksum (RFC 1071), for at most 64 KiB.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace lvs {

// Returns `sum` plus the big-endian words of 16 bits, without folding it. An odd last byte is padded with zero.
[[nodiscard]] constexpr std::uint32_t add_words(std::span<const std::uint8_t> bytes, std::uint32_t sum) {
    std::size_t i = 0;
    for (; i + 1 < bytes.size(); i += 2)
        sum += static_cast<std::uint32_t>(bytes[i] << 8 | bytes[i + 1]);
    if (i < bytes.size()) sum += static_cast<std::uint32_t>(bytes[i] << 8);
    return sum;
}

// The checksum of `bytes`, continued from `sum`. The result is 0 if the bytes include their correct checksum.
[[nodiscard]] constexpr std::uint16_t internet_checksum(std::span<const std::uint8_t> bytes, std::uint32_t sum) {
    sum = add_words(bytes, sum);
    while (sum >> 16 != 0)
        sum = (sum & 0xffff) + (sum >> 16);
    return static_cast<std::uint16_t>(~sum);
}

}  // namespace lvs
