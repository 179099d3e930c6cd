// SPDX-License-Identifier: GPL-2.0-or-later
//
// Resets both ends of TCP sessions that IPVS has forgotten, with either module. Pure.
//
// A reset needs the exact sequence number, which only the two ends know. So lvsd sends the client a "tickle": an ACK
// from the virtual address with wrong numbers. The client answers with an ACK that has the right ones (RFC 9293,
// 3.10.7.4). IPVS has no connection for it, so the director's own TCP answers with a reset.
// A tickle does no harm to a live session.
//
//   the server's end
//   NAT, direct routing   lvsd sees the client's segment, and sends the server a reset with its sequence number
//   full NAT              lvsd tickles the server from the source address
//   tunnel                stays open
//
// The tickles are repeated for 7 seconds, because of loss, and because Linux answers only one in half a second.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "ipvs/ipvs.hpp"

namespace lvs::ipvs {

struct Departure {
    Forward forward = Forward::nat;
    bool has_range = false;  // the service has further ports
};
using Departures = std::map<std::pair<ServiceKey, Endpoint>, Departure>;  // servers that leave their services

struct TcpSession {
    Endpoint client, service, server;
    Forward forward = Forward::nat;
    std::optional<Endpoint> source{};  // with full NAT: the client, as the server knows it
    std::uint8_t resets = 0;           // sent to the server
    bool is_closed = false;            // the client has sent a reset
};

// Collects the sessions of departing servers from the lines of /proc/net/ip_vs_conn, and then their sources. For a
// firewall mark or a range it takes all sessions of the server.
class SessionList {
public:
    static constexpr std::size_t kMax = 100'000;

    explicit SessionList(Departures departures);

    // Takes a line of /proc/net/ip_vs_conn. It keeps an established or half-closed TCP session of a departing server,
    // and ignores any other line. Returns false if the list has reached kMax.
    [[nodiscard]] bool add(std::string_view line);

    // Takes a line of /proc/net/ip_vs_conn_fullnat, which our module writes. It sets the source of a session in the
    // list, and ignores any other line.
    void add_source(std::string_view line);

    // Takes a line of /proc/net/nf_conntrack, which has the sources with the kernel's module. It sets the source of a
    // session in the list, and ignores any other line.
    void add_tracked_source(std::string_view line);

    [[nodiscard]] bool empty() const { return sessions_.empty(); }

    // Returns the sessions, sorted by client, and empties the list.
    [[nodiscard]] std::vector<TcpSession> take();

private:
    void set_source(const Endpoint& client, const Endpoint& service, const Endpoint& server, const Endpoint& source);

    Departures departures_;
    std::map<Endpoint, Forward> on_any_port_;  // the servers of services with a firewall mark or a range
    std::map<std::pair<Endpoint, Endpoint>, TcpSession> sessions_;
};

struct Segment {
    IpAddress own;       // send it only if this host has this address
    IpAddress next_hop;  // route it to this address; with direct routing it is not the packet's destination
    std::vector<std::uint8_t> packet;  // with its IP header
    bool is_from_own = false;          // `own` is its source, and `next_hop` its destination

    [[nodiscard]] std::span<const std::uint8_t> tcp() const;  // the packet without its IP header
};

class Resets {
public:
    static constexpr std::size_t kAtOnce = 128;  // sessions in one call of advance()

    // Adds the result of SessionList::take(). With more than 16 lists, the oldest is dropped. It ignores an empty list.
    void add(std::vector<TcpSession> sessions);

    // Begins the tickles. Call it when the servers of all lists have left the table.
    void start(Time now);

    // Appends the tickles that are due. One call handles at most kAtOnce sessions of one list, and a list is removed 8
    // seconds after its start.
    void advance(Time now, std::vector<Segment>& out);

    // Appends the resets for the servers that a client's segment allows. `tcp` is a segment that this host has received
    // from `sender`, from its TCP header on. It may be cut.
    void on_segment(const IpAddress& sender, std::span<const std::uint8_t> tcp, std::vector<Segment>& out);

    // Returns when to call advance(), or nothing if no list has started.
    [[nodiscard]] std::optional<Time> deadline() const;

    [[nodiscard]] bool empty() const { return lists_.empty(); }

private:
    struct List {
        std::vector<TcpSession> sessions;
        std::optional<Time> started{};
        std::size_t round = 0, next = 0;
    };
    std::deque<List> lists_;
};

}  // namespace lvs::ipvs
