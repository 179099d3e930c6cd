// SPDX-License-Identifier: GPL-2.0-or-later
//
// The parts of the PROXY protocol that both the checks and lvsd-proxy send.
#pragma once

#include <fmt/core.h>

#include "lvsd/base/base.hpp"

namespace lvs {

// Version 2 with the command LOCAL: the connection has no client.
inline constexpr std::string_view kLocalProxyHeader("\r\n\r\n\0\r\nQUIT\n\x20\0\0\0", 16);
inline constexpr std::string_view kProxySignature = kLocalProxyHeader.substr(0, 12);

// Returns the header of version 1 for TCP, with its CRLF. Both ends must have the same family; it does not check that.
[[nodiscard]] inline std::string proxy_header_v1(const Endpoint& from, const Endpoint& to) {
    return fmt::format("PROXY TCP{} {} {} {} {}\r\n", from.address.is_v4() ? 4 : 6, to_string(from.address),
                       to_string(to.address), from.port, to.port);
}

}  // namespace lvs
