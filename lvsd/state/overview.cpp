// SPDX-License-Identifier: GPL-2.0-or-later
#include <fnmatch.h>

#include <algorithm>
#include <tuple>

#include "lvsd/state/alerts.hpp"
#include "lvsd/state/state.hpp"

namespace lvs::state {
namespace {

bool is_selected(const Service& service, const std::string& pattern) {
    const auto fits = [&pattern](const std::string& text) {
        return text == pattern || ::fnmatch(pattern.c_str(), text.c_str(), 0) == 0;
    };
    return pattern.empty() || fits(service.name) || (service.address && fits(to_string(*service.address)));
}

// Greater comes first.
std::pair<std::uint64_t, std::uint64_t> rank_of(const Service& service, Order order) {
    const auto& traffic = service.traffic;
    if (order == Order::trouble) return {static_cast<std::uint64_t>(service.state), traffic.connection_rate};
    if (order == Order::bytes) return {traffic.in_byte_rate + traffic.out_byte_rate, traffic.connection_rate};
    return {traffic.connection_rate, service.active_connections};
}

}  // namespace

std::string_view to_string(Order value) {
    switch (value) {
        case Order::trouble:
            return "trouble";
        case Order::connections:
            return "connections";
        case Order::bytes:
            return "bytes";
        case Order::name:
            return "name";
    }
    return {};
}

Snapshot with_secrets(Snapshot snapshot) {
    for (auto& service : snapshot.services)
        for (auto& route : service.routes) {
            route.match.headers = route.secrets.headers;
            route.match.query = route.secrets.query;
            route.redirect = route.secrets.redirect;
            route.rewrite = route.secrets.rewrite;
        }
    return snapshot;
}

Overview overview_of(const Snapshot& snapshot, const Selection& selection) {
    std::vector<const Service*> found;
    for (const auto& service : snapshot.services)
        if (is_selected(service, selection.pattern)) found.push_back(&service);
    const auto end = std::min<std::uint64_t>(found.size(), std::uint64_t{selection.first} + selection.count);
    // Equal services keep the order of the configuration, so that rows do not jump.
    std::partial_sort(found.begin(), found.begin() + static_cast<std::ptrdiff_t>(end), found.end(),
                      [order = selection.order](const Service* a, const Service* b) {
                          if (order == Order::name) return a->name < b->name;
                          return std::pair(rank_of(*b, order), a) < std::pair(rank_of(*a, order), b);
                      });
    Overview out{{snapshot.taken, snapshot.daemon, snapshot.cluster, snapshot.routers, {}}, found.size()};
    out.certificates.resize(std::min(snapshot.certificates.size(), kOverviewCertificates));
    const auto urgency = [](const Certificate& each) { return std::pair(each.error.empty(), each.expires); };
    std::ranges::partial_sort_copy(snapshot.certificates, out.certificates, {}, urgency, urgency);
    for (std::size_t i = selection.first; i < end; ++i) {
        out.services.push_back(*found[i]);
        if (!selection.with_servers) out.services.back().servers.clear();
    }
    return out;
}

void sum_up(Snapshot& snapshot, const Troubles& troubles) {
    Totals sum;
    for (const auto& service : snapshot.services) {
        sum.services += service.is_leaving ? 0 : 1;
        sum.services_up += service.state == ServiceState::up ? 1 : 0;
        sum.servers += service.servers_total;
        sum.servers_up += service.servers_up;
        sum.active_connections += service.active_connections;
        if (!service.routes.empty() || service.forward == "proxy")
            sum.proxied_connections += service.active_connections;
        sum.connection_rate += service.traffic.connection_rate;
        sum.in_byte_rate += service.traffic.in_byte_rate;
        sum.out_byte_rate += service.traffic.out_byte_rate;
        for (const auto& server : service.servers)
            sum.overrides += server.overrides.size();
    }
    snapshot.daemon.totals = sum;
    snapshot.daemon.alerts = alerts_of(snapshot, troubles);
}

}  // namespace lvs::state
