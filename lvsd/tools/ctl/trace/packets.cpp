// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/trace/packets.hpp"

#include <fmt/core.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <boost/json/serialize.hpp>

namespace lvs::ctl {
namespace {

using Bytes = std::span<const std::uint8_t>;

struct Headers {
    Endpoint from, to;
    std::uint8_t protocol = 0;
    Bytes payload;  // behind the IP header, at least four bytes
};

Bytes skip(Bytes bytes, std::size_t count) {
    return bytes.subspan(std::min(count, bytes.size()));
}

// Returns nothing if the packet is not IP, is too short, or is a non-first IPv4 fragment.
std::optional<Headers> read_headers(Bytes bytes) {
    if (bytes.empty()) return std::nullopt;
    const bool is_v4 = bytes[0] >> 4U == 4;
    const std::size_t length = is_v4 ? (bytes[0] & 15U) * 4 : 40, size = is_v4 ? 4 : 16, source = is_v4 ? 12 : 8;
    if ((!is_v4 && bytes[0] >> 4U != 6) || length < 20 || bytes.size() < length + 4) return std::nullopt;

    const auto number = [bytes](std::size_t at) { return static_cast<std::uint16_t>(bytes[at] << 8U | bytes[at + 1]); };
    if (is_v4 && (number(6) & 0x1fffU) != 0) return std::nullopt;
    return Headers{{IpAddress::from_bytes(bytes.subspan(source, size)), number(length)},
                   {IpAddress::from_bytes(bytes.subspan(source + size, size)), number(length + 2)},
                   bytes[is_v4 ? 9 : 6],
                   bytes.subspan(length)};
}

// The packet in a tunnel of IPVS: IP in IP, GRE, or GUE.
std::optional<Headers> read_inner(const Headers& outer) {
    const auto bytes = outer.payload;
    if (outer.protocol == IPPROTO_IPIP || outer.protocol == IPPROTO_IPV6) return read_headers(bytes);
    if (outer.protocol == IPPROTO_GRE) return read_headers(skip(bytes, (bytes[0] & 0x80U) != 0 ? 8 : 4));
    if (outer.protocol == IPPROTO_UDP && bytes.size() > 8) return read_headers(skip(bytes, 12 + (bytes[8] & 31U) * 4));
    return std::nullopt;
}

bool is_at(const Endpoint& end, const Endpoint& wanted) {
    return end.address == wanted.address && (wanted.port == 0 || end.port == wanted.port);
}

}  // namespace

bool PacketTrace::is_client(const Endpoint& end) const {
    return is_at(end, {client_.address, client_.port.value_or(0)});
}

// A firewall mark is not in the packet.
bool PacketTrace::is_service(const Endpoint& end) const {
    if (service_.first_address() && service_.first_address()->address.is_unspecified())
        return end.port == service_.first_address()->port;
    return !service_.first_address() || is_at(end, *service_.first_address());
}

bool PacketTrace::is_server(const Endpoint& end) const {
    return std::ranges::any_of(service_.servers, [&end](const auto& server) { return is_at(end, server.address); });
}

void PacketTrace::add(const CapturedPacket& captured) {
    const auto outer = read_headers(captured.bytes);
    if (!outer) return;
    const bool is_tunnel = outer->from.address != client_.address && outer->to.address != client_.address;
    const auto packet = is_tunnel ? read_inner(*outer) : outer;
    if (!packet) return;

    const auto& [from, to, protocol, payload] = *packet;
    const auto word = model::to_string(model::Protocol{protocol});
    if (word == "?" || (service_.first_address() && word != service_.protocol)) return;

    const unsigned flags = protocol == IPPROTO_TCP && payload.size() > 13 ? payload[13] : 0;
    const auto count = [&](Leg leg, const std::string& words) {
        ++counts_[{leg, words + " on " + captured.interface}];
    };

    if (is_client(from) && captured.is_leaving) balanced_.insert(from.port);
    if (is_client(from) && !captured.is_leaving && is_service(to)) {
        count(Leg::from_client, "came from the client");
        has_opened_ |= (flags & TH_SYN) != 0;
        has_gone_on_ |= (flags & (TH_SYN | TH_RST | TH_ACK)) == TH_ACK;
    } else if (is_client(from) && captured.is_leaving && is_server(to)) {
        count(Leg::to_server, "went to server " + to_string(to));
        is_nat_ = true;
    } else if (is_client(from) && captured.is_leaving && is_service(to)) {
        count(Leg::to_server, is_tunnel ? "went into the tunnel to " + to_string(outer->to.address)
                                        : "went to a server by direct routing");
    } else if (is_client(to) && !captured.is_leaving && is_server(from)) {
        count(Leg::from_server, "came from server " + to_string(from));
    } else if (is_client(to) && captured.is_leaving &&
               (service_.first_address() ? is_service(from) : balanced_.contains(to.port))) {
        count(Leg::to_client, "went to the client");
        was_reset_ |= (flags & TH_RST) != 0;
    }
}

bool PacketTrace::has(Leg leg) const {
    return std::ranges::any_of(counts_, [leg](const auto& each) { return each.first.first == leg; });
}

std::string PacketTrace::verdict() const {
    if (!has(Leg::from_client))
        return "No packet of this client came here. It sent none, or they go to another host: see lvsctl status on "
               "both directors.";

    const bool is_refused = was_reset_ && !has_gone_on_;
    if ((service_.forward == "fullnat" || service_.forward == "proxy") && (is_refused || !has(Leg::to_client)))
        return fmt::format(
            "The client gets {}. The packets to the server have an address of the director, so this trace "
            "cannot follow them: see lvsctl doctor.",
            is_refused ? "a reset" : "no response");
    if (is_refused)
        return has(Leg::to_server) ? "The server refuses the connections: see lvsctl status SERVER."
                                   : "This director refuses the connections: see lvsctl doctor.";

    if (has(Leg::to_client)) return "The client gets responses.";
    if (!has(Leg::to_server))
        return "The packets end in this director. A firewall or rp_filter drops them, or no server is up: see lvsctl "
               "doctor.";
    if (has(Leg::from_server))
        return "The responses end in this director. A firewall drops them, or forwarding is off: see lvsctl doctor.";
    if (is_nat_)
        return "The packets go to the server, and no response comes back here. Its route to the client must lead "
               "through this director: see nat.md. Full NAT needs no such route.";
    if (has_opened_ && !has_gone_on_)
        return "The packets go to the server, and the client gets no connection. The server must have the virtual "
               "address: see dr.md and tun.md.";
    return "The packets go to the server, which answers the client directly.";
}

std::string PacketTrace::text(const View& view) const {
    Lines out;
    for (const auto& [leg, count] : counts_)
        wrap(out, {leg.second}, view.width, fmt::format("{:>7} ", count), 8);
    wrap(out, {verdict(), Style::bold}, view.width, "", 0);
    return to_text(out, view.color);
}

std::string PacketTrace::json() const {
    boost::json::array legs;
    for (const auto& [leg, count] : counts_)
        legs.push_back(boost::json::object{{"what", status::to_utf8(leg.second)}, {"packets", count}});
    return boost::json::serialize(boost::json::object{{"seen", legs}, {"verdict", status::to_utf8(verdict())}}) + '\n';
}

}  // namespace lvs::ctl
