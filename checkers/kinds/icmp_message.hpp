// SPDX-License-Identifier: GPL-2.0-or-later
//
// ICMP echo messages (RFC 792, RFC 4443) as far as a check needs them.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "lvsd/base/base.hpp"

namespace lvs::checkers::icmp {

// Returns an echo request without an IP header. The server echoes `token`. `size` is the payload in bytes, and is
// raised to 8. For IPv6, the kernel fills in the checksum.
[[nodiscard]] std::string encode_echo(Family family, std::uint64_t token, std::size_t size);

enum class Match {
    reply,        // to the echo with this token
    unreachable,  // an ICMP error about that echo; see `code`
    other,
};
struct Parsed {
    Match match = Match::other;
    std::uint8_t type = 0;
    std::uint8_t code = 0;
};

// Parses a message from a ping socket or a raw socket. A raw IPv4 socket puts the IPv4 header in front. A message that
// is too short, or that lacks `token`, gives Match::other.
[[nodiscard]] Parsed parse(Family family, std::span<const std::uint8_t> bytes, std::uint64_t token);

}  // namespace lvs::checkers::icmp
