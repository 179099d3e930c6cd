// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/firewall/value.hpp"

#include <algorithm>
#include <bit>

namespace lvs::firewall {
namespace {

Bytes port_bytes(std::uint16_t port) {
    return {static_cast<std::uint8_t>(port >> 8U), static_cast<std::uint8_t>(port)};
}

Value port_value(const End& end) {
    if (end.port == 0 && end.open_bits == 0) return Value::by_flow(2);
    auto out = Value::of(port_bytes(end.port));
    const auto open = port_bytes(end.open_bits);
    for (std::size_t at = 0; at < open.size(); ++at)
        out.octets[at].unknown = open[at];
    return out;
}

void place(Value& header, std::size_t offset, const Value& field) {
    std::ranges::copy(field.octets, header.octets.begin() + static_cast<std::ptrdiff_t>(offset));
}

// Octets behind the header can differ within a flow.
Value part_of(const Value& header, std::size_t offset, std::size_t size) {
    auto out = Value::by_packet(size);
    for (std::size_t at = 0; at < size && offset + at < header.octets.size(); ++at)
        out.octets[at] = header.octets[offset + at];
    return out;
}

}  // namespace

Match both(Match a, Match b) {
    return std::max(a, b);
}

Match either(Match a, Match b) {
    return inverted(both(inverted(a), inverted(b)));
}

Match inverted(Match match, bool inverts) {
    if (!inverts || match == Match::by_flow || match == Match::by_packet) return match;
    return match == Match::yes ? Match::no : Match::yes;
}

Value Value::of(View bytes) {
    Value out;
    for (const auto octet : bytes)
        out.octets.push_back({octet, 0, false});
    return out;
}

Value Value::of_host(std::uint32_t bits, std::uint32_t unknown, bool varies) {
    using Word = std::array<std::uint8_t, 4>;
    const auto known = std::bit_cast<Word>(bits & ~unknown), mask = std::bit_cast<Word>(unknown);
    Value out;
    for (std::size_t at = 0; at < known.size(); ++at)
        out.octets.push_back({known[at], mask[at], varies});
    return out;
}

Match Value::undecided() const {
    const auto varies = [](const Octet& octet) { return octet.varies && octet.unknown != 0; };
    return std::ranges::any_of(octets, varies) ? Match::by_packet : Match::by_flow;
}

Match Value::is_within(const Bytes& first, const Bytes& last) const {
    if (first.size() != octets.size() || last.size() != octets.size()) return Match::by_packet;

    const bool is_single = first == last;
    Bytes low, high;
    for (std::size_t at = 0; at < octets.size(); ++at) {
        if (is_single && (first[at] & ~octets[at].unknown) != octets[at].bits) return Match::no;
        low.push_back(octets[at].bits);
        high.push_back(octets[at].bits | octets[at].unknown);
    }

    if (is_single && !never.empty() && std::ranges::mismatch(never, first).in1 == never.end()) return Match::no;
    if (least.size() == low.size()) low = std::max(low, least);
    if (high < first || low > last) return Match::no;
    return low >= first && high <= last ? Match::yes : undecided();
}

Value Packet::protocol_value() const {
    return protocol == 0 ? Value::by_flow(1) : Value::of({&protocol, 1});
}

Value Packet::network_header(std::size_t offset, std::size_t size) const {
    const bool is_v4 = family == Family::ipv4;
    const std::size_t addresses = is_v4 ? 12 : 8, length = is_v4 ? 4 : 16;
    auto header = Value::by_packet(addresses + 2 * length);
    header.octets[0] = is_v4 ? Octet{0x45, 0, false} : Octet{0x60, 0x0f, true};
    if (is_v4) place(header, 6, {{{0, 0xc0, true}, {0, 0, false}}});  // no fragment
    place(header, is_v4 ? 9 : 6, protocol_value());

    for (const auto* end : {&source, &destination}) {
        const bool is_known = end->address && end->address->family() == family;
        place(header, addresses + (end == &source ? 0 : length),
              is_known ? Value::of(end->address->bytes()) : Value::by_flow(length));
    }
    return part_of(header, offset, size);
}

Value Packet::transport_header(std::size_t offset, std::size_t size) const {
    constexpr std::uint8_t kTcp = 6, kUdp = 17, kSctp = 132, kSyn = 0x02, kAck = 0x10, kSynFinRst = 0x07;
    if (protocol != 0 && protocol != kTcp && protocol != kUdp && protocol != kSctp) return Value::by_packet(size);

    auto header = Value::by_packet(14);
    for (const auto* end : {&source, &destination})
        place(header, end == &source ? 0 : 2, port_value(*end));
    if (protocol == kTcp && !has_any_flags)
        header.octets[13] = {is_syn ? kSyn : kAck, static_cast<std::uint8_t>(~(kAck | kSynFinRst)), true};

    auto field = part_of(header, offset, size);
    if (size == 2 && (offset == 0 || offset == 2))
        field.least = port_bytes((offset == 0 ? source : destination).least_port);
    return field;
}

Match Packet::has_state(std::uint32_t any_of) const {
    if ((states & any_of) == 0) return Match::no;
    return (states & ~any_of) == 0 ? Match::yes : Match::by_packet;
}

}  // namespace lvs::firewall
