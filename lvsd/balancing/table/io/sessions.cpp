// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/io/sessions.hpp"

#include <linux/filter.h>
#include <netinet/in.h>

#include <cstring>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/lines.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

constexpr Duration kLongestListing = std::chrono::milliseconds(500);
constexpr std::uint32_t kHeaders = 80;  // bytes: the longest IPv4 header, and TCP's without options

struct FoundSessions {
    std::vector<ipvs::TcpSession> sessions{};
    std::map<Family, std::set<std::uint16_t>> ports{};  // the ports of their services
    bool is_complete = true;
};

FoundSessions find_sessions(ipvs::Departures departures, bool has_source_nat) {
    const auto end = monotonic_now() + kLongestListing;
    ipvs::SessionList list(std::move(departures));
    FoundSessions found;
    found.is_complete = each_line_until(end, "/proc/net/ip_vs_conn", [&](const auto& line) { return list.add(line); });

    const auto* sources = has_source_nat ? "/proc/net/nf_conntrack" : "/proc/net/ip_vs_conn_fullnat";
    if (!list.empty())
        found.is_complete &= each_line_until(end, sources, [&](const auto& line) {
            if (has_source_nat)
                list.add_tracked_source(line);
            else
                list.add_source(line);
            return true;
        });

    found.sessions = list.take();
    for (const auto& session : found.sessions) {
        found.ports[session.service.address.family()].insert(session.service.port);
        if (session.source) found.ports.try_emplace(session.source->address.family());
    }
    return found;
}

// Passes the headers of segments to these ports. An IPv6 socket gets no IP header.
std::vector<sock_filter> filter_for(Family family, const std::set<std::uint16_t>& ports) {
    constexpr std::size_t kMaxPorts = 200;
    const sock_filter pass = BPF_STMT(BPF_RET | BPF_K, kHeaders);
    if (ports.size() > kMaxPorts) return {pass};

    std::vector<sock_filter> filter;
    filter.push_back(family == Family::ipv4 ? sock_filter BPF_STMT(BPF_LDX | BPF_B | BPF_MSH, 0)
                                            : sock_filter BPF_STMT(BPF_LDX | BPF_IMM, 0));
    filter.push_back(BPF_STMT(BPF_LD | BPF_H | BPF_IND, 2));
    for (const auto port : ports) {
        filter.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port, 0, 1));
        filter.push_back(pass);
    }
    filter.push_back(BPF_STMT(BPF_RET | BPF_K, 0));
    return filter;
}

// `socket` is a raw socket for TCP. The kernel writes the IP header, so IPsec policies see the source and the protocol.
void send_from_own_address(int socket, const ipvs::Segment& segment) {
    auto to = socket_address({segment.next_hop, 0});
    iovec data{const_cast<std::uint8_t*>(segment.tcp().data()), segment.tcp().size()};
    msghdr message{};
    message.msg_name = &to.storage;
    message.msg_namelen = to.size;
    message.msg_iov = &data;
    message.msg_iovlen = 1;

    ControlBuffer control{};
    if (segment.own.is_v4()) {
        in_pktinfo source{};
        std::memcpy(&source.ipi_spec_dst, segment.own.bytes().data(), sizeof source.ipi_spec_dst);
        put_control(message, control, IPPROTO_IP, IP_PKTINFO, source);
    } else {
        in6_pktinfo source{};
        std::memcpy(&source.ipi6_addr, segment.own.bytes().data(), sizeof source.ipi6_addr);
        put_control(message, control, IPPROTO_IPV6, IPV6_PKTINFO, source);
    }

    (void)::sendmsg(socket, &message, 0);
}

}  // namespace

SessionResetter::SessionResetter(asio::io_context& loop, std::function<void(events::Event)> emit,
                                 std::function<void(Input)> handle)
    : loop_(loop), emit_(std::move(emit)), handle_(std::move(handle)), reader_(loop), timer_(loop) {}

void SessionResetter::list(ipvs::Departures departures, bool has_source_nat) {
    reader_.run(
        [departures = std::move(departures), has_source_nat] { return find_sessions(departures, has_source_nat); },
        [this](FoundSessions found) {
            forget_failure();
            if (!found.is_complete) warn("the kernel has too many connections to list them in time");
            for (const auto& [family, ports] : found.ports)
                open(family, ports);
            resets_.add(std::move(found.sessions));
            handle_(SessionsListed{});
        });
}

