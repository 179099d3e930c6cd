// SPDX-License-Identifier: GPL-2.0-or-later
//
// Addresses of sockets as the kernel takes and gives them.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>

#include "lvsd/base/base.hpp"

namespace lvs {

struct SocketAddress {
    sockaddr_storage storage{};
    socklen_t size = 0;
    [[nodiscard]] const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
};

// Converts the endpoint for bind(2) or connect(2). `interface` is an interface index. It becomes the scope of an IPv6
// address that is link-local or multicast, and is ignored for other addresses.
[[nodiscard]] inline SocketAddress socket_address(const Endpoint& endpoint, unsigned interface = 0) {
    SocketAddress converted;
    const auto bytes = endpoint.address.bytes();
    if (endpoint.address.is_v4()) {
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_port = htons(endpoint.port);
        std::memcpy(&address.sin_addr, bytes.data(), bytes.size());
        converted.size = sizeof address;
        std::memcpy(&converted.storage, &address, sizeof address);
    } else {
        sockaddr_in6 address{};
        address.sin6_family = AF_INET6;
        address.sin6_port = htons(endpoint.port);
        std::memcpy(&address.sin6_addr, bytes.data(), bytes.size());
        if (endpoint.address.is_link_local() || endpoint.address.is_multicast()) address.sin6_scope_id = interface;
        converted.size = sizeof address;
        std::memcpy(&converted.storage, &address, sizeof address);
    }
    return converted;
}

// Returns the address and the port, without the scope. It reads any family other than AF_INET6 as IPv4.
[[nodiscard]] inline Endpoint endpoint_of(const sockaddr_storage& storage) {
    if (storage.ss_family == AF_INET6) {
        const auto& v6 = reinterpret_cast<const sockaddr_in6&>(storage);
        return {IpAddress::from_bytes({reinterpret_cast<const std::uint8_t*>(&v6.sin6_addr), 16}), ntohs(v6.sin6_port)};
    }
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(storage);
    return {IpAddress::from_bytes({reinterpret_cast<const std::uint8_t*>(&v4.sin_addr), 4}), ntohs(v4.sin_port)};
}

// Returns the address of an abstract Unix socket, and silently cuts `name` to 107 bytes. Such a name belongs to the
// network namespace, and vanishes with its socket (unix(7)).
[[nodiscard]] inline SocketAddress abstract_address(std::string_view name) {
    SocketAddress out;
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const auto size = name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
    out.size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + size);
    std::memcpy(&out.storage, &address, out.size);
    return out;
}

// Whether the other end of a Unix socket belongs to root or to the user of this process.
// It is false if the kernel does not name the peer.
[[nodiscard]] inline bool is_own_or_root(int socket) {
    ucred other{};
    socklen_t size = sizeof other;
    return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &other, &size) == 0 &&
           (other.uid == 0 || other.uid == ::geteuid());
}

}  // namespace lvs
