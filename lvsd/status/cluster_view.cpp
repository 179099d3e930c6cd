// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/cluster_view.hpp"

#include <algorithm>

#include "lvsd/status/alert_list.hpp"
#include "lvsd/status/outages.hpp"

namespace lvs::status {
namespace {

constexpr Duration kReaderReturns = std::chrono::seconds(30);  // a screen asks again within this time
constexpr std::size_t kMaxWanted = 8;

Service with_figures(Service service, const std::map<std::string, ServiceFigures>& by_director, bool is_synchronised) {
    for (const auto& [director, figures] : by_director) {
        add_figures(service, figures, is_synchronised && service.mode == ServiceMode::ipvs);
        if (!figures.has_clients) continue;

        if (service.served_by.empty() || figures.state > service.state) {
            service.state = figures.state;
            service.reason = figures.reason;
            service.since = figures.since;
            service.servers_up = figures.servers_up;
        }
        service.served_by.push_back(director);
    }

    std::ranges::sort(service.served_by);
    return service;
}

bool has_clients(const Snapshot& own) {
    const auto is_master = [](const Router& router) {
        return std::ranges::contains(router.instances, RouterState::master, &RouterInstance::state);
    };
    const auto is_served_here = [](const Service& service) { return !service.served_by.empty(); };
    return std::ranges::any_of(own.routers, is_master) || std::ranges::any_of(own.services, is_served_here);
}

// A director sends no report without the cluster's key, or while the replication link is down. But the cluster link has
// its first alert.
DirectorReport summary_from(const Peer& peer) {
    DirectorReport summary{
        .director = peer.name, .taken = peer.last_seen, .has_clients = peer.has_clients(), .alerts = {}, .totals = {}};
    if (peer.alert.empty()) return summary;

    AlertList alerts;
    alerts.add(peer.alert_kind, {}, peer.alert, "", "lvsctl doctor  # on " + peer.name);
    summary.alerts = alerts.take();
    return summary;
}

// Servers that pass their checks serve nobody while a fault keeps every director from the address.
void mark_services_without_master(Snapshot& view) {
    const auto stops_directors = [](const Alert& alert) {
        return alert.affects_clients && impact_of(alert) == Impact::director;
    };
    if (std::ranges::none_of(view.daemon.alerts, stops_directors)) return;

    for (std::size_t position = 0; position < view.services.size(); ++position)
        if (view.services[position].served_by.empty())
            mark_as_failing(view.services.edit(position), "no director has its address");
}

}  // namespace

void ClusterView::record(const Snapshot& own) {
    trends_.record(own);
}

void ClusterView::receive(std::uint64_t member, MemberReport report) {
    auto& known = members_[member];
    known.trends.append(report.trend);

    for (const auto& selection : report.wanted) {
        if (!selection.with_servers) continue;

        std::erase_if(wanted_, [&selection](const Wanted& each) { return each.selection == selection; });
        if (wanted_.size() == kMaxWanted) wanted_.erase(wanted_.begin());
        wanted_.push_back({selection, report.taken + kReaderReturns});
    }
    known.report = std::move(report);
}

MemberReport ClusterView::report(const Snapshot& own, std::vector<Selection> wanted) const {
    std::vector<Selection> wanted_by_others;
    for (const auto& [selection, until] : wanted_)
        if (own.taken < until) wanted_by_others.push_back(selection);

    auto report = report_of(own, wanted_by_others);
    report.has_clients = has_clients(own);
    report.trend = trends_.last_points();
    report.wanted = std::move(wanted);
    return report;
}

// A frozen director keeps its connection for a while, but is silent on the cluster link.
void ClusterView::update_members(const Cluster& cluster) {
    for (auto& [id, member] : members_) {
        const auto peer = std::ranges::find(cluster.directors, id, &Peer::id);
        const bool is_member = peer != cluster.directors.end() && peer->member;
        const bool is_heard = is_member && (peer->state == PeerState::present || peer->state == PeerState::unknown);

        member.name = is_member ? peer->member->name : "";
        member.is_old = !is_heard || !peer->member->is_connected;
    }
}

std::vector<DirectorReport> ClusterView::director_reports(const Snapshot& own) const {
    std::vector<DirectorReport> reports{{.director = own.cluster.name,
                                         .taken = own.taken,
                                         .has_clients = has_clients(own),
                                         .alerts = own.daemon.alerts,
                                         .totals = own.daemon.totals}};
    for (const auto& [id, member] : members_) {
        if (member.name.empty()) continue;

        const auto& said = member.report;
        reports.push_back({.director = member.name,
                           .taken = said.taken,
                           .is_old = member.is_old,
                           .has_clients = said.has_clients,
                           .alerts = said.alerts,
                           .totals = said.totals});
    }

    std::ranges::sort(reports, {}, &DirectorReport::director);
    return reports;
}

Services ClusterView::merge_services(const Snapshot& own) {
    auto former_parts = std::exchange(parts_, {});
    Services services;
    for (std::size_t position = 0; position < own.services.size(); ++position) {
        const auto& service = own.services.shared(position);

        std::map<std::string, ServiceFigures> by_director;
        for (const auto& [id, member] : members_) {
            const auto figures = member.report.services.find(service->name);
            if (!member.is_old && figures != member.report.services.end()) by_director[member.name] = figures->second;
        }
        if (by_director.empty()) {
            services.share(service);
            continue;
        }

        const auto former = former_parts.find(service->name);
        const bool is_unchanged = former != former_parts.end() && &*former->second.own == &*service &&
                                  former->second.by_director == by_director;
        const auto merged = is_unchanged ? former->second.merged
                                         : Shared(with_figures(*service, by_director, !own.daemon.ipvs.sync.empty()));
        services.share(merged);
        parts_.emplace(service->name, Part{service, std::move(by_director), merged});
    }
    return services;
}

Snapshot ClusterView::merge(const Snapshot& own) {
    update_members(own.cluster);

    auto view = own;
    view.services = merge_services(own);
    view.cluster.reports = director_reports(own);

    std::vector<DirectorReport> summaries;
    for (const auto& peer : own.cluster.directors) {
        const bool has_report = members_.contains(peer.id) && !members_.at(peer.id).is_old;
        if (peer.state == PeerState::present && !has_report) summaries.push_back(summary_from(peer));
    }

    view.daemon.alerts = join_alerts(view.cluster.reports, summaries, view.services);
    if (std::ranges::none_of(summaries, &DirectorReport::has_clients)) mark_services_without_master(view);
    view.daemon.totals = totals_of(view.services);
    return view;
}

Trend ClusterView::trend(const std::string& service) const {
    auto sum = trends_.quiet_points();
    add_trend(sum, trends_.of(service));

    for (const auto& [id, member] : members_) {
        add_trend(sum, member.trends.of(service));

        // The newest points would lack the share that a member has yet to report.
        const auto reported = member.trends.end();
        if (!member.is_old && member.report.has_clients && reported != WallTime{})
            std::erase_if(sum, [reported](const TrendPoint& point) { return point.to > reported; });
    }

    if (!service.empty() && std::ranges::all_of(sum, &TrendPoint::is_quiet)) return {};
    return sum;
}

}  // namespace lvs::status
