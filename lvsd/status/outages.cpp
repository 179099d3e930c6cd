// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/outages.hpp"

#include <algorithm>
#include <array>
#include <ranges>
#include <span>

#include "lvsd/status/alert_list.hpp"

namespace lvs::status {
namespace {

// The details of one fault of a service differ between directors, such as the time of a check. The first ones are shown.
// A director without a report tells no details at all.
bool is_same_alert(const Alert& one, const Alert& other) {
    const bool do_details_count = one.service.empty() && !other.detail.empty();
    if (do_details_count && one.detail != other.detail) return false;
    return one.kind == other.kind && one.summary == other.summary;
}

void add_alerts_of(std::vector<Alert>& alerts, const DirectorReport& report) {
    for (const auto& alert : report.alerts) {
        const auto is_its_twin = [&](const Alert& each) {
            return is_same_alert(each, alert) && each.directors.back() != report.director;
        };
        auto twin = std::ranges::find_if(alerts, is_its_twin);
        if (twin == alerts.end()) twin = alerts.insert(twin, alert);
        twin->directors.push_back(report.director);
    }
}

// A dead host or network takes the servers of several services at once. Their checks only need different times to see it.
bool began_together(const Alert& one, const Alert& other) {
    constexpr Duration kSlowestCheck = std::chrono::seconds(30);
    const bool are_comparable = one.kind == other.kind && !one.service.empty() && one.since != WallTime{};
    return are_comparable && std::chrono::abs(one.since - other.since) <= kSlowestCheck;
}

// A service can lack its servers for days. That must not hide the loss of the backup.
bool explains_lack_of_standby(const Alert& cause) {
    const bool is_outage_of_service = cause.affects_clients && impact_of(cause) == Impact::clients;
    return impact_of(cause) <= Impact::standby && !is_outage_of_service;
}

bool explains_on_same_director(const Alert& cause, const Alert& alert) {
    if (began_together(cause, alert)) return true;
    if (impact_of(cause) == Impact::resource) return impact_of(alert) == Impact::director;

    const bool is_about_clients = impact_of(alert) <= Impact::clients || alert.kind == AlertKind::server_down;
    return impact_of(cause) == Impact::director && is_about_clients;
}

// `cause` comes before `alert` in the list.
bool explains(const Alert& cause, const Alert& alert) {
    if (!cause.is_urgent) return false;
    if (!cause.service.empty() && cause.service == alert.service) return true;
    if (impact_of(alert) == Impact::standby) return explains_lack_of_standby(cause);
    return std::ranges::includes(cause.directors, alert.directors) && explains_on_same_director(cause, alert);
}

// The fault of a backup harms nobody while a master serves. `masters` are the directors that have any clients.
bool affects_clients(const Alert& alert, const std::vector<std::string>& masters, const Services& services) {
    if (impact_of(alert) > Impact::clients) return false;

    const auto service =
        alert.service.empty() ? services.end() : std::ranges::find(services, alert.service, &Service::name);
    const auto& serving = service == services.end() || service->served_by.empty() ? masters : service->served_by;
    return serving.empty() || std::ranges::find_first_of(alert.directors, serving) != alert.directors.end();
}

// A warning about a service also stands below an outage that has begun with another service.
bool belongs_to(const std::vector<Alert>& outage, const Alert& alert) {
    if (explains(outage.front(), alert)) return true;
    if (alert.is_urgent || alert.service.empty()) return false;

    const auto is_about_it = [&alert](const Alert& each) { return each.is_urgent && each.service == alert.service; };
    return std::ranges::any_of(outage, is_about_it);
}

std::vector<Alert> grouped_by_outage(std::vector<Alert> alerts) {
    std::vector<std::vector<Alert>> outages;
    for (auto& alert : alerts) {
        const auto is_its_outage = [&alert](const auto& outage) { return belongs_to(outage, alert); };
        const auto outage = std::ranges::find_if(outages, is_its_outage);
        alert.is_secondary = outage != outages.end();
        if (alert.is_secondary)
            outage->push_back(std::move(alert));
        else
            outages.push_back({std::move(alert)});
    }
    return outages | std::views::join | std::ranges::to<std::vector>();
}

}  // namespace

std::vector<Alert> join_alerts(const std::vector<DirectorReport>& reports, const std::vector<DirectorReport>& summaries,
                               const Services& services) {
    std::vector<Alert> alerts;
    std::vector<std::string> masters;
    for (const auto& report : std::array{std::span(reports), std::span(summaries)} | std::views::join) {
        if (report.is_old) continue;

        add_alerts_of(alerts, report);
        if (report.has_clients) masters.push_back(report.director);
    }

    for (auto& alert : alerts) {
        std::ranges::sort(alert.directors);
        alert.affects_clients = affects_clients(alert, masters, services);
    }

    const auto rank = [](const Alert& alert) { return std::pair(!alert.affects_clients, impact_of(alert)); };
    std::ranges::stable_sort(alerts, {}, rank);
    alerts = grouped_by_outage(std::move(alerts));

    std::vector<std::string> reporting;
    for (const auto& report : reports)
        if (!report.is_old) reporting.push_back(report.director);
    for (auto& alert : alerts)
        if (std::ranges::includes(alert.directors, reporting)) alert.directors.clear();
    return alerts;
}

std::string service_of(std::span<const Alert> outage) {
    const auto& first = outage.front();
    if (first.service.empty()) {
        const bool stands_for_services = first.more != 0 && impact_of(first) != Impact::director;
        return stands_for_services ? "*" : "";
    }

    const auto is_about_another = [&first](const Alert& alert) {
        return alert.is_urgent && !alert.service.empty() && alert.service != first.service;
    };
    return std::ranges::any_of(outage, is_about_another) ? "*" : first.service;
}

}  // namespace lvs::status
