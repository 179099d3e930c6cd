// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/failed_clients.hpp"

#include <algorithm>

#include "lvsd/base/counter.hpp"

namespace lvs::director {

void FailedClients::on_read(Time now, const ipvs::Table& table, const ipvs::Scope& scope, const HostIpsec& host) {
    if (scope) {
        for (const auto& key : *scope)
            if (const auto found = table.find(key); found != table.end())
                read_service(now, key, found->second, host);
            else
                entries_.erase(key);
        return;
    }

    std::erase_if(entries_, [&table](const auto& entry) { return !table.contains(entry.first); });
    for (const auto& [key, service] : table)
        read_service(now, key, service, host);
    has_read_ = true;
}

void FailedClients::read_service(Time now, const ipvs::ServiceKey& key, const ipvs::Service& service,
                                 const HostIpsec& host) {
    auto before = entries_.extract(key);
    for (const auto& [at, dest] : service.dests) {
        const auto& counters = dest.counters;
        if (counters.in_packets == 0 && dest.source_port_exhausted == 0) continue;

        auto& entry = entries_[key][at];
        if (before && before.mapped().contains(at)) entry = before.mapped().at(at);
        const auto last = std::exchange(entry.last, dest);
        if (has_read_) entry.ipsec.update(now, last, dest, drops_on_path(host, at.address.address));
        if (dest.source_port_exhausted > last.source_port_exhausted && has_read_) {
            entry.last_source_port_exhausted = now;
            ++exhaustions_;
        }
    }
}

std::optional<FailedClients::PathDrops> FailedClients::drops_on_path(const HostIpsec& host, const IpAddress& server) {
    if (host.paths == nullptr || !host.paths->contains(server)) return std::nullopt;
    const auto& path = host.paths->at(server);
    if (path.protected_sources.empty()) return std::nullopt;

    // An interface has no name here before its counter is known, so that its old errors do not look like new ones.
    const auto errors = host.drops.outbound.find(path.interface);
    if (errors == host.drops.outbound.end()) return PathDrops{"", host.drops.inbound};
    return PathDrops{path.interface, host.drops.inbound, errors->second};
}

// A few drops among many packets are no outage: the keys were being negotiated, or somebody has forged a reply.
void FailedClients::IpsecStreak::update(Time now, const ipvs::Dest& before, const ipvs::Dest& after,
                                        std::optional<PathDrops> of_path) {
    const auto requests = growth(before.counters.in_packets, after.counters.in_packets);
    const auto responses = growth(before.counters.out_packets, after.counters.out_packets);
    auto dropped = growth(before.ipsec_drops, after.ipsec_drops);

    // An xfrm interface answers with ICMP errors, and IPVS counts those as responses. So only the inbound drops can be
    // held against the responses.
    if (of_path && last_of_path && of_path->interface == last_of_path->interface) {
        const auto unsent = growth(last_of_path->outbound, of_path->outbound);
        const auto undecrypted = responses == 0 ? growth(last_of_path->inbound, of_path->inbound) : 0;
        dropped = std::max(dropped, std::min(unsent + undecrypted, requests));
    }
    last_of_path = std::move(of_path);

    if (2 * dropped > requests) {
        drops += dropped;
        last_drop = now;
    } else if (requests != 0 || now - last_drop > std::chrono::minutes(1)) {
        drops = 0;
    }
}

std::optional<Endpoint> FailedClients::stopped_by_ipsec(const ipvs::ServiceKey& service) const {
    constexpr std::uint64_t kEnoughDrops = 3;
    if (!entries_.contains(service)) return std::nullopt;

    for (const auto& [server, entry] : entries_.at(service))
        if (entry.ipsec.drops >= kEnoughDrops) return server.address;
    return std::nullopt;
}

Time FailedClients::last_source_port_exhausted(const ipvs::ServiceKey& service, const ipvs::DestKey& server) const {
    const auto found = entries_.find(service);
    if (found == entries_.end() || !found->second.contains(server)) return {};
    return found->second.at(server).last_source_port_exhausted;
}

}  // namespace lvs::director
