// SPDX-License-Identifier: GPL-2.0-or-later
//
// The matches and targets of iptables, which iptables-nft puts into rules of nftables with their binary arguments.
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/xt_addrtype.h>
#include <linux/netfilter/xt_conntrack.h>
#include <linux/netfilter/xt_multiport.h>
#include <linux/netfilter/xt_set.h>
#include <linux/netfilter/xt_state.h>
#include <linux/netfilter/xt_tcpudp.h>

#include <algorithm>
#include <cstring>

#include "lvsd/host/firewall/rule.hpp"

namespace lvs::firewall {
namespace {

// The kernel has checked the size for this name and revision.
template <class Info>
Info info_of(const Attributes& match) {
    const auto bytes = match.bytes(NFTA_MATCH_INFO);
    Info out{};
    if (!bytes.empty()) std::memcpy(&out, bytes.data(), std::min(sizeof out, bytes.size()));
    return out;
}

enum class Side : std::uint8_t { source = 0, destination = 2 };  // the offset of its port

Match has_port(const Packet& packet, Side side, std::uint16_t first, std::uint16_t last) {
    const auto bytes = [](std::uint16_t port) {
        return Bytes{static_cast<std::uint8_t>(port >> 8U), static_cast<std::uint8_t>(port)};
    };
    return packet.transport_header(static_cast<std::size_t>(side), 2).is_within(bytes(first), bytes(last));
}

// TCP and UDP have the same flags for the ports.
template <class Info>
Match match_ports(const Packet& packet, const Info& info) {
    return both(
        inverted(has_port(packet, Side::source, info.spts[0], info.spts[1]), (info.invflags & XT_TCP_INV_SRCPT) != 0),
        inverted(has_port(packet, Side::destination, info.dpts[0], info.dpts[1]),
                 (info.invflags & XT_TCP_INV_DSTPT) != 0));
}

Match match_tcp(const Packet& packet, const xt_tcp& info) {
    auto flags = packet.transport_header(13, 1);
    flags.octets[0].bits &= info.flg_mask;
    flags.octets[0].unknown &= info.flg_mask;
    const auto has_flags =
        inverted(flags.is_within({info.flg_cmp}, {info.flg_cmp}), (info.invflags & XT_TCP_INV_FLAGS) != 0);
    return both(both(match_ports(packet, info), has_flags), info.option == 0 ? Match::yes : Match::by_packet);
}

Match match_multiport(const Packet& packet, const xt_multiport_v1& info) {
    auto out = Match::no;
    const auto count = std::min<std::size_t>(info.count, XT_MULTI_PORTS);
    for (std::size_t at = 0; at < count; ++at) {
        const auto first = info.ports[at];
        if (info.pflags[at] != 0 && at + 1 < count) ++at;  // a range
        if (info.flags != XT_MULTIPORT_DESTINATION)
            out = either(out, has_port(packet, Side::source, first, info.ports[at]));
        if (info.flags != XT_MULTIPORT_SOURCE)
            out = either(out, has_port(packet, Side::destination, first, info.ports[at]));
    }
    return inverted(out, info.invert != 0);
}

// Later revisions begin with the same members. The bit of `ct state untracked` means SNAT here.
Match match_conntrack(const Packet& packet, const xt_conntrack_mtinfo2& info) {
    const std::uint32_t states = (info.state_mask & ~kUntracked & 0xffU) |
                                 ((info.state_mask & XT_CONNTRACK_STATE_UNTRACKED) != 0 ? kUntracked : 0);
    if (packet.may_be_translated && (info.state_mask & (XT_CONNTRACK_STATE_SNAT | XT_CONNTRACK_STATE_DNAT)) != 0)
        return Match::by_flow;

    auto match = Match::yes;
    if ((info.match_flags & XT_CONNTRACK_STATE) != 0)
        match = inverted(packet.has_state(states), (info.invert_flags & XT_CONNTRACK_STATE) != 0);
    if ((info.match_flags & ~(XT_CONNTRACK_STATE | XT_CONNTRACK_STATE_ALIAS)) == 0) return match;
    return both(match, (info.match_flags & XT_CONNTRACK_EXPIRES) != 0 ? Match::by_packet : Match::by_flow);
}

Match match_addrtype(const Packet& packet, const xt_addrtype_info_v1& info) {
    const bool asks_for_local = info.source == 0 && info.dest == XT_ADDRTYPE_LOCAL && info.flags == 0;
    return packet.is_for_this_host && asks_for_local ? Match::yes : Match::by_flow;
}

// Nothing: the match is not a plain test.
std::optional<Match> test_of(std::string_view name, const Attributes& data, const Packet& packet) {
    const auto revision = data.number(NFTA_MATCH_REV);
    if (name == "comment") return Match::yes;
    if (name == "tcp" && revision == 0) return match_tcp(packet, info_of<xt_tcp>(data));
    if (name == "udp" && revision == 0) return match_ports(packet, info_of<xt_udp>(data));
    if (name == "multiport" && revision == 1) return match_multiport(packet, info_of<xt_multiport_v1>(data));
    if (name == "state" && revision == 0) return packet.has_state(info_of<xt_state_info>(data).statemask);
    if (name == "conntrack" && (revision == 2 || revision == 3))
        return match_conntrack(packet, info_of<xt_conntrack_mtinfo2>(data));
    if (name == "addrtype" && revision == 1) return match_addrtype(packet, info_of<xt_addrtype_info_v1>(data));

    if (is_among(name, "rt frag hbh dst")) return Match::no;  // extension headers
    if (is_among(name, "addrtype connmark devgroup iprange mark owner physdev pkttype policy rpfilter"))
        return Match::by_flow;
    if (is_among(name, "bpf connbytes cpu dscp ecn hl icmp icmp6 length mac sctp string tcpmss time tos ttl u32"))
        return Match::by_packet;
    return std::nullopt;
}

}  // namespace

void read_match(const Attributes& data, const Packet& packet, Reading& out) {
    const auto name = data.text(NFTA_MATCH_NAME);
    if (const auto match = test_of(name, data, packet)) {
        out.add_test(*match);
    } else if (is_among(name, "connlimit hashlimit limit quota recent statistic")) {
        out.add_limit();
    } else if (name == "nfacct") {
        out.add_effect(kCounts);
    } else if (name == "set" && data.number(NFTA_MATCH_REV) != 0) {
        // lvsd does not read ipset, whose members can have counters.
        out.add_lookup(Match::by_flow, (info_of<xt_set_info>(data).flags & IPSET_INV_MATCH) != 0, kCounts);
    } else {
        out.unknown = name.empty() ? "match" : name;
    }
}

void read_target(const Attributes& data, Reading& out) {
    const auto name = data.text(NFTA_TARGET_NAME);
    if (is_among(name, "LOG NFLOG"))
        out.add_effect(kLogs);
    else if (is_among(name, "CHECKSUM CLASSIFY CONNMARK CT DSCP HL MARK TCPMSS TOS TTL"))
        out.add_effect(kChanges);
    else if (name == "REJECT")
        out.verdicts.push_back({Match::yes, {NF_DROP}});
    else if (is_among(name, "DNAT MASQUERADE NETMAP REDIRECT SNAT"))
        out.translates = true;
    else
        out.unknown = name.empty() ? "target" : name;
}

}  // namespace lvs::firewall
