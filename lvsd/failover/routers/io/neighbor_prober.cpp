// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/io/neighbor_prober.hpp"

#include <netinet/icmp6.h>

#include <cstring>
#include <utility>

#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/neighbors.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {
namespace {

constexpr int kPacketsPerRound = 1024;
constexpr std::size_t kNeighborsRead = 1024;  // the servers come first, and may be many

// RFC 4861 7.3.1
void solicit(const Fd& icmp, unsigned interface, const IpAddress& neighbor) {
    nd_neighbor_solicit message{};
    message.nd_ns_type = ND_NEIGHBOR_SOLICIT;
    std::memcpy(&message.nd_ns_target, neighbor.bytes().data(), sizeof message.nd_ns_target);
    const auto to = socket_address({neighbor, 0}, interface);
    (void)::sendto(icmp.get(), &message, sizeof message, MSG_DONTWAIT, to.get(), to.size);
}

std::vector<IpAddress> receive_advertisements(const Fd& icmp) {
    std::vector<IpAddress> senders;
    for (int i = 0; i < kPacketsPerRound; ++i) {
        nd_neighbor_advert message{};
        if (::recv(icmp.get(), &message, sizeof message, MSG_DONTWAIT) < 0) break;
        if (message.nd_na_type == ND_NEIGHBOR_ADVERT && (message.nd_na_flags_reserved & ND_NA_FLAG_SOLICITED) != 0)
            senders.push_back(IpAddress::from_bytes(message.nd_na_target.s6_addr));
    }
    return senders;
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
    const auto before = std::exchange(probes_, probes);
    std::erase_if(interfaces_, [&probes](const auto& entry) { return !probes.watched.contains(entry.first); });
    for (auto& [name, interface] : interfaces_)
        if (!probes.searched.contains(name)) interface.search.reset();

    if (before.watched.empty() && !probes.watched.empty()) {
        (void)arp_.open();  // without CAP_NET_RAW there is no VRRP either, which is reported
        watch();
    }
    if (!before.watched.empty() && probes.watched.empty()) {
        watch_timer_.cancel();
        arp_ = {};
        read_ = {};
        handle_(read_);
    }

    if (before.searched.empty() != probes.searched.empty()) search();
}

// The interface may have been made again under its name.
NeighborProber::Interface& NeighborProber::open(const std::string& name) {
    auto& interface = interfaces_[name];
    const auto index = interface_index(name);
    if (index != interface.index) interface = {index, open_neighbor_discovery(index), {}, {}};
    return interface;
}

void NeighborProber::receive() {
    const auto on_answer = [](Interface& interface, const IpAddress& sender) {
        interface.unanswered.erase(sender);
        if (interface.search) interface.search->on_answer(sender);
    };

    for (auto& [name, interface] : interfaces_)
        for (const auto& sender : receive_advertisements(interface.icmp))
            on_answer(interface, sender);

    for (int i = 0; i < kPacketsPerRound; ++i) {
        const auto received = arp_.next();
        if (!received) return;

        const auto& sender = received->sender;
        for (auto& [name, interface] : interfaces_) {
            if (static_cast<int>(interface.index) != received->interface) continue;
            if (sender.is_reply) on_answer(interface, sender.address);

            // A host that asks for any address is worth asking: a backup may never have talked to a client.
            if (interface.search && !sender.is_reply)
                interface.search->add(sender.address, reach_by(sender.address, false, probes_));
        }
    }
}

void NeighborProber::ask(const std::string& name, const IpAddress& address) {
    if (address.is_v6()) return solicit(interfaces_.at(name).icmp, interfaces_.at(name).index, address);

    // A request from a virtual address would draw its clients.
    const auto own = IpAddress::from_v4(ntohl(preflight::read_link_state(name).address));
    arp_.ask(name, address, probes_.directors.contains(own) ? IpAddress() : own);
}

void NeighborProber::watch() {
    receive();
    read_.without_gateway.clear();
    for (auto& [name, interface] : interfaces_)
        if (!std::exchange(interface.unanswered, {}).empty()) read_.without_gateway.insert(name);

    const auto former_gateways = std::exchange(default_gateways_, read_default_gateways());
    read_.default_routes = {{Family::ipv4, ""}, {Family::ipv6, ""}};
    for (const auto& [name, address] : default_gateways_) {
        if (probes_.directors.contains(address)) {
            read_.default_routes.erase(address.family());
            continue;
        }

        read_.default_routes[address.family()] = name;
        if (!probes_.watched.contains(name)) continue;
        open(name).unanswered.insert(address);
        ask(name, address);
    }

    // A search knows only the gateways of its beginning.
    if (default_gateways_ != former_gateways)
        for (auto& [name, interface] : interfaces_)
            interface.search.reset();

    handle_(read_);
    watch_timer_.start(Neighbors::kWatchRound, [this] { watch(); });
}

void NeighborProber::search() {
    receive();
    read_.interfaces.clear();
    for (const auto& [name, hints] : probes_.searched)
        read_.interfaces[name] = search(name, hints);
    handle_(read_);

    if (probes_.searched.empty())
        search_timer_.cancel();
    else
        search_timer_.start(Neighbors::kRound, [this] { search(); });
}

// Ends one round on this interface, and begins the next.
ReachRead::Interface NeighborProber::search(const std::string& name, const std::set<IpAddress>& hints) {
    auto& interface = open(name);
    if (!interface.search) {
        interface.search.emplace();
        for (const auto& address : read_gateways(interface.index))
            interface.search->add(address, reach_by(address, true, probes_));
    }

    auto& neighbors = *interface.search;
    auto foreign_hints = hints;
    std::erase_if(foreign_hints, [](const IpAddress& address) { return is_local_address(address); });
    neighbors.set_peer_hints(foreign_hints);

    const auto reach = neighbors.reach();
    if (reach < heartbeat::Reachability::neighbors)
        for (const auto& address : read_neighbors(interface.index, kNeighborsRead))
            neighbors.add(address, reach_by(address, false, probes_));

    ReachRead::Interface result{reach, neighbors.hints()};
    if (const auto address = neighbors.next_round()) ask(name, *address);
    return result;
}

}  // namespace lvs::director
