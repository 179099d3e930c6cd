// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/move_sockets.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <linux/filter.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>

#include <cstring>
#include <utility>
#include <vector>

#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/socket_options.hpp"

namespace lvs::proxy {
namespace {

constexpr Duration kFirstCount = std::chrono::milliseconds(2);  // a SYN may just have passed the former filter
constexpr Duration kCountInterval = std::chrono::milliseconds(20);
constexpr std::size_t kMaxCompared = 32;  // addresses; net.core.optmem_max limits the size of a filter
constexpr sock_filter kPassSegment = BPF_STMT(BPF_RET | BPF_K, 0xffffffff);
constexpr sock_filter kDropSegment = BPF_STMT(BPF_RET | BPF_K, 0);

void drop_destination(const IpAddress& address, std::vector<sock_filter>& out) {
    const auto destination = static_cast<std::uint32_t>(SKF_NET_OFF + (address.is_v4() ? 16 : 24));
    const auto bytes = address.bytes();
    for (std::uint32_t at = 0; at < bytes.size(); at += 4) {
        std::uint32_t word = 0;
        std::memcpy(&word, &bytes[at], sizeof word);
        const auto to_next_address = static_cast<std::uint8_t>((bytes.size() - at) / 2 - 1);
        out.push_back(BPF_STMT(BPF_LD | BPF_W | BPF_ABS, destination + at));
        out.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ntohl(word), 0, to_next_address));
    }
    out.push_back(kDropSegment);
}

// The filter of a TCP socket sees a segment from its TCP header on.
std::vector<sock_filter> syn_filter(const std::vector<IpAddress>& addresses) {
    constexpr std::uint32_t kFlags = 13;
    std::vector<sock_filter> filter{BPF_STMT(BPF_LD | BPF_B | BPF_ABS, kFlags),
                                    BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, TH_SYN, 1, 0), kPassSegment};

    if (addresses.size() > kMaxCompared) {
        filter.push_back(kDropSegment);
        return filter;
    }

    for (const auto& address : addresses)
        drop_destination(address, filter);
    filter.push_back(kPassSegment);
    return filter;
}

// Empty after an error.
OpenConnections read_open_connections(const Moves& moves) {
    netlink::Socket diag;
    if (!diag.open({.protocol = NETLINK_SOCK_DIAG, .timeout = std::chrono::milliseconds(500)})) return {};

    OpenConnections counts;
    std::set<Family> families;
    for (const auto& [address, move] : moves) {
        for (const auto port : move.ports)
            counts[address][port] = 0;
        families.insert(address.family());
    }

    const auto add = [&moves, &counts](nlmsghdr& message) {
        if (message.nlmsg_len < NLMSG_LENGTH(sizeof(inet_diag_msg))) return;
        const auto& found = *static_cast<const inet_diag_msg*>(NLMSG_DATA(&message));
        const auto* bytes = reinterpret_cast<const std::uint8_t*>(found.id.idiag_src);
        const auto move = moves.find(IpAddress::from_bytes({bytes, found.idiag_family == AF_INET ? 4U : 16U}));
        const std::uint16_t port = ntohs(found.id.idiag_sport);
        if (move != moves.end() && move->second.ports.contains(port)) ++counts[move->first][port];
    };

    inet_diag_req_v2 request{};
    request.sdiag_protocol = IPPROTO_TCP;
    // In the other states the client has acknowledged all bytes, and their end.
    for (const auto state : {TCP_SYN_RECV, TCP_ESTABLISHED, TCP_CLOSE_WAIT, TCP_FIN_WAIT1, TCP_CLOSING, TCP_LAST_ACK})
        request.idiag_states |= 1U << state;

    for (const auto family : families) {
        request.sdiag_family = family == Family::ipv4 ? AF_INET : AF_INET6;
        const auto message = netlink::bytes_of(netlink::make_message(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, request));
        if (diag.request(message, add).error != 0) return {};
    }
    return counts;
}

bool has_any(const OpenConnections& open) {
    for (const auto& [address, by_port] : open)
        for (const auto& [port, count] : by_port)
            if (count != 0) return true;
    return false;
}

}  // namespace

void ignore_syns(int listener, const Endpoint& at, const Moves& moves) {
    std::vector<IpAddress> moving;
    if (const auto own = moves.find(at.address); own != moves.end() && own->second.ignores_syns_for(at.port))
        moving.push_back(at.address);
    if (at.address.is_unspecified())
        for (const auto& [each, move] : moves)
            if (each.family() == at.address.family() && move.ignores_syns_for(at.port)) moving.push_back(each);

    auto filter = syn_filter(moving);
    const sock_fprog program{static_cast<unsigned short>(filter.size()), filter.data()};
    const bool is_attached = !moving.empty() && set_option(listener, SOL_SOCKET, SO_ATTACH_FILTER, program);
    if (!is_attached) set_option(listener, SOL_SOCKET, SO_DETACH_FILTER, 0);
}

ConnectionCounter::ConnectionCounter(asio::io_context& loop, std::function<void()> on_change)
    : on_change_(std::move(on_change)), timer_(loop), reader_(loop) {}

void ConnectionCounter::set_moves(const Moves& moves) {
    moves_ = moves;
    ++generation_;
    open_.clear();
    timer_.cancel();
    if (!moves_.empty()) count_after(kFirstCount);
}

void ConnectionCounter::count_after(Duration delay) {
    timer_.start(delay, [this] { count(); });
}

void ConnectionCounter::count() {
    reader_.run([moves = moves_] { return read_open_connections(moves); },
                [this, generation = generation_](OpenConnections found) {
                    if (generation != generation_) return;
                    open_ = std::move(found);
                    if (has_any(open_)) count_after(kCountInterval);
                    if (on_change_) on_change_();
                });
}

}  // namespace lvs::proxy
