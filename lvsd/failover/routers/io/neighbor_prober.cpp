// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/io/neighbor_prober.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/route.hpp"

namespace lvs::director {
namespace {

constexpr int kPacketsPerRound = 1024;
constexpr std::size_t kNeighborsRead = 1024;  // the servers come first, and may be many
constexpr int kMaxGateways = 4;               // for each interface and family; any host can advertise more

}  // namespace

void NeighborProber::reconcile(const NeighborProbes& probes) {
    const auto before = std::exchange(probes_, probes);
    std::erase_if(interfaces_, [&probes](const auto& entry) { return !probes.watched.contains(entry.first); });
    for (auto& [name, interface] : interfaces_)
        if (!probes.searched.contains(name)) interface.search.clear();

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

// ---- packets ----------------------------------------------------------------------------------------------

// The interface may have been made again under its name.
NeighborProber::Interface& NeighborProber::open(const std::string& name) {
    const auto index = interface_index(name);
    if (!interfaces_.contains(name) || interfaces_.at(name).index != index)
        interfaces_.insert_or_assign(name, Interface{index, NeighborDiscovery(index)});
    return interfaces_.at(name);
}

void NeighborProber::receive() {
    for (auto& [name, interface] : interfaces_)
        for (const auto& sender : interface.discovery.receive())
            on_answer(name, sender);

    for (int i = 0; i < kPacketsPerRound; ++i) {
        const auto received = arp_.next();
        if (!received) return;

        const auto& sender = received->sender;
        for (auto& [name, interface] : interfaces_) {
            if (static_cast<int>(interface.index) != received->interface) continue;
            if (sender.is_reply) on_answer(name, sender.address);

            // A host that asks for any address is worth asking: a backup may never have talked to a client.
            if (!interface.search.empty() && !sender.is_reply)
                interface.search[Family::ipv4].add(sender.address, reach_by(sender.address, probes_));
        }
    }
}

void NeighborProber::on_answer(const std::string& name, const IpAddress& sender) {
    auto& interface = interfaces_.at(name);
    for (const auto family : {Family::ipv4, Family::ipv6})
        if (gateways_.contains({name, family, sender})) interface.unanswered.erase(family);

    for (auto& [family, neighbors] : interface.search)
        neighbors.on_answer(sender);
}

void NeighborProber::ask(const std::string& name, const IpAddress& address) {
    if (address.is_v6()) {
        interfaces_.at(name).discovery.solicit(address);
        return;
    }

    // A host may ignore a request from another subnet, and one from a virtual address would draw its clients.
    const auto hop = next_hop_to(address);
    const bool has_source = hop && hop->interface == name && !probes_.directors.contains(hop->source);
    arp_.ask(name, address, has_source ? hop->source : IpAddress());
}

// ---- the gateways -----------------------------------------------------------------------------------------

void NeighborProber::read_gateways() {
    auto& routes = read_.default_routes;
    routes = {{Family::ipv4, {}}, {Family::ipv6, {}}};

    // A backup gets the routers' own routes with their addresses, so it does not lack them.
    auto gateways = probes_.gateways;
    for (const auto& gateway : gateways)
        routes[gateway.family].insert(gateway.interface);

    std::map<std::pair<std::string, Family>, int> counts;
    for (const auto& gateway : read_default_gateways()) {
        if (probes_.directors.contains(gateway.address)) {
            routes.erase(gateway.family);
            continue;
        }

        routes[gateway.family].insert(gateway.interface);
        auto& count = counts[{gateway.interface, gateway.family}];
        ++count;
        if (count <= kMaxGateways) gateways.insert(gateway);
    }

    // A search knows only the gateways of its beginning.
    if (gateways != gateways_)
        for (auto& [name, interface] : interfaces_)
            interface.search.clear();
    gateways_ = std::move(gateways);
}

void NeighborProber::watch() {
    receive();
    read_.without_gateway.clear();
    for (auto& [name, interface] : interfaces_)
        for (const auto family : std::exchange(interface.unanswered, {}))
            read_.without_gateway.emplace(name, family);

    read_gateways();
    for (const auto& [name, family, address] : gateways_) {
        if (!probes_.watched.contains(name)) continue;
        open(name).unanswered.insert(family);
        ask(name, address);
    }

    handle_(read_);
    watch_timer_.start(Neighbors::kWatchRound, [this] { watch(); });
}

// ---- the search -------------------------------------------------------------------------------------------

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
    auto& search = interface.search;
    if (search.empty()) {
        search = {{Family::ipv4, {}}, {Family::ipv6, {}}};
        for (const auto& gateway : gateways_)
            if (gateway.interface == name)
                search[gateway.family].add(gateway.address, heartbeat::Reachability::gateway);
    }

    std::map<Family, std::set<IpAddress>> usable_hints;
    for (const auto& hint : hints)
        if (!is_foreign(hint, name)) usable_hints[hint.family()].insert(hint);
    for (auto& [family, neighbors] : search)
        neighbors.set_peer_hints(usable_hints[family]);

    const auto& ipv4 = search[Family::ipv4];
    const auto& ipv6 = search[Family::ipv6];
    const auto reach = reach_of(ipv4, ipv6);
    if (std::max(ipv4.reach(), ipv6.reach()) < heartbeat::Reachability::neighbors)
        for (const auto& address : read_neighbors(interface.index, kNeighborsRead))
            search[address.family()].add(address, reach_by(address, probes_));

    // In the first round the hints name the clients, before the gateway's answer takes their place.
    ReachRead::Interface result{reach, hints_of(ipv4, ipv6)};
    for (auto& [family, neighbors] : search)
        if (const auto address = neighbors.next_round()) ask(name, *address);
    return result;
}

// The hints of a sync group are for all its networks.
bool NeighborProber::is_foreign(const IpAddress& hint, const std::string& name) const {
    const auto hop = next_hop_to(hint);
    const bool is_on_other_link =
        hop && !hop->gateway && hop->interface != name && probes_.watched.contains(hop->interface);
    return is_on_other_link || is_local_address(hint);
}

}  // namespace lvs::director
