// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_firewall: evaluates the rules of nftables. dropping_chain() finds packets that they drop, for `lvsd --check`.
// judge() decides whether the established packets of a server may skip them on the fast path of our module.
//
// The module lets a flow skip the rules for a second after one of its packets has passed them. So a rule matters only
// if a flow that the firewall accepts can reach it. Such a rule is a blocker if it counts, limits, logs or changes the
// packet, if it can drop some packets of the flow and not others, or if lvsd does not know one of its expressions. A
// match that lvsd cannot decide, such as the address of the client, may go either way.
//
// Files: firewall.cpp follows the packets through hooks and chains. rule.cpp evaluates one rule, xtables.cpp the
// extensions of iptables in it, and value.cpp compares values that are known in part. ruleset.cpp decodes the kernel's
// messages. All of that is pure. io/ reads the rules and gives the permits to the module; it never changes a rule.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "ipvs/ipvs.hpp"

namespace lvs::firewall {

struct Ruleset;

// A packet from another host.
struct Arrival {
    Family family = Family::ipv4;
    std::uint8_t protocol = 0;                         // IPPROTO_*
    std::uint16_t port = 0;                            // its destination; 0: unknown
    std::optional<IpAddress> source{}, destination{};  // absent: unknown
    std::string interface {};                          // empty: any except lo
    std::uint32_t interface_index = 0;                 // 0: unknown
    bool is_invalid = false;                           // its conntrack state; false: "new", and with TCP it is a SYN
    bool is_forwarded = false;                         // it passes the hook "forward" instead of "input"
    bool is_established = false;                       // its conntrack state, in place of the two above
    std::uint16_t source_port = 0;                     // 0: unknown
    std::string out_interface{};                       // if it is forwarded; empty: any except lo
    std::uint32_t out_interface_index = 0;
    bool is_for_ipvs = false;  // so the chains behind IPVS do not see it like this
};

// The base chain that surely drops the packet, as nft(8) names it: "inet filter input". Nothing: the packet can pass,
// NAT can redirect it, or it can reach an expression that lvsd does not know.
[[nodiscard]] std::optional<std::string> dropping_chain(const Ruleset& ruleset, const Arrival& arrival);

// Returns the rule whose NAT surely redirects a new packet for this host: "ip nat DOCKER handle 7". Returns nothing if
// no rule surely does.
[[nodiscard]] std::optional<std::string> redirecting_rule(const Ruleset& ruleset, const Arrival& arrival);

// The sysctls that decide the conntrack state of the packets.
struct Tracking {
    bool is_on = false;    // net.ipv4.vs.conntrack
    bool is_loose = true;  // net.netfilter.nf_conntrack_tcp_loose
};

// The way of the packets between the clients of a service and one of its servers.
struct Path {
    ipvs::ServiceKey service;
    Endpoint server;
    model::Forward forward = model::Forward::nat;
    model::TunnelType tunnel = model::TunnelType::ipip;
    std::uint16_t tunnel_port = 0;
    std::vector<IpAddress> sources{};  // with full NAT; empty: any address, with any port from 1024 on
    bool is_range = false;             // the service also takes higher ports than that of its key
    friend auto operator<=>(const Path&, const Path&) = default;
};

// Returns one path for each server of each owned service, in the order of the table.
[[nodiscard]] std::vector<Path> paths_of(const ipvs::Table& table, const ipvs::Owned& owned);

struct Judgement {
    std::string blocker{};         // a sentence that names the rule; empty: the packets may skip the firewall
    std::uint16_t least_port = 1;  // this holds for clients with this port or a higher one
    bool skips_counters = false;   // the packets pass rules of iptables, whose counters will miss them
    bool is_steady_only = false;  // the rules can tell the handshake or the end of TCP from the rest, and must see them
    // With Path::sources, it holds for these source ports. Bit n stands for the 1,024 ports from 1024 * n on.
    std::uint64_t source_ports = UINT64_MAX;
    friend bool operator==(const Judgement&, const Judgement&) = default;
};
using Judgements = std::map<ipvs::ServiceKey, Judgement>;

// Decides whether the established packets of the path may skip the rules. The cost is linear in the number of rules.
// It never fails: an expression that lvsd does not know is a blocker.
[[nodiscard]] Judgement judge(const Ruleset& ruleset, Tracking tracking, const Path& path);

// Combines two judgements, so that `into` holds for both paths. If both have a blocker, that of `into` stays.
void merge(Judgement& into, const Judgement& other);

}  // namespace lvs::firewall
