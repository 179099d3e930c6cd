// SPDX-License-Identifier: GPL-2.0-or-later
//
// The frames of _kernel_load.cpp, and the devices that take them.

#pragma once

#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <linux/if_tun.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/ether.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string>

namespace frames {

[[noreturn]] inline void die(const char* what) {
    std::fprintf(stderr, "kernel load: %s: %s\n", what, std::strerror(errno));
    std::exit(1);
}

inline std::uint16_t checksum(const std::uint8_t* data, std::size_t size, std::uint32_t sum) {
    for (std::size_t at = 0; at + 1 < size; at += 2) {
        sum += static_cast<std::uint32_t>(data[at] << 8 | data[at + 1]);
    }
    while (sum >> 16 != 0) {
        sum = (sum & 0xFFFF) + (sum >> 16);
    }
    return static_cast<std::uint16_t>(~sum);
}

struct Segment {
    std::array<std::uint8_t, 128> bytes{};
    std::size_t size = 0;
};

inline void store16(std::uint8_t* at, std::uint32_t value) {
    at[0] = static_cast<std::uint8_t>(value >> 8);
    at[1] = static_cast<std::uint8_t>(value);
}

// The place of a TCP segment in its connection.
struct Stream {
    std::uint32_t sequence = 0;
    std::uint32_t acknowledged = 0;
    std::uint16_t data = 0;  // bytes
};

constexpr std::uint8_t fin = 1;
constexpr std::uint8_t syn = 2;
constexpr std::uint8_t ack = 16;

// An Ethernet frame of 60 bytes or a little more, from SOURCE:port to TARGET:to: a TCP segment, or with
// `datagram` for `flags` a UDP datagram of 18 bytes.
constexpr std::uint8_t datagram = 0;

inline Segment segment(const char* mac, const char* source, const char* target, std::uint16_t port, std::uint8_t flags,
                       std::uint16_t to = 80, Stream stream = {}) {
    const std::uint8_t protocol = flags == datagram ? IPPROTO_UDP : IPPROTO_TCP;
    const auto size = static_cast<std::uint16_t>(flags == datagram ? 26 : 20 + stream.data);
    Segment out;
    bool six = std::strchr(source, ':') != nullptr;
    std::uint8_t* frame = out.bytes.data();
    std::memcpy(frame, ether_aton(mac), ETH_ALEN);
    for (int index = 0; index < 6; ++index) {
        frame[6 + index] = static_cast<std::uint8_t>(2 + index);
    }
    store16(frame + 12, six ? ETHERTYPE_IPV6 : ETHERTYPE_IP);
    std::uint8_t* ip = frame + 14;
    std::uint8_t* addresses = ip + (six ? 8 : 12);
    std::size_t address_size = six ? 16 : 4;
    inet_pton(six ? AF_INET6 : AF_INET, source, addresses);
    inet_pton(six ? AF_INET6 : AF_INET, target, addresses + address_size);
    if (six) {
        ip[0] = 0x60;
        store16(ip + 4, size);
        ip[6] = protocol;
        ip[7] = 64;
    } else {
        ip[0] = 0x45;
        store16(ip + 2, static_cast<std::uint16_t>(20 + size));
        ip[6] = 0x40;
        ip[8] = 64;
        ip[9] = protocol;
        store16(ip + 10, checksum(ip, 20, 0));
    }
    std::uint8_t* head = ip + (six ? 40 : 20);
    store16(head, port);
    store16(head + 2, to);
    if (protocol == IPPROTO_UDP) {
        store16(head + 4, size);
    } else {
        const std::array numbers{htonl(stream.sequence), htonl(stream.acknowledged)};
        std::memcpy(head + 4, numbers.data(), sizeof numbers);
        head[12] = 0x50;
        head[13] = flags;
        store16(head + 14, 8192);
    }
    std::uint32_t pseudo = std::uint32_t{protocol} + size;
    for (std::size_t at = 0; at < 2 * address_size; at += 2) {
        pseudo += static_cast<std::uint32_t>(addresses[at] << 8 | addresses[at + 1]);
    }
    store16(head + (protocol == IPPROTO_UDP ? 6 : 16), checksum(head, size, pseudo));
    out.size = static_cast<std::size_t>(head + size - frame);
    return out;
}

// It captures the frames of `protocol`.
inline int packet_socket(const char* device, std::uint16_t protocol = 0) {
    int descriptor = socket(AF_PACKET, SOCK_RAW, 0);
    int one = 1;
    setsockopt(descriptor, SOL_PACKET, PACKET_QDISC_BYPASS, &one, sizeof one);
    sockaddr_ll to{};
    to.sll_family = AF_PACKET;
    to.sll_protocol = htons(protocol);
    to.sll_ifindex = static_cast<int>(if_nametoindex(device));
    if (bind(descriptor, reinterpret_cast<sockaddr*>(&to), sizeof to) != 0) {
        die("bind a packet socket");
    }
    return descriptor;
}

// The other end of a tap device. Its packets have the room in front that those of a network card have, and nobody else
// holds them.
inline int tap(const char* device) {
    int descriptor = open("/dev/net/tun", O_RDWR);
    ifreq request{};
    std::strncpy(request.ifr_name, device, sizeof request.ifr_name - 1);
    request.ifr_flags = IFF_TAP | IFF_NO_PI;
    if (descriptor < 0 || ioctl(descriptor, TUNSETIFF, &request) != 0) {
        die("open the tap device");
    }
    return descriptor;
}

// A tap device that is down builds the packet, frees it and says EIO. That is the cost of the generator alone.
inline void send_segment(int descriptor, const Segment& next) {
    if (write(descriptor, next.bytes.data(), next.size) < 0 && errno != EIO) {
        die("send a segment");
    }
}

inline std::uint64_t now() {
    timespec time{};
    clock_gettime(CLOCK_MONOTONIC, &time);
    return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000'000U + static_cast<std::uint64_t>(time.tv_nsec);
}

// Runs a fixed number of instructions. The interrupts of a network card come meanwhile, and the machine never sleeps.
inline void await_interrupts() {
    for (unsigned turn = 0; turn < 15'000; ++turn) {
        asm volatile("");
    }
}

// The address that comes so many behind `source`.
inline std::string behind(const char* source, std::uint32_t places) {
    const int family = std::strchr(source, ':') != nullptr ? AF_INET6 : AF_INET;
    std::array<std::uint32_t, 4> address{};
    inet_pton(family, source, address.data());
    auto& last = family == AF_INET ? address.front() : address.back();
    last = htonl(ntohl(last) + places);
    char text[INET6_ADDRSTRLEN];
    return inet_ntop(family, address.data(), text, sizeof text);
}

}  // namespace frames
