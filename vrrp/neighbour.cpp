// SPDX-License-Identifier: GPL-2.0-or-later
//
// Gratuitous ARP and neighbour advertisements as whole Ethernet frames. So the sender needs no socket bound to an
// address that is still being added.
#include <algorithm>

#include "vrrp/checksum.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

namespace {

constexpr std::uint8_t kIcmpv6 = 58;
constexpr std::uint16_t kArp = 0x0806;
constexpr std::array<std::uint8_t, 6> kArpHead{0, 1, 8, 0, 6, 4};  // Ethernet, IPv4, and the lengths of their addresses

// Appends to a fixed frame; the sizes are constants of the protocols.
class Writer {
public:
    explicit Writer(std::span<std::uint8_t> out) : out_(out) {}
    void bytes(std::span<const std::uint8_t> from) {
        std::copy(from.begin(), from.end(), out_.begin() + static_cast<std::ptrdiff_t>(at_));
        at_ += from.size();
    }
    void u8(std::uint8_t value) { out_[at_++] = value; }
    void u16(std::uint16_t value) {
        u8(static_cast<std::uint8_t>(value >> 8));
        u8(static_cast<std::uint8_t>(value));
    }
    void ethernet(const Mac& to, const Mac& from, std::uint16_t type) {
        bytes(to);
        bytes(from);
        u16(type);
    }

private:
    std::span<std::uint8_t> out_;
    std::size_t at_ = 0;
};

}  // namespace

Mac virtual_mac(Family family, Vrid vrid) {
    return {0x00, 0x00, 0x5e, 0x00, static_cast<std::uint8_t>(family == Family::ipv4 ? 1 : 2), vrid.value()};
}

namespace {

// An ARP request by broadcast. RFC 5227 3 prefers it to a reply for announcements, too.
std::array<std::uint8_t, kGarpSize> arp_request(const Mac& mac, const IpAddress& sender, const IpAddress& target) {
    static constexpr Mac kBroadcast{0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    std::array<std::uint8_t, kGarpSize> frame{};
    Writer out(frame);
    out.ethernet(kBroadcast, mac, kArp);
    out.bytes(kArpHead);
    out.u16(1);
    out.bytes(mac);
    out.bytes(sender.bytes());
    out.bytes(Mac{});
    out.bytes(target.bytes());
    return frame;
}

}  // namespace

std::array<std::uint8_t, kGarpSize> encode_garp(const Mac& mac, const IpAddress& address) {
    return arp_request(mac, address, address);
}

std::array<std::uint8_t, kGarpSize> encode_arp_probe(const Mac& mac, const IpAddress& address) {
    return arp_request(mac, IpAddress(), address);
}

std::optional<ArpSender> parse_arp_sender(std::span<const std::uint8_t> frame) {
    if (frame.size() < kGarpSize || frame[12] != kArp >> 8 || frame[13] != (kArp & 0xff)) return std::nullopt;
    if (!std::ranges::equal(frame.subspan(14, kArpHead.size()), kArpHead)) return std::nullopt;
    if (frame[20] != 0 || (frame[21] != 1 && frame[21] != 2)) return std::nullopt;
    ArpSender sender{.address = IpAddress::from_bytes(frame.subspan(28, 4)), .is_reply = frame[21] == 2};
    std::ranges::copy(frame.subspan(22, sender.mac.size()), sender.mac.begin());
    return sender.address.is_unspecified() ? std::nullopt : std::optional(sender);
}

std::array<std::uint8_t, kNaSize> encode_na(const Mac& mac, const IpAddress& source, const IpAddress& address) {
    static constexpr Mac kAllNodesMac{0x33, 0x33, 0, 0, 0, 1};
    static constexpr std::array<std::uint8_t, 16> kAllNodes{0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
    std::array<std::uint8_t, kNaSize> frame{};
    Writer out(frame);
    out.ethernet(kAllNodesMac, mac, 0x86dd);

    out.u16(0x6000);  // version 6
    out.u16(0);
    out.u16(32);  // payload length
    out.u8(kIcmpv6);
    out.u8(255);
    out.bytes(source.bytes());
    out.bytes(kAllNodes);

    out.u8(136);  // neighbour advertisement
    out.u8(0);
    out.u16(0);    // checksum, below
    out.u8(0xa0);  // R and O
    out.u8(0);
    out.u16(0);
    out.bytes(address.bytes());

    out.u8(2);  // target link-layer address
    out.u8(1);
    out.bytes(mac);

    const IpHeader ip_header{.source = source, .destination = IpAddress::from_bytes(kAllNodes)};
    const auto body = std::span<const std::uint8_t>(frame).subspan(54);
    const auto sum = internet_checksum(body, pseudo_header_sum(ip_header, body.size(), kIcmpv6));
    frame[56] = static_cast<std::uint8_t>(sum >> 8);
    frame[57] = static_cast<std::uint8_t>(sum);
    return frame;
}

}  // namespace lvs::vrrp
