// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/resets.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "ipvs/proc.hpp"
#include "lvsd/base/checksum.hpp"

namespace lvs::ipvs {
namespace {

using namespace std::chrono_literals;

// The first round waits until the kernel has dropped the connections. The last entry only ends the list.
constexpr std::array<Duration, 6> kRounds{20ms, 600ms, 1500ms, 3500ms, 7s, 8s};
constexpr std::size_t kMaxLists = 16, kTcpHeader = 20;
constexpr std::uint8_t kMaxResets = 8;  // for one session, whatever anybody sends
constexpr std::uint8_t kSyn = 0x02, kRst = 0x04, kAck = 0x10;

void append_number(std::vector<std::uint8_t>& out, std::uint32_t value, unsigned bytes) {
    while (bytes-- > 0)
        out.push_back(static_cast<std::uint8_t>(value >> (8 * bytes)));
}

std::uint32_t number_in(std::span<const std::uint8_t> bytes) {
    std::uint32_t out = 0;
    for (const auto byte : bytes)
        out = out << 8U | byte;
    return out;
}

// The kernel fills in the checksum of an IPv4 header.
std::vector<std::uint8_t> tcp_packet(const Endpoint& from, const Endpoint& to, std::uint32_t sequence,
                                     std::uint8_t flags) {
    constexpr std::uint8_t kTcp = 6, kHops = 64;
    auto packet = from.address.is_v4()
                      ? std::vector<std::uint8_t>{0x45, 0, 0, 20 + kTcpHeader, 0, 0, 0x40, 0, kHops, kTcp, 0, 0}
                      : std::vector<std::uint8_t>{0x60, 0, 0, 0, 0, kTcpHeader, kTcp, kHops};
    const auto addresses = packet.size();
    for (const auto* address : {&from.address, &to.address})
        std::ranges::copy(address->bytes(), std::back_inserter(packet));

    append_number(packet, from.port, 2);
    append_number(packet, to.port, 2);
    append_number(packet, sequence, 4);
    append_number(packet, 0, 4);
    append_number(packet, 0x5000U | flags, 2);
    append_number(packet, flags == kAck ? 1024 : 0, 2);  // the window
    append_number(packet, internet_checksum(std::span(packet).subspan(addresses), kTcp + kTcpHeader), 2);
    append_number(packet, 0, 2);
    return packet;
}

void tickle(const Endpoint& from, const Endpoint& to, std::vector<Segment>& out) {
    if (from.address.family() == to.address.family())
        out.push_back({.own = from.address,
                       .next_hop = to.address,
                       .packet = tcp_packet(from, to, 0, kAck),
                       .is_from_own = true});
}

}  // namespace

SessionList::SessionList(Departures departures) : departures_(std::move(departures)) {
    for (const auto& [key, departure] : departures_) {
        const auto& [service, server] = key;
        if (std::holds_alternative<FwmarkKey>(service)) on_any_port_.emplace(server, departure.forward);
        if (departure.has_range) on_any_port_.emplace(Endpoint{server.address, 0}, departure.forward);
    }
}

// A client in its handshake sends again by itself. Port 0 in the table stands for every port.
bool SessionList::add(std::string_view line) {
    const auto row =
        line.contains(" ESTABLISHED ") || line.contains(" CLOSE_WAIT ") ? proc::parse_connection(line) : std::nullopt;
    if (!row || row->protocol != "TCP" || row->client.port == 0) return true;

    std::optional<Forward> forward;
    for (const auto& server : {row->server, Endpoint{row->server.address, 0}}) {
        if (const auto found = on_any_port_.find(server); found != on_any_port_.end()) forward = found->second;
        for (const auto& service : {row->service, Endpoint{row->service.address, 0}})
            if (const auto found = departures_.find({AddressKey{Protocol::tcp, service}, server});
                found != departures_.end())
                forward = found->second.forward;
    }

    if (forward)
        sessions_.try_emplace({row->client, row->service},
                              TcpSession{row->client, row->service, row->server, *forward});
    return sessions_.size() < kMax;
}

// The columns are those of ip_vs_conn, with the address and the port of the source before the state.
void SessionList::add_source(std::string_view line) {
    const auto fields = proc::fields_of(line);
    if (fields.size() < 10 || fields[0] != "TCP") return;
    const auto end_at = [&fields](std::size_t at) {
        return proc::endpoint_of(std::string(fields[at]).append(":").append(fields[at + 1])).value_or(Endpoint{});
    };
    set_source(end_at(1), end_at(3), end_at(5), end_at(7));
}

// A line has "src=A dst=B sport=C dport=D" twice: for the client's packets, and for the server's.
void SessionList::add_tracked_source(std::string_view line) {
    const auto fields = proc::fields_of(line);
    if (fields.size() < 3 || fields[2] != "tcp") return;

    const auto value_at = [&fields](std::size_t at) { return fields[at].substr(fields[at].find('=') + 1); };
    std::vector<Endpoint> ends;
    for (std::size_t at = 0; at + 3 < fields.size(); ++at) {
        if (!fields[at].starts_with("src=")) continue;
        for (const auto field : {at, at + 1}) {
            const auto address = value_at(field);
            const auto host = address.contains(':') ? fmt::format("[{}]", address) : std::string(address);
            if (const auto end = parse_endpoint(fmt::format("{}:{}", host, value_at(field + 2)))) ends.push_back(*end);
        }
    }

    if (ends.size() == 4 && ends[3] != ends[0]) set_source(ends[0], ends[1], ends[2], ends[3]);
}

void SessionList::set_source(const Endpoint& client, const Endpoint& service, const Endpoint& server,
                             const Endpoint& source) {
    const auto found = sessions_.find({client, service});
    if (found != sessions_.end() && found->second.server == server) found->second.source = source;
}

std::vector<TcpSession> SessionList::take() {
    std::vector<TcpSession> out;
    for (const auto& [ends, session] : std::exchange(sessions_, {}))
        out.push_back(session);
    return out;
}

std::span<const std::uint8_t> Segment::tcp() const {
    return std::span(packet).last(kTcpHeader);
}

void Resets::add(std::vector<TcpSession> sessions) {
    if (sessions.empty()) return;
    if (lists_.size() == kMaxLists) lists_.pop_front();
    lists_.push_back({std::move(sessions)});
}

void Resets::start(Time now) {
    for (auto& list : lists_)
        list.started = list.started.value_or(now);
}

void Resets::advance(Time now, std::vector<Segment>& out) {
    const auto list = std::ranges::find_if(
        lists_, [now](const List& each) { return each.started && *each.started + kRounds.at(each.round) <= now; });
    if (list == lists_.end()) return;
    if (list->round + 1 == kRounds.size()) {
        lists_.erase(list);
        return;
    }

    for (const auto end = std::min(list->next + kAtOnce, list->sessions.size()); list->next < end; ++list->next) {
        const auto& session = list->sessions[list->next];
        if (!session.is_closed) tickle(session.service, session.client, out);
        if (session.source) tickle(*session.source, session.server, out);
    }

    if (list->next < list->sessions.size()) return;
    list->next = 0;
    ++list->round;
}

// If the client has sent data that the server lacks, the number is too high. The server then sends the client an ACK.
// With direct routing that arrives, and the client's reset has the right number.
void Resets::on_segment(const IpAddress& sender, std::span<const std::uint8_t> tcp, std::vector<Segment>& out) {
    if (tcp.size() < kTcpHeader || (tcp[13] & kSyn) != 0) return;
    const Endpoint client{sender, static_cast<std::uint16_t>(number_in(tcp.first(2)))};
    const auto sequence = number_in(tcp.subspan(4, 4));

    for (auto& list : lists_)
        for (auto& session : std::ranges::equal_range(list.sessions, client, {}, &TcpSession::client)) {
            if (session.service.port != number_in(tcp.subspan(2, 2))) continue;
            session.is_closed |= (tcp[13] & kRst) != 0;

            const bool is_direct = session.forward == Forward::dr;
            if ((!is_direct && !is_nat(session.forward)) || session.source || session.resets == kMaxResets ||
                session.server.address.family() != sender.family())
                continue;

            ++session.resets;
            out.push_back({session.service.address, session.server.address,
                           tcp_packet(client, is_direct ? session.service : session.server, sequence, kRst)});
        }
}

std::optional<Time> Resets::deadline() const {
    std::optional<Time> out;
    for (const auto& list : lists_)
        if (list.started) out = std::min(*list.started + kRounds.at(list.round), out.value_or(Time::max()));
    return out;
}

}  // namespace lvs::ipvs
