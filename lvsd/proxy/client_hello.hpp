// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the server name (SNI) from a TLS ClientHello (RFC 8446 4.1.2, RFC 6066 3). The message may come in any number
// of segments and records. Half of the browsers' connections have the name in the second segment, so the reader waits
// for the whole message. The extensions may be in any order.
#pragma once

#include <cstdint>
#include <span>
#include <string>

namespace lvs::proxy {

// Records have at most 16 KiB. Clients of today send at most 2.5 KB.
inline constexpr std::size_t kMaxHello = 16384 + 5;

struct Hello {
    enum class State : std::uint8_t {
        more,     // incomplete
        named,    // `name` is the server name, normalised by normalise_host()
        unnamed,  // complete, without a valid name
        refused,  // no TLS, or too long
    };
    State state = State::more;
    std::string name;
};

// Reads the ClientHello from `bytes`, which must be all that the client has sent so far.
// Hello::state says whether it needs more bytes, or refuses them.
[[nodiscard]] Hello read_hello(std::span<const std::uint8_t> bytes);

}  // namespace lvs::proxy
