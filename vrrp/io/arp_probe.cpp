// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/arp_probe.hpp"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "lvsd/base/io/interface.hpp"

namespace lvs::vrrp {

namespace {

constexpr int kMaxStrangeFrames = 256;  // frames without a sender address that one call of next() skips

// Lets only ARP requests and replies for Ethernet and IPv4 pass.
bool filter(int fd) {
    std::array<sock_filter, 8> code{{{BPF_LD | BPF_W | BPF_ABS, 0, 0, 14},
                                     {BPF_JMP | BPF_JEQ | BPF_K, 0, 5, 0x00010800},
                                     {BPF_LD | BPF_W | BPF_ABS, 0, 0, 18},
                                     {BPF_JMP | BPF_JEQ | BPF_K, 1, 0, 0x06040001},
                                     {BPF_JMP | BPF_JEQ | BPF_K, 0, 2, 0x06040002},
                                     {BPF_RET | BPF_K, 0, 0, kGarpSize},
                                     {BPF_RET | BPF_K, 0, 0, 0},
                                     {BPF_RET | BPF_K, 0, 0, 0}}};
    const sock_fprog program{.len = static_cast<unsigned short>(code.size()), .filter = code.data()};
    return ::setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

}  // namespace

// The socket gets no packets before it is bound, so every packet goes through the filter.
Result<void> ArpProbeSocket::open() {
    fd_ = Fd(::socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd_ || !filter(fd_.get())) return fail_errno(errno, "open a socket for ARP");
    sockaddr_ll all{};
    all.sll_family = AF_PACKET;
    all.sll_protocol = htons(ETH_P_ARP);
    if (::bind(fd_.get(), reinterpret_cast<sockaddr*>(&all), sizeof all) != 0)
        return fail_errno(errno, "bind a socket for ARP");
    return {};
}

void ArpProbeSocket::ask(const std::string& interface, const IpAddress& address, const IpAddress& sender) const {
    constexpr std::ptrdiff_t kSenderOffset = 28;
    const auto index = interface_index(interface);
    ifreq request{};
    interface.copy(request.ifr_name, IFNAMSIZ - 1);
    if (index == 0 || ::ioctl(fd_.get(), SIOCGIFHWADDR, &request) != 0) return;

    Mac mac{};
    std::memcpy(mac.data(), request.ifr_hwaddr.sa_data, mac.size());
    auto frame = encode_arp_probe(mac, address);
    std::ranges::copy(sender.bytes().first(4), frame.begin() + kSenderOffset);

    sockaddr_ll to{};
    to.sll_family = AF_PACKET;
    to.sll_ifindex = static_cast<int>(index);
    (void)::sendto(fd_.get(), frame.data(), frame.size(), MSG_DONTWAIT, reinterpret_cast<sockaddr*>(&to), sizeof to);
}

std::optional<ArpProbeSocket::Received> ArpProbeSocket::next() const {
    for (int i = 0; i < kMaxStrangeFrames; ++i) {
        std::array<std::uint8_t, kGarpSize> frame{};
        sockaddr_ll from{};
        socklen_t size = sizeof from;
        const auto got =
            ::recvfrom(fd_.get(), frame.data(), frame.size(), MSG_DONTWAIT, reinterpret_cast<sockaddr*>(&from), &size);
        if (got < 0) return std::nullopt;

        if (from.sll_pkttype == PACKET_OUTGOING) continue;
        if (const auto sender = parse_arp_sender({frame.data(), static_cast<std::size_t>(got)}))
            return Received{.sender = *sender, .interface = from.sll_ifindex};
    }
    return std::nullopt;
}

bool is_own_mac(const Mac& mac) {
    ifaddrs* list = nullptr;
    if (::getifaddrs(&list) != 0) return false;

    bool found = false;
    for (const auto* each = list; each != nullptr && !found; each = each->ifa_next) {
        if (each->ifa_addr == nullptr || each->ifa_addr->sa_family != AF_PACKET) continue;
        const auto* link = reinterpret_cast<const sockaddr_ll*>(each->ifa_addr);
        found = link->sll_halen == mac.size() && std::equal(mac.begin(), mac.end(), link->sll_addr);
    }

    ::freeifaddrs(list);
    return found;
}

}  // namespace lvs::vrrp
