// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the rules of nftables, as `nft list ruleset` prints them, to find packets that the firewall surely drops. If a
// rule that it does not understand could accept the packet, it says nothing. Pure.
//
// It reads the text, because `nft -j` omits the arguments of the matches that iptables-nft makes. A rule that accepts
// established connections would seem to accept any packet (findings/nft-json-iptables.sh).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::preflight {

// A packet from outside that opens a connection, or an advert.
struct Packet {
    Family family = Family::ipv4;
    std::string protocol;      // "vrrp", "tcp", "udp", "sctp"
    std::uint16_t port = 0;    // destination
    std::string interface {};  // incoming interface; empty: any except lo
    std::optional<IpAddress> destination{};
    bool is_invalid = false;  // conntrack state "invalid" instead of "new"
};

class Firewall {
public:
    explicit Firewall(std::string_view ruleset);  // `ruleset` must outlive this object

    // The chain of the hook "input" that drops the packet: "inet filter input". Nothing if none surely does.
    [[nodiscard]] std::optional<std::string> dropping_chain(const Packet& packet) const;

private:
    using Words = std::vector<std::string_view>;
    struct Chain {
        bool is_input = false;  // attached to the hook "input"
        bool drops = false;     // its policy is "drop"
        std::vector<Words> rules;
    };
    struct Table {
        std::string_view family;
        std::map<std::string_view, Chain> chains;
    };
    enum class Fate : std::uint8_t { goes_on, passes, dropped };
    [[nodiscard]] static Fate follow(const Table& table, const Chain& chain, const Packet& packet, int depth);

    std::map<std::string_view, Table> tables_;  // by the words after "table": "inet filter"
};

}  // namespace lvs::preflight
