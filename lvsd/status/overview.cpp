// SPDX-License-Identifier: GPL-2.0-or-later
#include <fnmatch.h>

#include <algorithm>
#include <tuple>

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

std::vector<Alert> Snapshot::own_alerts() const {
    auto alerts = daemon.alerts;
    std::erase_if(alerts, [this](const Alert& alert) { return !alert.is_on(cluster.name); });
    return alerts;
}

bool Snapshot::has_own_alert(AlertKind kind) const {
    const auto is_it = [&](const Alert& alert) { return alert.kind == kind && alert.is_on(cluster.name); };
    return std::ranges::any_of(daemon.alerts, is_it);
}

const Totals& Snapshot::own_totals() const {
    const auto own = std::ranges::find(cluster.reports, cluster.name, &DirectorReport::director);
    return own != cluster.reports.end() ? own->totals : daemon.totals;
}

Selected select_services(const Services& services, const Selection& selection) {
    std::vector<std::size_t> found;
    for (std::size_t position = 0; position < services.size(); ++position)
        if (is_selected(services[position], selection.pattern)) found.push_back(position);

    // Equal services keep the order of the configuration, so that rows do not jump.
    const auto comes_first = [&services, order = selection.order](std::size_t a, std::size_t b) {
        if (order == SortOrder::name) return services[a].name < services[b].name;
        return std::pair(rank_of(services[b], order), a) < std::pair(rank_of(services[a], order), b);
    };
    const auto first = std::ranges::next(found.begin(), selection.first, found.end());
    const auto last = std::ranges::next(first, selection.count, found.end());
    std::partial_sort(found.begin(), last, found.end(), comes_first);
    return {.positions = {first, last}, .matching = found.size()};
}

Overview overview_of(const Snapshot& snapshot, const Selection& selection) {
    const auto [positions, matching] = select_services(snapshot.services, selection);
    Overview overview{{snapshot.taken, snapshot.daemon, snapshot.cluster, snapshot.routers, {}}, matching};

    overview.certificates.resize(std::min(snapshot.certificates.size(), kOverviewCertificates));
    const auto urgency = [](const Certificate& each) { return std::pair(each.error.empty(), each.expires); };
    std::ranges::partial_sort_copy(snapshot.certificates, overview.certificates, {}, urgency, urgency);

    for (const auto position : positions) {
        if (selection.with_servers)
            overview.services.share(snapshot.services, position);
        else
            overview.services.push_back(snapshot.services[position]).servers.clear();
    }
    return overview;
}

}  // namespace lvs::status