void SessionResetter::reset() {
    resets_.start(monotonic_now());
    arm();
}

void SessionResetter::warn(const std::string& why) {
    failure_ = why;
    emit_(events::daemon_event(ev::ipvs_failed, Level::warning,
                               "some idle clients of a removed server get no reset: " + why));
}

void SessionResetter::open(Family family, const std::set<std::uint16_t>& ports) {
    if (!sockets_.contains(family)) {
        const int domain = family == Family::ipv4 ? AF_INET : AF_INET6, type = SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC;
        Fd sender(::socket(domain, type, IPPROTO_RAW));
        const int receiver = sender ? ::socket(domain, type, IPPROTO_TCP) : -1;
        if (receiver < 0) {
            warn(to_string(fail_errno(errno, "open a raw socket").error()));
            return;
        }

        constexpr int kBuffer = 4 << 20;  // bytes; it only matters if thousands of clients answer at once
        set_option(receiver, SOL_SOCKET, SO_RCVBUFFORCE, kBuffer);
        set_option(receiver, SOL_SOCKET, SO_SNDBUFFORCE, kBuffer);
        if (family == Family::ipv6) set_option(receiver, IPPROTO_IPV6, IPV6_FREEBIND, 1);  // for a local route
        set_option(sender.get(), SOL_SOCKET, SO_SNDBUFFORCE, kBuffer);

        auto& opened = sockets_.try_emplace(family, loop_, family).first->second;
        opened.sender = std::move(sender);
        LVS_ASSERT(opened.receiver.open(Fd(receiver)));
        watch(opened);
    }

    auto& sockets = sockets_.at(family);
    sockets.ports.insert(ports.begin(), ports.end());
    auto filter = filter_for(family, sockets.ports);
    set_option(sockets.receiver.fd(), SOL_SOCKET, SO_ATTACH_FILTER,
               sock_fprog{static_cast<unsigned short>(filter.size()), filter.data()});
}

void SessionResetter::watch(Sockets& sockets) {
    sockets.receiver.await_readable([this, &sockets] {
        receive(sockets);
        watch(sockets);
    });
}

void SessionResetter::receive(Sockets& sockets) {
    std::vector<ipvs::Segment> segments;
    for (std::size_t count = 0; count < 2 * ipvs::Resets::kAtOnce; ++count) {
        std::array<std::uint8_t, kHeaders> buffer{};
        sockaddr_storage sender{};
        socklen_t length = sizeof sender;
        const auto size = ::recvfrom(sockets.receiver.fd(), buffer.data(), buffer.size(), 0,
                                     reinterpret_cast<sockaddr*>(&sender), &length);
        if (size <= 0) break;

        const auto packet = std::span(buffer).first(static_cast<std::size_t>(size));
        const std::size_t header = sockets.family == Family::ipv4 ? (buffer[0] & 0xfU) * 4U : 0U;
        resets_.on_segment(endpoint_of(sender).address, packet.subspan(std::min(header, packet.size())), segments);
    }
    send(segments);
}

// A backup sends nothing. An error counts as a loss.
void SessionResetter::send(const std::vector<ipvs::Segment>& segments) {
    LocalAddresses local;
    for (const auto& segment : segments) {
        const auto& own = segment.own;
        if (!local.contains(own) || !sockets_.contains(own.family())) continue;

        auto& sockets = sockets_.at(own.family());
        if (segment.is_from_own) {
            send_from_own_address(sockets.receiver.fd(), segment);
        } else {
            const auto to = socket_address({segment.next_hop, 0});
            (void)::sendto(sockets.sender.get(), segment.packet.data(), segment.packet.size(), 0, to.get(), to.size);
        }
    }
}

void SessionResetter::arm() {
    if (resets_.empty()) sockets_.clear();
    const auto due = resets_.deadline();
    if (!due) return;

    timer_.start(std::max(*due - monotonic_now(), Duration(std::chrono::milliseconds(1))), [this] {
        std::vector<ipvs::Segment> segments;
        resets_.advance(monotonic_now(), segments);
        send(segments);
        arm();
    });
}

}  // namespace lvs::director
