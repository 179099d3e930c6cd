// SPDX-License-Identifier: GPL-2.0-or-later
//
// Addresses such as "*:443", on which only lvsd-proxy can listen.
#pragma once

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

// "*:443" is these two addresses: 0.0.0.0:443 and [::]:443.
[[nodiscard]] inline std::vector<Endpoint> wildcards(std::uint16_t port) {
    return {{IpAddress(), port}, {*IpAddress::parse("::"), port}};
}

// Whether any virtual address of the service is 0.0.0.0 or ::.
[[nodiscard]] inline bool has_wildcard(const VirtualService& service) {
    return std::ranges::any_of(addresses_of(service), &IpAddress::is_unspecified, &Endpoint::address);
}

// Whether one connection can match both addresses.
[[nodiscard]] inline bool overlap(const Endpoint& a, const Endpoint& b) {
    return a.port == b.port && a.address.family() == b.address.family() &&
           (a.address == b.address || a.address.is_unspecified() || b.address.is_unspecified());
}

}  // namespace lvs::model
