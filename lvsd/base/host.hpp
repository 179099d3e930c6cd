// SPDX-License-Identifier: GPL-2.0-or-later
//
// Normalises host names. A client can name the same host as "www.example.org", "WWW.Example.org." or
// "www.example.org:8443", in the TLS ClientHello, in `Host` or in a URL. All these forms find the same route.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace lvs {

inline constexpr std::size_t kMaxHost = 253;

// Returns the host in lower case, without port and without one final dot. "" stays "". Returns nothing if the text is
// neither a host name nor an address.
[[nodiscard]] std::optional<std::string> normalise_host(std::string_view text);

// Normalises the host of a route, where "*.example.org" stands for every name that ends with ".example.org". Returns
// nothing if the text is empty or no host, or if a name has a port.
[[nodiscard]] std::optional<std::string> normalise_pattern(std::string_view text);

// The wildcard name of a certificate that covers `host`. It stands for one label (RFC 6125 6.4.3), so "www.example.org"
// gives "*.example.org". Returns a host without a dot as it is.
[[nodiscard]] std::string wildcard_of(std::string_view host);

}  // namespace lvs
