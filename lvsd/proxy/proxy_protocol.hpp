// SPDX-License-Identifier: GPL-2.0-or-later
//
// The PROXY protocol, versions 1 and 2: a header at the start of a connection tells the server the client's address.
#pragma once

#include <string>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::proxy {

using model::ProxyProtocol;

// Returns the header for a client that has connected from `from` to `to`. For `off` it is empty.
[[nodiscard]] std::string proxy_header(ProxyProtocol version, const Endpoint& from, const Endpoint& to);

inline constexpr std::size_t kMaxProxyHeader = 4096;

struct ProxyHeader {
    enum class State : std::uint8_t { more, done, refused };
    State state = State::refused;
    std::size_t size = 0;
    std::optional<std::pair<Endpoint, Endpoint>> ends{};  // source and destination; absent: LOCAL or UNKNOWN
};

// Reads either version from the first bytes of a connection. Extensions (TLVs) are skipped.
// The state is `more` for an incomplete header, and `refused` for invalid bytes or more than kMaxProxyHeader.
[[nodiscard]] ProxyHeader read_proxy_header(std::string_view bytes);

}  // namespace lvs::proxy
