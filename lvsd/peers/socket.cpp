// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/peers/socket.hpp"

#include <fmt/core.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <cerrno>
#include <cstring>

namespace lvs::peers {
namespace {

constexpr int kHops = 255;
constexpr int kTrafficClass = 0xc0;  // CS6, network control

bool set(int fd, int level, int option, int value) {
    return ::setsockopt(fd, level, option, &value, sizeof value) == 0;
}

bool set_up(int fd, Family family) {
    if (family == Family::ipv4)
        return set(fd, IPPROTO_IP, IP_TTL, kHops) && set(fd, IPPROTO_IP, IP_MULTICAST_TTL, kHops) &&
               set(fd, IPPROTO_IP, IP_MULTICAST_LOOP, 0) && set(fd, IPPROTO_IP, IP_MULTICAST_ALL, 0) &&
               set(fd, IPPROTO_IP, IP_RECVTTL, 1) && set(fd, IPPROTO_IP, IP_PKTINFO, 1) &&
               set(fd, IPPROTO_IP, IP_TOS, kTrafficClass);
    return set(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1) && set(fd, IPPROTO_IPV6, IPV6_UNICAST_HOPS, kHops) &&
           set(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, kHops) && set(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 0) &&
           set(fd, IPPROTO_IPV6, IPV6_MULTICAST_ALL, 0) && set(fd, IPPROTO_IPV6, IPV6_RECVHOPLIMIT, 1) &&
           set(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1) && set(fd, IPPROTO_IPV6, IPV6_TCLASS, kTrafficClass);
}

struct Address {
    sockaddr_storage storage{};
    socklen_t size = 0;
    [[nodiscard]] const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
};

Address address_of(const IpAddress& address, std::uint16_t port, unsigned interface) {
    Address out;
    const auto bytes = address.bytes();
    if (address.is_v4()) {
        sockaddr_in v4{};
        v4.sin_family = AF_INET;
        v4.sin_port = htons(port);
        std::memcpy(&v4.sin_addr, bytes.data(), bytes.size());
        std::memcpy(&out.storage, &v4, out.size = sizeof v4);
    } else {
        sockaddr_in6 v6{};
        v6.sin6_family = AF_INET6;
        v6.sin6_port = htons(port);
        std::memcpy(&v6.sin6_addr, bytes.data(), bytes.size());
        if (address.is_link_local() || address.is_multicast()) v6.sin6_scope_id = interface;
        std::memcpy(&out.storage, &v6, out.size = sizeof v6);
    }
    return out;
}

IpAddress address_from(const sockaddr_storage& from) {
    if (from.ss_family == AF_INET) {
        sockaddr_in v4{};
        std::memcpy(&v4, &from, sizeof v4);
        return IpAddress::from_v4(ntohl(v4.sin_addr.s_addr));
    }
    sockaddr_in6 v6{};
    std::memcpy(&v6, &from, sizeof v6);
    return IpAddress::from_bytes({v6.sin6_addr.s6_addr, 16});
}

union Control {
    std::array<std::uint8_t, 128> bytes;
    cmsghdr align;
};

template <class T>
void put_control(msghdr& message, Control& control, int level, int type, const T& value) {
    message.msg_control = control.bytes.data();
    message.msg_controllen = CMSG_SPACE(sizeof value);
    auto* header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = level;
    header->cmsg_type = type;
    header->cmsg_len = CMSG_LEN(sizeof value);
    std::memcpy(CMSG_DATA(header), &value, sizeof value);
}

template <class T>
T value_of(const cmsghdr* header) {
    T out{};
    std::memcpy(&out, CMSG_DATA(header), sizeof out);
    return out;
}

void read_control(msghdr& message, Socket::Received& out) {
    for (auto* header = CMSG_FIRSTHDR(&message); header != nullptr; header = CMSG_NXTHDR(&message, header)) {
        const auto is = [header](int level, int type) {
            return header->cmsg_level == level && header->cmsg_type == type;
        };
        if (is(IPPROTO_IP, IP_TTL) || is(IPPROTO_IPV6, IPV6_HOPLIMIT))
            out.hops = static_cast<std::uint8_t>(value_of<int>(header));
        if (is(IPPROTO_IP, IP_PKTINFO)) out.interface = static_cast<unsigned>(value_of<in_pktinfo>(header).ipi_ifindex);
        if (is(IPPROTO_IPV6, IPV6_PKTINFO)) out.interface = value_of<in6_pktinfo>(header).ipi6_ifindex;
    }
}

}  // namespace

Result<Socket> Socket::open(Family family, std::uint16_t port) {
    Socket out;
    out.family_ = family;
    out.port_ = port;
    const int domain = family == Family::ipv4 ? AF_INET : AF_INET6;
    out.fd_ = Fd(::socket(domain, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const auto any = family == Family::ipv4 ? IpAddress() : *IpAddress::parse("::");
    const auto address = address_of(any, port, 0);
    if (!out.fd_ || !set_up(out.fd_.get(), family) || ::bind(out.fd_.get(), address.get(), address.size) != 0)
        return fail_errno(errno, fmt::format("open UDP port {} ({})", port, to_string(family)));
    return out;
}

void Socket::join(unsigned interface) {
    const auto group = group_of(family_);
    if (family_ == Family::ipv4) {
        ip_mreqn request{};
        std::memcpy(&request.imr_multiaddr, group.bytes().data(), group.bytes().size());
        request.imr_ifindex = static_cast<int>(interface);
        (void)::setsockopt(fd_.get(), IPPROTO_IP, IP_ADD_MEMBERSHIP, &request, sizeof request);
    } else {
        ipv6_mreq request{};
        std::memcpy(&request.ipv6mr_multiaddr, group.bytes().data(), group.bytes().size());
        request.ipv6mr_interface = interface;
        (void)::setsockopt(fd_.get(), IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &request, sizeof request);
    }
}

void Socket::send(const IpAddress& to, unsigned interface, std::span<const std::uint8_t> bytes) {
    auto address = address_of(to, port_, interface);
    iovec part{.iov_base = const_cast<std::uint8_t*>(bytes.data()), .iov_len = bytes.size()};
    Control control{};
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
        Control control{};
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
        Received out{address_from(from), 0, 0, {buffer_.data(), static_cast<std::size_t>(size)}};
        read_control(message, out);
        return out;
    }
    return std::nullopt;
}

}  // namespace lvs::peers
