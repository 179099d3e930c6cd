// SPDX-License-Identifier: GPL-2.0-or-later
#include <fnmatch.h>

#include <algorithm>
#include <tuple>

#include "lvsd/status/alerts.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::status {
namespace {

bool is_selected(const Service& service, const std::string& pattern) {
    const auto fits = [&pattern](const std::string& text) {
        return text == pattern || ::fnmatch(pattern.c_str(), text.c_str(), 0) == 0;
    };
    const auto has_address = [&fits](const Endpoint& address) { return fits(to_string(address)); };
    return pattern.empty() || fits(service.name) || std::ranges::any_of(service.addresses, has_address);
}

// Greater comes first.
std::pair<std::uint64_t, std::uint64_t> rank_of(const Service& service, SortOrder order) {
    const auto& traffic = service.traffic;
    if (order == SortOrder::health) return {static_cast<std::uint64_t>(service.state), traffic.connection_rate};
    if (order == SortOrder::bytes) return {traffic.in_byte_rate + traffic.out_byte_rate, traffic.connection_rate};
    return {traffic.connection_rate, service.active_connections};
}

}  // namespace

std::vector<Peer> Cluster::peers() const {
    auto out = directors;
    std::erase_if(out, [](const Peer& each) { return each.state == PeerState::unknown; });
    return out;
}

std::vector<Member> Cluster::members() const {
    std::vector<Member> out;
    for (const auto& each : directors)
        if (each.member) out.push_back(*each.member);
    std::ranges::sort(out, {}, &Member::name);
    return out;
}

Overview overview_of(const Snapshot& snapshot, const Selection& selection) {
    std::vector<const Service*> found;
    for (const auto& service : snapshot.services)
        if (is_selected(service, selection.pattern)) found.push_back(&service);

    const auto end = std::min<std::uint64_t>(found.size(), std::uint64_t{selection.first} + selection.count);
    // Equal services keep the order of the configuration, so that rows do not jump.
    std::partial_sort(found.begin(), found.begin() + static_cast<std::ptrdiff_t>(end), found.end(),
                      [order = selection.order](const Service* a, const Service* b) {
                          if (order == SortOrder::name) return a->name < b->name;
                          return std::pair(rank_of(*b, order), a) < std::pair(rank_of(*a, order), b);
                      });

    Overview overview{{snapshot.taken, snapshot.daemon, snapshot.cluster, snapshot.routers, {}}, found.size()};
    overview.certificates.resize(std::min(snapshot.certificates.size(), kOverviewCertificates));
    const auto urgency = [](const Certificate& each) { return std::pair(each.error.empty(), each.expires); };
    std::ranges::partial_sort_copy(snapshot.certificates, overview.certificates, {}, urgency, urgency);

    for (std::size_t i = selection.first; i < end; ++i) {
        overview.services.push_back(*found[i]);
        if (!selection.with_servers) overview.services.back().servers.clear();
    }
    return overview;
}

void sum_up(Snapshot& snapshot, const Problems& problems, const HostCommands& host) {
    find_alerts(snapshot, problems, host);

    Totals sum;
    for (const auto& service : snapshot.services) {
        sum.services += service.is_leaving ? 0 : 1;
        sum.services_up += service.state == ServiceState::up ? 1 : 0;
        sum.servers += service.servers_total;
        sum.servers_up += service.servers_up;
        sum.active_connections += service.active_connections;
        if (service.mode != ServiceMode::ipvs) sum.proxied_connections += service.active_connections;
        sum.connection_rate += service.traffic.connection_rate;
        sum.in_byte_rate += service.traffic.in_byte_rate;
        sum.out_byte_rate += service.traffic.out_byte_rate;
        for (const auto& server : service.servers)
            sum.overrides += server.overrides.size();
    }
    snapshot.daemon.totals = sum;
}

}  // namespace lvs::status
