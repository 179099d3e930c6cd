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

// Whether a listener gets connections to this address, at its own port.
[[nodiscard]] inline bool listens_on(const Endpoint& listener, const IpAddress& address) {
    return listener.address == address ||
           (listener.address.is_unspecified() && listener.address.family() == address.family());
}

// Whether one connection can match both addresses.
[[nodiscard]] inline bool overlap(const Endpoint& a, const Endpoint& b) {
    return a.port == b.port && (listens_on(a, b.address) || listens_on(b, a.address));
}

// Whether a connection to `server` would reach one of these listeners. With `follows_port`, it takes the listener's port.
[[nodiscard]] inline bool leads_back(const std::vector<Endpoint>& listeners, const Endpoint& server,
                                     bool follows_port) {
    return std::ranges::any_of(listeners, [&](const Endpoint& own) {
        return overlap(own, {server.address, follows_port ? own.port : server.port}) &&
               (own.address == server.address || server.address.is_loopback());
    });
}

}  // namespace lvs::model
