// SPDX-License-Identifier: GPL-2.0-or-later
#include <map>
#include <utility>

#include <fmt/format.h>

#include "lvsd/base/text.hpp"
#include "lvsd/tools/ctl/cells.hpp"

namespace lvs::ctl {
namespace {

using namespace status;

// ---- the parts --------------------------------------------------------------------------------------------

std::string ipvs_text(const IpvsStatus& ipvs, bool has_services) {
    if (!has_services && ipvs.services == 0) return "IPVS: not used, there are no services";
    if (ipvs.available && ipvs.module.empty()) return "IPVS: not used, lvsd-proxy serves all services";
    if (!ipvs.available && ipvs.refused == 0) return "IPVS: not available";

    auto text =
        fmt::format("IPVS: {} {}, {} services, {} servers", ipvs.module, ipvs.version, ipvs.services, ipvs.servers);
    if (ipvs.via_entries != 0) text += fmt::format(", {} entries for checks with `via`", ipvs.via_entries);
    if (ipvs.refused != 0) text += fmt::format(", {} refused by the kernel (lvsd tries again)", ipvs.refused);
    if (!ipvs.sync.empty()) text += fmt::format(", connections shared on {}", ipvs.sync);
    return text;
}

std::string checker_text(const Checker& checker) {
    if (checker.configured < 2) return std::string(to_string(checker.state));
    return fmt::format("{}, {} of {} processes", to_string(checker.state), checker.running, checker.configured);
}

std::string with_commas(std::uint64_t number) {
    return number < 1000 ? std::to_string(number) : fmt::format("{},{:03}", with_commas(number / 1000), number % 1000);
}

// The directors count at different moments, so counts within 10 % are in sync. The copy of a UDP flow also outlasts its
// original by an eighth of the timeout.
Cell connections_cell(const status::Totals& totals, const Peer& peer) {
    const auto here = totals.ipvs_connections();
    const auto [fewer, more] = std::minmax(here, *peer.connections);
    const bool is_in_step = more - fewer <= more / 10 + totals.udp_flows / 8;
    return {fmt::format("connections: {} here, {} at {}, {}", with_commas(here), with_commas(*peer.connections),
                        peer.name, is_in_step ? "in sync" : "not in sync when last counted"),
            is_in_step ? Style::plain : Style::warn};
}

std::string last_words(const DirectorReport& report, WallTime now) {
    const auto& alerts = report.alerts;
    const auto said = alerts.empty() ? "no alert" : alerts.front().summary + and_more(alerts.size() - 1);
    return fmt::format("{} said {} ago: {}; {}", report.director, short_span(now - report.taken),
                       totals_text(report.totals), said);
}

// This director and the others.
void append_directors(Lines& out, const Snapshot& snapshot, const View& view) {
    const auto& daemon = snapshot.daemon;
    const auto& cluster = snapshot.cluster;
    wrap(out,
         {fmt::format("{}; lvsd {}, up {}", role_text(snapshot), daemon.version, short_span(view.now - daemon.started)),
          Style::bold},
         view.width);
    if (!snapshot.routers.empty() && cluster.membership != status::Membership::none)
        wrap(out, {member_text(snapshot)}, view.width);

    for (const auto& peer : cluster.peers()) {
        wrap(out, peer_cell(peer, view.now), view.width);
        if (peer.connections) wrap(out, connections_cell(snapshot.own_totals(), peer), view.width);
    }
    for (const auto& report : cluster.reports)
        if (report.is_old) wrap(out, {last_words(report, view.now), Style::dim}, view.width);

    wrap(out,
         {fmt::format("{}; checks: {}", ipvs_text(daemon.ipvs, daemon.totals.services != 0),
                      checker_text(daemon.checker))},
         view.width);
    if (daemon.ipvs.module == "stock" && daemon.ipvs.services != 0)
        wrap(out, {"lvsd-ipvs-dkms would add: a fast path, retries, failover of all connections", Style::dim},
             view.width);
    if (!cluster.peers().empty() && !cluster.authenticated)
        wrap(out, {"the cluster link is not authenticated: see lvsctl cluster init", Style::dim}, view.width);
    for (const auto& note : daemon.notes)
        wrap(out, {note, Style::dim}, view.width);
}

void append_alerts(Lines& out, const std::vector<Alert>& alerts, std::size_t max, const View& view) {
    out.emplace_back();
    if (alerts.empty()) {
        wrap(out, {"No alerts.", Style::good}, view.width);
        return;
    }

    wrap(out, {"ALERTS", Style::bold}, view.width);
    for (const auto& alert : std::span(alerts).first(std::min(max, alerts.size()))) {
        if (alert.is_secondary) {
            wrap(out, alert_cell(alert, view.now), view.width, "  also ", 7);
            continue;
        }
        wrap(out, alert_cell(alert, view.now), view.width);
        wrap(out, {alert.command, Style::dim}, view.width, "  -> ", 5);
    }
    if (alerts.size() > max) wrap(out, {"... and more: lvsctl doctor"}, view.width);
}

void append_absent_overrides(Lines& out, const std::vector<std::string>& servers, std::size_t max, const View& view) {
    if (servers.empty()) return;
    const auto named = std::span(servers).first(std::min(max, servers.size()));
    wrap(out,
         {fmt::format("Overrides wait for servers that are not in the configuration: {}{}. `lvsctl enable` ends them.",
                      fmt::join(named, ", "), named.size() < servers.size() ? " and more" : ""),
          Style::dim},
         view.width);
}

std::string brief_routers(const std::vector<Router>& routers, const View& view) {
    constexpr std::size_t kMax = 4;
    if (routers.empty()) return {};

    Table table({{"ROUTER"}, {"FAMILY"}, {"STATE"}, {"SINCE", true}, {"ADDRESSES"}, {"REASON"}});
    for (const auto& router : std::span(routers).first(std::min(kMax, routers.size())))
        for (const auto& instance : router.instances)
            table.add({{router.name, Style::bold},
                       {std::string(to_string(instance.family))},
                       state_cell(instance.state),
                       since_cell(instance.since, view.now),
                       {addresses_text(instance.addresses)},
                       {instance.explanation, Style::dim}});

    auto lines = table.lines(view.width);
    if (routers.size() > kMax)
        wrap(lines, {fmt::format("... and {} more: lvsctl routers", routers.size() - kMax)}, view.width);
    return '\n' + to_text(lines, view.color);
}

std::string brief_services(const Overview& overview, const View& view) {
    const auto& totals = overview.daemon.totals;
    if (totals.services == 0) return {};

    Table table(
        {{"SERVICE"}, {"ADDRESS"}, {"STATE"}, {"SINCE", true}, {"SERVERS", true}, {"ACTIVE", true}, {"CONN/S", true}},
        {"ACTIVE", "SINCE"});
    for (const auto& service : overview.services)
        table.add({{service.name, Style::bold},
                   {match_text(service)},
                   state_cell(service.state),
                   since_cell(service.since, view.now),
                   {fmt::format("{}/{} up", service.servers_up, service.servers_total)},
                   number_cell(service.active_connections),
                   number_cell(service.traffic.connection_rate)});

    auto lines = table.lines(view.width);
    if (const auto more = overview.matching - overview.services.size(); more != 0)
        wrap(lines, {fmt::format("... and {} more: lvsctl status NAME, lvsctl status --all, lvsctl top", more)},
             view.width);
    wrap(lines, {totals_text(totals)}, view.width);
    wrap(lines, {traffic_text(overview.daemon, view.now)}, view.width);
    if (totals.overrides != 0)
        wrap(
            lines,
            {fmt::format("overrides by operators: {}; see lvsctl servers --overridden", totals.overrides), Style::warn},
            view.width);
    return '\n' + to_text(lines, view.color);
}

std::string fast_path_text(const FastPath& path) {
    if (!path.blocker.empty()) return "fast path: not used, " + path.blocker;
    if (!path.percent) return "fast path: ready, there were no packets yet";
    const auto cause = path.cause.empty() ? "" : "; " + path.cause;
    if (*path.percent == 0) return "fast path: ready, but not used lately" + cause;
    return fmt::format("fast path: {} % of the latest packets{}{}", *path.percent,
                       path.skips_counters ? "; the counters of iptables miss them" : "", cause);
}

std::string routers_text(const std::vector<Router>& routers, const View& view) {
    Table table({{"ROUTER"},
                 {"FAMILY"},
                 {"STATE"},
                 {"SINCE", true},
                 {"PRIORITY", true},
                 {"INTERFACE"},
                 {"VRID", true},
                 {"MASTER"},
                 {"ADDRESSES"},
                 {"REASON"}},
                {"VRID", "INTERFACE", "MASTER"});

    for (const auto& router : routers)
        for (const auto& instance : router.instances)
            table.add({{router.name, Style::bold},
                       {std::string(to_string(instance.family))},
                       state_cell(instance.state),
                       since_cell(instance.since, view.now),
                       {priority_text(instance)},
                       {router.interface},
                       {fmt::format("{}", router.vrid)},
                       {instance.master ? to_string(*instance.master) : "-"},
                       {addresses_text(instance.addresses)},
                       {instance.explanation, Style::dim}});
    return table.render(view.color, view.width);
}

void add_service(Table& table, const Service& service, const View& view) {
    table.add({{service.name, Style::bold},
               {match_text(service)},
               state_cell(service.state),
               since_cell(service.since, view.now),
               {fmt::format("{}/{} up", service.servers_up, service.servers_total)},
               {scheduler_text(service)},
               number_cell(service.active_connections),
               number_cell(service.inactive_connections),
               number_cell(service.traffic.connection_rate),
               {rate_text(service.traffic.in_byte_rate), Style::dim},
               {with_sessions(service.sessions, service.reason), Style::dim}});
}

// Adds a warning to the reason if a certificate of the server expires soon.
std::string reason_text(const Server& server) {
    constexpr std::int32_t kSoon = 30;
    std::optional<std::int32_t> days;
    for (const auto& check : server.checks)
        if (check.certificate_days && (!days || *check.certificate_days < *days)) days = check.certificate_days;
    if (!days || *days >= kSoon) return server.reason;

    const auto what = *days < 0 ? fmt::format("certificate expired {} d ago", -*days)
                                : fmt::format("certificate expires in {} d", *days);
    return server.reason.empty() ? what : server.reason + "; " + what;
}

void add_server(Table& table, const Server& server, const View& view) {
    table.add({{server.is_sorry ? "  sorry" : "  server", Style::dim},
               {server.title()},
               state_cell(server.state),
               since_cell(server.since, view.now),
               {weight_text(server)},
               {server.forward},
               number_cell(server.active_connections),
               number_cell(server.inactive_connections),
               number_cell(server.traffic.connection_rate),
               {rate_text(server.traffic.in_byte_rate), Style::dim},
               {with_sessions(server.sessions, reason_text(server)) + (server.is_added ? " [added at run time]" : ""),
                Style::dim}});
}

std::string services_text(const status::Services& services, const View& view) {
    Table table({{"SERVICE"},
                 {"ADDRESS"},
                 {"STATE"},
                 {"SINCE", true},
                 {"WEIGHT", true},
                 {"METHOD"},
                 {"ACTIVE", true},
                 {"INACTIVE", true},
                 {"CONN/S", true},
                 {"IN", true},
                 {"REASON"}},
                {"INACTIVE", "METHOD", "IN", "ACTIVE"});

    for (const auto& service : services) {
        add_service(table, service, view);
        for (const auto& server : service.servers)
            add_server(table, server, view);
    }
    return table.render(view.color, view.width);
}

// Overrides set by operators, in one table at the top, so that the next operator sees them at once.
std::string overrides_text(const Snapshot& snapshot, const View& view) {
    Table table({{"OBJECT"}, {"NAME"}, {"OVERRIDE"}, {"REASON"}});
    bool any = false;
    const auto add = [&](const char* kind, const std::string& object, const std::string& what,
                         const std::string& reason) {
        table.add({{kind, Style::dim}, {object, Style::bold}, {what, Style::warn}, {reason, Style::dim}});
        any = true;
    };

    for (const auto& router : snapshot.routers)
        for (const auto& instance : router.instances)
            if (instance.held || instance.preempt_suspended)
                add("router", fmt::format("{} {}", router.name, to_string(instance.family)),
                    instance.held ? "held" : "handed over", "");
    for (const auto& service : snapshot.services)
        for (const auto& server : service.servers)
            for (const auto& what : server.overrides)
                add("server", fmt::format("{}/{}", service.name, to_string(server.address)),
                    override_text(what, view.now), what.reason);
    return any ? table.render(view.color, view.width) : "";
}

// The summary of `no-standby` names the director that has the fault, which is not the one that has the alert.
std::string directors_text(const Alert& alert) {
    if (alert.directors.empty() || alert.kind == status::AlertKind::no_standby) return "";

    const bool is_only_a_risk = alert.is_urgent && !alert.affects_clients && !alert.service.empty();
    return fmt::format(" (on {}{})", fmt::join(alert.directors, ", "),
                       is_only_a_risk ? "; clients would notice it after a failover" : "");
}

}  // namespace

std::string member_text(const Snapshot& snapshot) {
    const auto& cluster = snapshot.cluster;
    if (cluster.membership == status::Membership::none) return cluster.name + " has no [announce]";
    return fmt::format("{} {}{}{}", cluster.name, membership_text(cluster.membership, cluster.announces),
                       cluster.membership_reason.empty() ? "" : ": ", cluster.membership_reason);
}

std::string role_text(const Snapshot& snapshot) {
    if (snapshot.routers.empty() && snapshot.cluster.membership != status::Membership::none)
        return member_text(snapshot);

    std::size_t all = 0, masters = 0, backups = 0;
    for (const auto& router : snapshot.routers)
        for (const auto& instance : router.instances) {
            ++all;
            masters += instance.state == RouterState::master ? 1 : 0;
            backups += instance.state == RouterState::backup ? 1 : 0;
        }

    const auto& name = snapshot.cluster.name.empty() ? snapshot.daemon.hostname : snapshot.cluster.name;
    const bool knows_routers = !snapshot.has_own_alert(AlertKind::starting);
    if (all == 0) return name + (knows_routers && snapshot.routers.empty() ? " has no virtual router" : " is starting");
    if (masters == all || backups == all) return name + (masters == all ? " is master" : " is backup");
    return fmt::format("{} is master of {} of {} virtual routers", name, masters, all);
}

Cell peer_cell(const Peer& peer, WallTime now) {
    auto text = peer.summary;
    if (peer.state == PeerState::gone) text += fmt::format(", silent for {}", short_span(now - peer.last_seen));
    if (peer.state == PeerState::stopped) text += fmt::format(" {} ago", short_span(now - peer.since));
    const bool is_fine = peer.state == PeerState::present && peer.ready && peer.same_config && peer.same_tables &&
                         peer.contested.empty();
    return {text, is_fine ? Style::good : Style::warn};
}

std::string alert_title(const Alert& alert) {
    return alert.summary + directors_text(alert);
}

std::string alert_text(const Alert& alert) {
    if (alert.detail.empty()) return alert_title(alert);
    return fmt::format("{}: {}{}", alert.summary, alert.detail, directors_text(alert));
}

Cell alert_cell(const Alert& alert, WallTime now) {
    auto text = alert_text(alert);
    if (alert.since != WallTime{}) text += fmt::format(" ({} ago)", short_span(now - alert.since));
    return {text, alert.is_urgent ? Style::bad : Style::warn};
}

std::string totals_text(const Totals& totals) {
    return fmt::format("{} of {} services and {} of {} servers are up", totals.services_up, totals.services,
                       totals.servers_up, totals.servers);
}

std::string traffic_text(const Daemon& daemon, WallTime now) {
    if (daemon.ipvs.counted == WallTime{}) return {};
    const auto& totals = daemon.totals;
    const auto age = now - daemon.ipvs.counted;
    return fmt::format("{} connections, {} new/s, {} in, {} out{}", totals.active_connections, totals.connection_rate,
                       rate_text(totals.in_byte_rate), rate_text(totals.out_byte_rate),
                       age > std::chrono::seconds(5) ? fmt::format(" ({} ago)", short_span(age)) : "");
}

std::string service_text(const Service& service, WallTime now) {
    return fmt::format("{} ({}, {}, {}) is {} for {}{}{}", service.name, match_text(service), scheduler_text(service),
                       service.forward, to_string(service.state), since_cell(service.since, now).text,
                       service.reason.empty() ? "" : ": ", service.reason);
}

Table table_of_servers(std::span<const Server> servers, WallTime now, bool has_routes) {
    std::vector<Column> columns{{"SERVER"},       {"STATE"},        {"SINCE", true},
                                {"WEIGHT", true}, {"ACTIVE", true}, {has_routes ? "REQ/S" : "CONN/S", true}};
    if (has_routes) columns.insert(columns.end(), {{"REQUESTS", true}, {"5XX", true}, {"TIME", true}});
    columns.push_back({"REASON"});
    Table table(columns, has_routes ? std::vector<std::string_view>{"SINCE", "REQUESTS", "WEIGHT"}
                                    : std::vector<std::string_view>{"SINCE", "CONN/S"});

    for (const auto& server : servers) {
        auto reason = reason_text(server);
        if (!server.overrides.empty() || server.is_added) reason += " [" + ctl::overrides_text(server, now) + "]";
        std::vector<Cell> row{{server.title()},
                              state_cell(server.state),
                              since_cell(server.since, now),
                              {weight_text(server)},
                              number_cell(server.active_connections),
                              number_cell(server.traffic.connection_rate)};
        const bool is_outlier =
            std::ranges::any_of(server.pools, [](const auto& each) { return !each.outlier.empty(); });
        if (has_routes) std::ranges::move(response_cells(server.responses), std::back_inserter(row));
        row.push_back({reason, is_outlier ? Style::warn : Style::dim});
        table.add(std::move(row));
    }
    return table;
}

// A server has a row of its own under the first route of a pool that has several.
Table table_of_routes(const Service& service) {
    Table table({{"ROUTE"}, {"TO"}, {"REQUESTS", true}, {"5XX", true}, {"TIME", true}, {"REASON"}}, {"REQUESTS"});
    std::map<std::string_view, std::vector<std::pair<const Server*, const ServerInPool*>>> by_pool;
    for (const auto& server : service.servers)
        for (const auto& each : server.pools)
            by_pool[each.pool].emplace_back(&server, &each);

    for (const auto& route : service.routes) {
        const auto [requests, errors, time] = response_cells(route.responses);
        table.add({{route.name, Style::bold}, {target_text(route)}, requests, errors, time, {}});
        for (const auto& [server, each] : std::exchange(by_pool[route.pool], {})) {
            const auto cells = response_cells(each->responses);
            const auto* ejected = each->is_ejected ? "ejected: " : "";
            const auto note = each->down.empty() ? ejected + each->outlier : "down: " + each->down;
            if (route.servers.size() > 1 || !note.empty())
                table.add({{}, {server->title()}, cells[0], cells[1], cells[2], {note, Style::warn}});
        }
    }
    return table;
}

Table table_of_queues(const Service& service) {
    Table table({{"QUEUE"}, {"WAITING", true}, {"TOTAL", true}, {"REJECTED", true}, {"ABANDONED", true}}, {"TOTAL"});
    for (const auto& queue : service.queues)
        table.add({{queue.pool.empty() ? service.name : queue.pool, Style::bold},
                   number_cell(queue.waiting),
                   number_cell(queue.queued),
                   number_cell(queue.rejected),
                   number_cell(queue.abandoned)});
    return table;
}

std::string render_brief(const Overview& overview, const View& view) {
    constexpr std::size_t kMaxAlerts = 6;
    Lines head;
    append_directors(head, overview, view);
    append_alerts(head, overview.daemon.alerts, kMaxAlerts, view);
    append_absent_overrides(head, overview.daemon.absent_overrides, 1, view);
    return to_text(head, view.color) + brief_routers(overview.routers, view) + brief_services(overview, view);
}

std::string render_service(const Service& service, const View& view) {
    Lines head;
    wrap(head, {service_text(service, view.now), style_of(service.state)}, view.width);
    if (service.ports.size() > 1) wrap(head, {fmt::format("addresses: {}", fmt::join(service.ports, " "))}, view.width);
    if (service.unassigned_address)
        wrap(head, {"no virtual router and no interface has " + to_string(*service.unassigned_address), Style::bad},
             view.width);

    if (service.late_binding) wrap(head, {"late binding: " + service.late_binding->summary}, view.width);
    if (service.full_nat) wrap(head, {"full NAT: " + service.full_nat->summary}, view.width);
    if (service.fast_path) wrap(head, {fast_path_text(*service.fast_path)}, view.width);
    if (service.maglev) wrap(head, {fmt::format("Maglev table: checksum {}", *service.maglev)}, view.width);

    return to_text(head, view.color) + '\n' +
           table_of_servers(service.servers, view.now, reads_http(service)).render(view.color, view.width) +
           (reads_http(service) ? '\n' + table_of_routes(service).render(view.color, view.width) : "") +
           (service.queues.empty() ? "" : '\n' + table_of_queues(service).render(view.color, view.width));
}

std::string render_status(const Snapshot& snapshot, const View& view) {
    const auto& config = snapshot.daemon.config;
    Lines head;
    append_directors(head, snapshot, view);
    wrap(head, {fmt::format("configuration {} from {}", config.generation, config.path)}, view.width);
    append_alerts(head, snapshot.daemon.alerts, SIZE_MAX, view);
    append_absent_overrides(head, snapshot.daemon.absent_overrides, SIZE_MAX, view);

    auto text = to_text(head, view.color);
    if (const auto overrides = overrides_text(snapshot, view); !overrides.empty()) text += '\n' + overrides;
    if (!snapshot.routers.empty()) text += '\n' + routers_text(snapshot.routers, view);
    if (!snapshot.services.empty()) text += '\n' + services_text(snapshot.services, view);
    return text;
}

}  // namespace lvs::ctl
