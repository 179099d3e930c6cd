// SPDX-License-Identifier: GPL-2.0-or-later
//
// A packet socket on all interfaces. The kernel filters, so the traffic of other clients is not copied.
#include <arpa/inet.h>
#include <grp.h>
#include <linux/filter.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "lvsd/base/io/fd.hpp"
#include "lvsd/tools/ctl/trace/packets.hpp"

namespace lvs::ctl {
namespace {

constexpr std::uint32_t kHeaderBytes = 128;  // two IPv6 headers with GUE between them, and the TCP header

// Accepts a packet that has the last four bytes of the address anywhere in its headers: also inside a tunnel.
std::vector<sock_filter> filter_for(const IpAddress& address) {
    const auto word = IpAddress::from_bytes(address.bytes().last(4)).v4();
    std::vector<sock_filter> out;
    for (std::uint32_t at = 12; at < kHeaderBytes; at += 4) {
        out.push_back({BPF_LD | BPF_W | BPF_ABS, 0, 0, at});
        out.push_back({BPF_JMP | BPF_JEQ | BPF_K, 0, 1, word});
        out.push_back({BPF_RET | BPF_K, 0, 0, kHeaderBytes});
    }
    out.push_back({BPF_RET | BPF_K, 0, 0, 0});
    return out;
}

bool give_up_root() {
    constexpr uid_t kNobody = 65534;
    return ::geteuid() != 0 || (::setgroups(0, nullptr) == 0 && ::setgid(kNobody) == 0 && ::setuid(kNobody) == 0);
}

}  // namespace

Result<void> capture(const IpAddress& address, Duration time, const std::function<void(const CapturedPacket&)>& each) {
    using std::chrono::steady_clock;
    const Fd socket(::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, htons(ETH_P_ALL)));
    auto filter = filter_for(address);
    const sock_fprog program{static_cast<unsigned short>(filter.size()), filter.data()};
    if (!socket || ::setsockopt(socket.get(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0 ||
        !give_up_root())
        return fail_errno(errno, "watch packets");

    std::map<int, std::array<char, IF_NAMESIZE>> names;
    for (const auto end = steady_clock::now() + time; steady_clock::now() < end;) {
        pollfd readable{.fd = socket.get(), .events = POLLIN, .revents = 0};
        if (::poll(&readable, 1, 100) <= 0) continue;

        std::array<std::uint8_t, kHeaderBytes> bytes{};
        sockaddr_ll from{};
        socklen_t size = sizeof from;
        const auto got = ::recvfrom(socket.get(), bytes.data(), bytes.size(), MSG_DONTWAIT,
                                    reinterpret_cast<sockaddr*>(&from), &size);
        if (got <= 0 || from.sll_pkttype == PACKET_OTHERHOST) continue;

        auto& name = names[from.sll_ifindex];
        if (name[0] == '\0') ::if_indextoname(static_cast<unsigned>(from.sll_ifindex), name.data());
        each({from.sll_pkttype == PACKET_OUTGOING, name.data(), {bytes.data(), static_cast<std::size_t>(got)}});
    }
    return {};
}

}  // namespace lvs::ctl
