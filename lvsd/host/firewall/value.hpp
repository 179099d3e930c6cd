// SPDX-License-Identifier: GPL-2.0-or-later
//
// The packets of all flows of one path at one hook, and their fields, of which only some bits are known.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "lvsd/host/firewall/ruleset.hpp"

namespace lvs::firewall {

enum class Match : std::uint8_t {
    yes,
    by_flow,    // all packets of a flow match, or none
    by_packet,  // the packets of one flow can differ
    no,
};

// Returns `a` AND `b`, which is the later of the two in the order of Match.
[[nodiscard]] Match both(Match a, Match b);

// Returns `a` OR `b`. If both are undecided, `by_packet` wins.
[[nodiscard]] Match either(Match a, Match b);

// Exchanges `yes` and `no` if `inverts` is true. An undecided result stays as it is.
[[nodiscard]] Match inverted(Match match, bool inverts = true);

struct Octet {
    std::uint8_t bits = 0;  // the unknown ones are 0
    std::uint8_t unknown = 0xff;
    bool varies = true;  // the unknown bits can differ within a flow
};

struct Value {
    std::vector<Octet> octets{};
    Bytes least{};  // a lower bound of the same size, if there is one
    Bytes never{};  // the value does not begin with these octets

    // Returns a value of which all bits are known.
    [[nodiscard]] static Value of(View bytes);

    // Returns `size` unknown octets that are the same in all packets of a flow.
    [[nodiscard]] static Value by_flow(std::size_t size) { return {std::vector(size, Octet{.varies = false})}; }

    // Returns `size` unknown octets that can differ between the packets of a flow.
    [[nodiscard]] static Value by_packet(std::size_t size) { return {std::vector(size, Octet{})}; }

    // A number in host order, of which the bits `unknown` are not known.
    [[nodiscard]] static Value of_host(std::uint32_t bits, std::uint32_t unknown = 0, bool varies = false);

    // Returns the result of a test that the known bits do not decide: `by_packet` if an unknown bit can differ within a
    // flow, and otherwise `by_flow`.
    [[nodiscard]] Match undecided() const;

    // Compares as big-endian numbers. Both bounds belong to the range.
    // Returns undecided() if the known bits do not decide, and `by_packet` if a bound has another size than the value.
    [[nodiscard]] Match is_within(const Bytes& first, const Bytes& last) const;
};

struct End {
    std::optional<IpAddress> address{};
    std::uint16_t port = 0;  // 0: unknown
    std::uint16_t least_port = 0;
    std::uint16_t open_bits = 0;  // if not 0, only these bits of `port` are unknown
};

// The bits of `ct state`.
inline constexpr std::uint32_t kInvalid = 1, kEstablished = 2, kNew = 8, kUntracked = 64;

// It is no fragment, and has no IP option or extension header. The defaults are those of the fast path.
struct Packet {
    Family family = Family::ipv4;
    std::uint8_t protocol = 0;  // 0: unknown
    End source{}, destination{};
    std::uint32_t states = kNew;  // with several bits, the state can differ within a flow
    bool is_syn = false;          // TCP: SYN without ACK; false: ACK without SYN. Neither has FIN or RST
    bool has_any_flags = false;   // TCP: every segment of a connection, also with SYN, FIN or RST
    bool may_have_mark = false;
    std::string_view interface {};      // the incoming one; empty: any except lo
    std::uint32_t interface_index = 0;  // 0: any except lo
    std::string_view out_interface{};   // the outgoing one; empty: any except lo
    std::uint32_t out_interface_index = 0;
    bool is_for_this_host = false;   // false: unknown
    bool may_be_translated = false;  // by the NAT of conntrack

    // Returns `protocol` as one octet. If it is 0, the octet is unknown, but fixed within a flow.
    [[nodiscard]] Value protocol_value() const;

    // Returns `size` octets of the IP header from `offset` on. Octets behind the header are unknown.
    [[nodiscard]] Value network_header(std::size_t offset, std::size_t size) const;

    // Returns `size` octets of the transport header from `offset` on. At most the ports and TCP's flags are known.
    [[nodiscard]] Value transport_header(std::size_t offset, std::size_t size) const;

    // Returns `yes` if all of `states` are among these bits, `no` if none is, and otherwise `by_packet`.
    [[nodiscard]] Match has_state(std::uint32_t any_of) const;
};

}  // namespace lvs::firewall
