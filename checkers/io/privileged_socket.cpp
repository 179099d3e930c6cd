// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/io/privileged_socket.hpp"

#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <sys/random.h>
#include <sys/socket.h>

#include <cerrno>

#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"

namespace lvs::checkers {

namespace {

Fd open_socket(Family family, Transport transport) {
    const bool v4 = family == Family::ipv4;
    const int icmp = v4 ? static_cast<int>(IPPROTO_ICMP) : static_cast<int>(IPPROTO_ICMPV6);
    int type = SOCK_RAW;
    if (transport == Transport::tcp) type = SOCK_STREAM;
    if (transport == Transport::udp) type = SOCK_DGRAM;
    const int protocol = transport == Transport::icmp ? icmp : 0;
    return Fd(socket(v4 ? AF_INET : AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol));
}

// Blocks all ICMP messages but reports errors. The worker lets echo replies through after it has connected.
bool close_icmp_ears(int fd, Family family) {
    const int on = 1;
    if (family == Family::ipv4)
        return set_option(fd, SOL_RAW, ICMP_FILTER, icmp_filter{.data = ~0U}) &&
               set_option(fd, IPPROTO_IP, IP_RECVERR, on);
    icmp6_filter none{};
    ICMP6_FILTER_SETBLOCKALL(&none);
    return set_option(fd, IPPROTO_ICMPV6, ICMP6_FILTER, none) && set_option(fd, IPPROTO_IPV6, IPV6_RECVERR, on);
}

bool bind_source(int fd, const IpAddress& source) {
    const auto address = socket_address({source, 0});
    return set_option(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1) && bind(fd, address.get(), address.size) == 0;
}

// Binds to the next port in turn. IPVS keeps a UDP connection for minutes, so datagrams from the same port would go to
// the same server, whatever their mark. With fewer than 90 such checks a second, a port is used again only after its
// connection has expired.
bool bind_in_turn(int fd, const IpAddress& source) {
    constexpr std::uint32_t kFirst = 32'768, kPorts = 28'232, kTries = 64;
    static std::uint32_t turn = [] {
        std::uint32_t random = 0;
        return getrandom(&random, sizeof random, GRND_NONBLOCK) == sizeof random ? random % kPorts : 0;
    }();

    for (std::uint32_t i = 0; i < kTries; ++i) {
        turn = (turn + 1) % kPorts;
        const auto address = socket_address({source, static_cast<std::uint16_t>(kFirst + turn)});
        if (bind(fd, address.get(), address.size) == 0) return true;
        if (errno != EADDRINUSE) return false;
    }
    return false;
}

}  // namespace

std::optional<IpAddress> source_towards(const IpAddress& server) {
    const Fd fd(socket(server.is_v4() ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    const auto address = socket_address({server, 9});
    if (!fd || connect(fd.get(), address.get(), address.size) != 0) return std::nullopt;

    SocketAddress own;
    own.size = sizeof own.storage;
    if (getsockname(fd.get(), reinterpret_cast<sockaddr*>(&own.storage), &own.size) != 0) return std::nullopt;

    if (server.is_v4()) {
        const auto& in = reinterpret_cast<const sockaddr_in&>(own.storage);
        return IpAddress::from_bytes({reinterpret_cast<const std::uint8_t*>(&in.sin_addr), 4});
    }
    const auto& in = reinterpret_cast<const sockaddr_in6&>(own.storage);
    return IpAddress::from_bytes({reinterpret_cast<const std::uint8_t*>(&in.sin6_addr), 16});
}

Result<Fd> make_socket(const CheckSpec& spec, Transport transport) {
    const auto family = spec.target.address.family();
    auto fd = open_socket(family, transport);
    if (!fd) return fail_errno(errno, "socket");

    if (transport == Transport::icmp && !close_icmp_ears(fd.get(), family)) return fail_errno(errno, "ICMP filter");
    if (spec.fwmark && !set_option(fd.get(), SOL_SOCKET, SO_MARK, spec.fwmark->value()))
        return fail_errno(errno, "SO_MARK");
    if (!spec.interface.empty() && setsockopt(fd.get(), SOL_SOCKET, SO_BINDTODEVICE, spec.interface.data(),
                                              static_cast<socklen_t>(spec.interface.size())) != 0)
        return fail_errno(errno, "SO_BINDTODEVICE");

    // If the target is an address of this host, as a virtual address may be, the kernel would also take it as source.
    if (spec.via_server && !spec.source && spec.via_server->family() == family) {
        const auto source = source_towards(*spec.via_server);
        const auto bind_to = transport == Transport::udp ? bind_in_turn : bind_source;
        if (source && !bind_to(fd.get(), *source)) return fail_errno(errno, "bind to the source");
    }
    return fd;
}

}  // namespace lvs::checkers
