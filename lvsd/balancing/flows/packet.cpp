// SPDX-License-Identifier: GPL-2.0-or-later
//
// The offsets are those of RFC 791, RFC 8200 and RFC 9293.
#include "lvsd/balancing/flows/packet.hpp"

#include <algorithm>

namespace lvs::flows {
namespace {

using Bytes = std::span<const std::uint8_t>;

constexpr std::uint8_t kTcp = 6, kUdp = 17;
constexpr std::size_t kIpv4Header = 20, kIpv6Header = 40, kTcpHeader = 20, kUdpHeader = 8;

std::uint16_t u16_at(Bytes bytes, std::size_t at) {
    return static_cast<std::uint16_t>(bytes[at] << 8U | bytes[at + 1]);
}

std::uint32_t u32_at(Bytes bytes, std::size_t at) {
    return std::uint32_t{u16_at(bytes, at)} << 16U | u16_at(bytes, at + 2);
}

struct IpHeader {
    IpAddress source, destination;
    std::uint8_t protocol = 0;
    std::size_t size = 0;
    std::size_t payload = 0;  // bytes; 0 for a merged packet of over 64 KiB
};

std::optional<IpHeader> parse_ipv4(Bytes bytes) {
    const std::size_t size = (bytes[0] & 0xfU) * 4U;
    const bool is_later_fragment = (u16_at(bytes, 6) & 0x1fffU) != 0;
    if (size < kIpv4Header || size > bytes.size() || is_later_fragment) return std::nullopt;

    return IpHeader{.source = IpAddress::from_bytes(bytes.subspan(12, 4)),
                    .destination = IpAddress::from_bytes(bytes.subspan(16, 4)),
                    .protocol = bytes[9],
                    .size = size,
                    .payload = std::max<std::size_t>(u16_at(bytes, 2), size) - size};
}

std::optional<IpHeader> parse_ip(Bytes bytes) {
    if (bytes.size() >= kIpv4Header && bytes[0] >> 4U == 4) return parse_ipv4(bytes);
    if (bytes.size() < kIpv6Header || bytes[0] >> 4U != 6) return std::nullopt;

    return IpHeader{.source = IpAddress::from_bytes(bytes.subspan(8, 16)),
                    .destination = IpAddress::from_bytes(bytes.subspan(24, 16)),
                    .protocol = bytes[6],
                    .size = kIpv6Header,
                    .payload = u16_at(bytes, 4)};
}

// `option` has its kind, its length and its value.
void read_option(Bytes option, Packet& packet) {
    constexpr std::uint8_t kMss = 2, kSack = 5;
    constexpr std::size_t kSackBlock = 8;

    if (option[0] == kMss && option.size() == 4) packet.mss = u16_at(option, 2);
    if (option[0] != kSack) return;

    for (std::size_t at = 2; at + kSackBlock <= option.size(); at += kSackBlock) {
        const auto begin = u32_at(option, at);
        if (!packet.sacked || is_before(begin, *packet.sacked)) packet.sacked = begin;
    }
}

void read_options(Bytes options, Packet& packet) {
    constexpr std::uint8_t kEnd = 0, kNoOperation = 1;

    while (options.size() >= 2 && options[0] != kEnd) {
        if (options[0] == kNoOperation) {
            options = options.subspan(1);
            continue;
        }

        const std::size_t length = options[1];
        if (length < 2 || length > options.size()) return;
        read_option(options.first(length), packet);
        options = options.subspan(length);
    }
}

// `tcp` has at least the fixed header.
void read_tcp(Bytes tcp, std::size_t payload, Packet& packet) {
    constexpr std::uint8_t kFin = 0x01, kSyn = 0x02, kReset = 0x04, kAck = 0x10;

    packet.sequence = u32_at(tcp, 4);
    packet.acknowledgment = u32_at(tcp, 8);
    packet.is_syn = (tcp[13] & kSyn) != 0;
    packet.is_fin = (tcp[13] & kFin) != 0;
    packet.is_reset = (tcp[13] & kReset) != 0;
    packet.is_ack = (tcp[13] & kAck) != 0;

    const std::size_t header = (tcp[12] >> 4U) * 4U;
    packet.length = static_cast<std::uint32_t>(std::max(payload, header) - header);

    read_options(tcp.first(std::clamp(header, kTcpHeader, tcp.size())).subspan(kTcpHeader), packet);
}

}  // namespace

std::optional<Packet> parse_packet(Bytes bytes) {
    const auto ip = parse_ip(bytes);
    if (!ip || (ip->protocol != kTcp && ip->protocol != kUdp)) return std::nullopt;

    const bool is_udp = ip->protocol == kUdp;
    const auto rest = bytes.subspan(ip->size);
    if (rest.size() < (is_udp ? kUdpHeader : kTcpHeader)) return std::nullopt;

    Packet packet{
        .source = {ip->source, u16_at(rest, 0)}, .destination = {ip->destination, u16_at(rest, 2)}, .is_udp = is_udp};
    if (!is_udp) read_tcp(rest, ip->payload, packet);
    return packet;
}

}  // namespace lvs::flows
