// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/io/neighbor_prober.hpp"

#include <netinet/icmp6.h>

#include <cstring>

#include "lvsd/base/io/neighbors.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {
namespace {

constexpr int kPacketsPerRound = 1024;

// RFC 4861 7.3.1
void solicit(const Fd& icmp, unsigned interface, const IpAddress& neighbor) {
    nd_neighbor_solicit message{};
    message.nd_ns_type = ND_NEIGHBOR_SOLICIT;
    std::memcpy(&message.nd_ns_target, neighbor.bytes().data(), sizeof message.nd_ns_target);
    const auto to = socket_address({neighbor, 0}, interface);
    (void)::sendto(icmp.get(), &message, sizeof message, MSG_DONTWAIT, to.get(), to.size);
}

void receive_advertisements(const Fd& icmp, Neighbors& neighbors) {
    for (int i = 0; i < kPacketsPerRound; ++i) {
        nd_neighbor_advert message{};
        if (::recv(icmp.get(), &message, sizeof message, MSG_DONTWAIT) < 0) return;
        if (message.nd_na_type == ND_NEIGHBOR_ADVERT && (message.nd_na_flags_reserved & ND_NA_FLAG_SOLICITED) != 0)
            neighbors.on_answer(IpAddress::from_bytes(message.nd_na_target.s6_addr));
    }
}

}  // namespace

Fd open_neighbor_discovery(unsigned interface) {
    Fd out(::socket(AF_INET6, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_ICMPV6));
    icmp6_filter filter{};
    ICMP6_FILTER_SETBLOCKALL(&filter);
    ICMP6_FILTER_SETPASS(ND_NEIGHBOR_ADVERT, &filter);
    const bool is_set = out && ::setsockopt(out.get(), IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof filter) == 0 &&
                        set_option(out.get(), SOL_SOCKET, SO_BINDTOIFINDEX, static_cast<int>(interface)) &&
                        set_option(out.get(), IPPROTO_IPV6, IPV6_UNICAST_HOPS, 255);
    if (!is_set) return {};
    return out;
}

void NeighborProber::reconcile(const NeighborProbes& probes) {
    const bool was_idle = probes_.interfaces.empty();
    probes_ = probes;
    std::erase_if(interfaces_, [&probes](const auto& entry) { return !probes.interfaces.contains(entry.first); });
    if (was_idle == probes.interfaces.empty()) return;

    if (was_idle) {
        (void)arp_.open();  // without CAP_NET_RAW there is no VRRP either, which is reported
        run_round();
    } else {
        timer_.cancel();
        arp_ = {};
        handle_(ReachRead{});
    }
}

// A host that asks for any address is worth asking: a backup may never have talked to a client.
void NeighborProber::receive_arp() {
    for (int i = 0; i < kPacketsPerRound; ++i) {
        const auto received = arp_.next();
        if (!received) return;
        for (auto& [name, interface] : interfaces_) {
            if (static_cast<int>(interface.index) != received->interface) continue;
            if (received->sender.is_reply)
                interface.neighbors.on_answer(received->sender.address);
            else
                interface.neighbors.add(received->sender.address);
        }
    }
}

void NeighborProber::run_round() {
    receive_arp();

    ReachRead read;
    for (const auto& [name, hints] : probes_.interfaces) {
        auto& [neighbors, index, icmp] = interfaces_[name];
        const auto link = preflight::read_link_state(name);
        if (link.index != index) {
            index = link.index;
            icmp = open_neighbor_discovery(index);
            for (const auto& address : read_gateways(index))
                neighbors.add(address, true);
        }

        receive_advertisements(icmp, neighbors);
        auto foreign_hints = hints;
        std::erase_if(foreign_hints, [](const IpAddress& address) { return is_local_address(address); });
        neighbors.set_peer_hints(foreign_hints);

        const auto reach = neighbors.reach(probes_.directors);
        read.interfaces[name] = reach;
        if (reach < heartbeat::Reach::neighbors)
            for (const auto& address : read_neighbors(index, Neighbors::kMax / 2))
                neighbors.add(address);
        read.hints[name] = neighbors.hints(probes_.directors);

        // A request from a virtual address would draw its clients.
        auto sender = IpAddress::from_v4(ntohl(link.address));
        if (probes_.directors.contains(sender)) sender = {};
        const auto address = neighbors.next_round();
        if (!address) continue;
        if (address->is_v4())
            arp_.ask(name, *address, sender);
        else
            solicit(icmp, index, *address);
    }

    handle_(std::move(read));
    timer_.start(Neighbors::kRound, [this] { run_round(); });
}

}  // namespace lvs::director
