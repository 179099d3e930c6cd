// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/io/socket.hpp"

#include <fmt/core.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <cerrno>
#include <cstring>

#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"

namespace lvs::heartbeat {
namespace {

constexpr int kHops = 255;
constexpr int kTrafficClass = 0xc0;        // CS6, network control
constexpr int kReceiveBuffer = 512 << 10;  // bytes; one report of kMaxRoles routers is 120 datagrams

bool set_up(int fd, Family family) {
    if (family == Family::ipv4)
        return set_option(fd, IPPROTO_IP, IP_TTL, kHops) && set_option(fd, IPPROTO_IP, IP_MULTICAST_TTL, kHops) &&
               set_option(fd, IPPROTO_IP, IP_MULTICAST_LOOP, 0) && set_option(fd, IPPROTO_IP, IP_MULTICAST_ALL, 0) &&
               set_option(fd, IPPROTO_IP, IP_RECVTTL, 1) && set_option(fd, IPPROTO_IP, IP_PKTINFO, 1) &&
               set_option(fd, IPPROTO_IP, IP_TOS, kTrafficClass);
    return set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1) && set_option(fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, kHops) &&
           set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, kHops) &&
           set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 0) &&
           set_option(fd, IPPROTO_IPV6, IPV6_MULTICAST_ALL, 0) && set_option(fd, IPPROTO_IPV6, IPV6_RECVHOPLIMIT, 1) &&
           set_option(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1) &&
           set_option(fd, IPPROTO_IPV6, IPV6_TCLASS, kTrafficClass);
}

void read_control(msghdr& message, Socket::Received& received) {
    for (auto* header = CMSG_FIRSTHDR(&message); header != nullptr; header = CMSG_NXTHDR(&message, header)) {
        const auto is = [header](int level, int type) {
            return header->cmsg_level == level && header->cmsg_type == type;
        };
        if (is(IPPROTO_IP, IP_TTL) || is(IPPROTO_IPV6, IPV6_HOPLIMIT))
            received.hops = static_cast<std::uint8_t>(control_value<int>(header));
        if (is(IPPROTO_IP, IP_PKTINFO)) {
            const auto info = control_value<in_pktinfo>(header);
            received.interface = static_cast<unsigned>(info.ipi_ifindex);
            received.is_multicast = IpAddress::from_v4(ntohl(info.ipi_addr.s_addr)).is_multicast();
        }
        if (is(IPPROTO_IPV6, IPV6_PKTINFO)) {
            const auto info = control_value<in6_pktinfo>(header);
            received.interface = info.ipi6_ifindex;
            received.is_multicast = IpAddress::from_bytes(info.ipi6_addr.s6_addr).is_multicast();
        }
    }
}

}  // namespace

Result<Socket> Socket::open(Family family, std::uint16_t port) {
    Socket opened;
    opened.family_ = family;
    opened.port_ = port;
    const int domain = family == Family::ipv4 ? AF_INET : AF_INET6;
    opened.fd_ = Fd(::socket(domain, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));

    const auto any = family == Family::ipv4 ? IpAddress() : *IpAddress::parse("::");
    const auto address = socket_address({any, port});
    if (!opened.fd_ || !set_up(opened.fd_.get(), family) || ::bind(opened.fd_.get(), address.get(), address.size) != 0)
        return fail_errno(errno, fmt::format("open UDP port {} ({})", port, to_string(family)));

    if (!set_option(opened.fd_.get(), SOL_SOCKET, SO_RCVBUFFORCE, kReceiveBuffer))
        (void)set_option(opened.fd_.get(), SOL_SOCKET, SO_RCVBUF, kReceiveBuffer);  // in a container
    return opened;
}

// The membership of a deleted interface still counts against the socket's limit, which is 20 for IPv4.
void Socket::join(const std::set<unsigned>& interfaces) {
    for (const auto interface : joined_)
        if (!interfaces.contains(interface)) set_membership(interface, false);
    joined_ = interfaces;
    for (const auto interface : joined_)
        set_membership(interface, true);
}

void Socket::set_membership(unsigned interface, bool is_member) {
    const auto group = group_of(family_);
    if (family_ == Family::ipv4) {
        ip_mreqn request{};
        std::memcpy(&request.imr_multiaddr, group.bytes().data(), group.bytes().size());
        request.imr_ifindex = static_cast<int>(interface);
        (void)::setsockopt(fd_.get(), IPPROTO_IP, is_member ? IP_ADD_MEMBERSHIP : IP_DROP_MEMBERSHIP, &request,
                           sizeof request);
    } else {
        ipv6_mreq request{};
        std::memcpy(&request.ipv6mr_multiaddr, group.bytes().data(), group.bytes().size());
        request.ipv6mr_interface = interface;
        (void)::setsockopt(fd_.get(), IPPROTO_IPV6, is_member ? IPV6_ADD_MEMBERSHIP : IPV6_DROP_MEMBERSHIP, &request,
                           sizeof request);
    }
}

void Socket::send(const IpAddress& to, unsigned interface, std::span<const std::uint8_t> bytes) {
    auto address = socket_address({to, port_}, interface);
    iovec part{.iov_base = const_cast<std::uint8_t*>(bytes.data()), .iov_len = bytes.size()};
    ControlBuffer control{};
    msghdr message{};
    message.msg_name = &address.storage;
    message.msg_namelen = address.size;
    message.msg_iov = &part;
    message.msg_iovlen = 1;

    if (to.is_v4())
        put_control(message, control, IPPROTO_IP, IP_PKTINFO,
                    in_pktinfo{.ipi_ifindex = static_cast<int>(interface), .ipi_spec_dst = {}, .ipi_addr = {}});
    else
        put_control(message, control, IPPROTO_IPV6, IPV6_PKTINFO,
                    in6_pktinfo{.ipi6_addr = {}, .ipi6_ifindex = interface});

    (void)::sendmsg(fd_.get(), &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

std::optional<Socket::Received> Socket::receive() {
    for (int tries = 0; tries < 16; ++tries) {
        sockaddr_storage from{};
        iovec part{.iov_base = buffer_.data(), .iov_len = buffer_.size()};
        ControlBuffer control{};
        msghdr message{};
        message.msg_name = &from;
        message.msg_namelen = sizeof from;
        message.msg_iov = &part;
        message.msg_iovlen = 1;
        message.msg_control = control.bytes.data();
        message.msg_controllen = control.bytes.size();

        const auto size = ::recvmsg(fd_.get(), &message, MSG_DONTWAIT);
        if (size < 0 && (errno == EAGAIN || errno == EBADF)) return std::nullopt;
        if (size < 0) continue;  // an ICMP error for an earlier datagram

        Received received{endpoint_of(from).address, 0, 0, {buffer_.data(), static_cast<std::size_t>(size)}};
        read_control(message, received);
        return received;
    }
    return std::nullopt;
}

}  // namespace lvs::heartbeat
