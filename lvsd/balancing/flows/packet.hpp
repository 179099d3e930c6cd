// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the headers of a sampled packet. Only lvsd-sampler links it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "lvsd/base/base.hpp"

namespace lvs::flows {

struct Packet {
    Endpoint source{}, destination{};
    bool is_udp = false;

    // The rest is only for TCP.
    bool is_syn = false, is_ack = false, is_fin = false, is_reset = false;
    std::uint32_t sequence = 0, acknowledgment = 0;
    std::uint32_t length = 0;  // bytes of data; the card may have merged several segments
    std::optional<std::uint16_t> mss{};
    std::optional<std::uint32_t> sacked{};  // the lowest sequence number in the blocks of its SACK option (RFC 2018)
};

// Compares two sequence numbers of TCP, which wrap around.
[[nodiscard]] constexpr bool is_before(std::uint32_t sequence, std::uint32_t other) {
    return static_cast<std::int32_t>(sequence - other) < 0;
}

// Parses the beginning of an IPv4 or IPv6 packet. Returns nothing unless it has the header of TCP or UDP directly behind
// that of IP.
[[nodiscard]] std::optional<Packet> parse_packet(std::span<const std::uint8_t> bytes);

}  // namespace lvs::flows
