// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/families.hpp"

#include <ranges>
#include <set>
#include <span>

#include "lvsd/status/field_table.hpp"
#include "lvsd/status/outages.hpp"

namespace lvs::metrics {
namespace {

constexpr auto kGauge = Type::gauge;
constexpr auto kCounter = Type::counter;
constexpr auto kHistogram = Type::histogram;

// Writes no sample if the module reports no limit.
void add_limit(Samples& out, const DaemonRow& row, std::uint64_t status::LimitStatus::*field) {
    const auto& limit = row.snapshot.daemon.ipvs.limit;
    if (limit.max != 0) out.add(limit.*field);
}

// ---- lvsd as a whole

void add_outages(Samples& out, const DaemonRow& row) {
    const auto is_same_outage = [](const status::Alert&, const status::Alert& next) { return next.is_secondary; };
    std::set<std::string> outages;
    for (const auto outage : row.stats.cluster_alerts | std::views::chunk_by(is_same_outage)) {
        const auto& first = outage.front();
        if (first.is_urgent)
            outages.insert(label("kind", to_string(first.kind)) + "," + label("service", status::service_of(outage)) +
                           "," + label("harm", first.affects_clients ? "now" : "later"));
    }

    for (const auto& labels : outages)
        out.add(1, labels);
}

const std::array kDaemon{
    Family<DaemonRow>{
        "lvsd_build_info", kGauge, "Version of lvsd; always 1.",
        [](Samples& out, const DaemonRow& row) { out.add(1, label("version", row.snapshot.daemon.version)); }},
    Family<DaemonRow>{"lvsd_alert", kGauge, "1 for each kind of alert on this director; lvsctl status says what to do.",
                      [](Samples& out, const DaemonRow& row) {
                          std::set<status::AlertKind> told;
                          for (const auto& alert : row.snapshot.daemon.alerts)
                              if (told.insert(alert.kind).second)
                                  out.add(1, label("kind", to_string(alert.kind)) + "," +
                                                 label("urgent", alert.is_urgent ? "yes" : "no"));
                      }},
    Family<DaemonRow>{"lvsd_outage", kGauge,
                      "1 for the first alert of each outage in the whole cluster. harm: clients fail now, or later.",
                      add_outages},
    Family<DaemonRow>{"lvsd_config_on_disk_loaded", kGauge, "1 if the files on disk are the configuration in force.",
                      [](Samples& out, const DaemonRow& row) {
                          out.add(row.snapshot.daemon.config.changed == status::WallTime{} ? 1 : 0);
                      }},
    Family<DaemonRow>{
        "lvsd_config_on_disk_valid", kGauge, "1 if lvsd would start with the files on disk.",
        [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.config.changed_error.empty() ? 1 : 0); }},
    Family<DaemonRow>{"lvsd_events", kCounter, "Events by name, as lvsctl events shows them.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [name, count] : row.stats.events)
                              out.add(count, label("event", name));
                      }},
    Family<DaemonRow>{"lvsd_loop_delay_seconds", kHistogram, "How late the main loop handles a timer.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.loop_delay); }},
    Family<DaemonRow>{"lvsd_certificate_expiry_timestamp_seconds", kGauge,
                      "When a certificate that clients get expires.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [file, time] : row.stats.certificates)
                              out.add(time, label("file", file));
                      }},
    Family<DaemonRow>{"lvsd_metrics_scrapes", kCounter, "Number of scrapes of these metrics.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.scrapes); }},
    Family<DaemonRow>{"lvsd_channel_authenticated", kGauge,
                      "1 if the cluster link has a key. Absent if the link is off.",
                      [](Samples& out, const DaemonRow& row) {
                          const auto& cluster = row.snapshot.cluster;
                          if (cluster.channel) out.add(cluster.authenticated ? 1 : 0);
                      }},
    // the kernel's table
    Family<DaemonRow>{"lvsd_ipvs_info", kGauge, "Name and version of the IPVS module, as labels; always 1.",
                      [](Samples& out, const DaemonRow& row) {
                          const auto& ipvs = row.snapshot.daemon.ipvs;
                          out.add(1, label("module", ipvs.module) + "," + label("version", ipvs.version));
                      }},
    Family<DaemonRow>{
        "lvsd_ipvs_connections", kGauge,
        "Connections and persistence templates in the kernel. This and the next four need lvsd's module.",
        [](Samples& out, const DaemonRow& row) { add_limit(out, row, &status::LimitStatus::connections); }},
    Family<DaemonRow>{"lvsd_ipvs_connections_limit", kGauge, "The maximum, net.ipv4.vs.conn_max.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &status::LimitStatus::max); }},
    Family<DaemonRow>{"lvsd_ipvs_connections_refused", kCounter,
                      "New connections refused because all were in use, or for lack of memory.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &status::LimitStatus::refused); }},
    Family<DaemonRow>{"lvsd_ipvs_connections_displaced", kCounter,
                      "Closed, half-open and idle connections that made room for new ones.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &status::LimitStatus::displaced); }},
    Family<DaemonRow>{"lvsd_ipvs_syns_delayed", kCounter, "SYNs that clients had to send again, in a flood.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &status::LimitStatus::delayed); }},
    Family<DaemonRow>{"lvsd_ipvs_commands", kCounter, "Commands sent to the kernel to change its IPVS table.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.commands); }},
    Family<DaemonRow>{"lvsd_ipvs_failures", kCounter, "Failed attempts to bring the kernel's IPVS table up to date.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.apply_failures); }},
    Family<DaemonRow>{"lvsd_plan_duration_seconds", kHistogram,
                      "Time to compute the desired IPVS table and the changes to it.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.plan_duration); }},
    Family<DaemonRow>{"lvsd_ipvs_apply_duration_seconds", kHistogram,
                      "Time to apply changes: from the first request to the kernel to its last response.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.apply_duration); }},
    Family<DaemonRow>{"lvsd_ipvs_read_duration_seconds", kHistogram,
                      "Time to read the kernel's IPVS table: the whole, or some of its services (part).",
                      [](Samples& out, const DaemonRow& row) {
                          out.add(row.stats.read_duration, label("scope", "whole"));
                          out.add(row.stats.read_part_duration, label("scope", "part"));
                      }},
    Family<DaemonRow>{"lvsd_ipvs_server_failures", kCounter,
                      "Reports of lvsd's IPVS module that a server failed connections, by reason.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [reason, count] : row.stats.failure_reports)
                              out.add(count, label("reason", reason));
                      }},
    // the checks
    Family<DaemonRow>{"lvsd_checker_up", kGauge, "1 if all checker processes are running.",
                      [](Samples& out, const DaemonRow& row) {
                          out.add(row.snapshot.daemon.checker.state == status::CheckerState::running ? 1 : 0);
                      }},
    Family<DaemonRow>{"lvsd_check_duration_seconds", kHistogram, "Duration of checks, by kind.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [kind, histogram] : row.stats.check_duration)
                              out.add(histogram, label("kind", kind));
                      }},
    Family<DaemonRow>{"lvsd_check_lag_seconds", kGauge, "How late checks start: median, 99th percentile, worst.",
                      [](Samples& out, const DaemonRow& row) {
                          const auto& lag = row.stats.check_lag;
                          out.add(lag.p50, label("stat", "p50"));
                          out.add(lag.p99, label("stat", "p99"));
                          out.add(lag.max, label("stat", "max"));
                      }},
    Family<DaemonRow>{"lvsd_checks_running", kGauge, "Checks running now.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.check_lag.running); }},
    Family<DaemonRow>{"lvsd_checks_started", kCounter, "Checks started.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.checks_started); }},
    Family<DaemonRow>{"lvsd_checks_unchecked", kCounter,
                      "Checks that this host could not run, for example without a free port.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.checks_unchecked); }},
    // notify scripts
    Family<DaemonRow>{"lvsd_notify_runs", kCounter, "Runs of notify scripts, by result.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [result, count] : row.stats.notify.runs)
                              out.add(count, label("result", result));
                      }},
    Family<DaemonRow>{"lvsd_notify_dropped", kCounter, "Runs of notify scripts dropped because too many were waiting.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.notify.dropped); }},
    Family<DaemonRow>{"lvsd_notify_waiting", kGauge, "Runs of notify scripts that wait for their turn.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.notify.waiting); }},
};

// ---- the other directors

const std::array kPeer{
    Family<PeerRow>{
        "lvsd_peer_up", kGauge, "1 if the other director is reachable on the cluster link.",
        [](Samples& out, const PeerRow& row) { out.add(row.peer.state == status::PeerState::present ? 1 : 0); }},
    Family<PeerRow>{"lvsd_peer_same_tables", kGauge, "1 if its announced services have the same Maglev tables as ours.",
                    [](Samples& out, const PeerRow& row) {
                        if (row.peer.membership != status::Membership::none) out.add(row.peer.same_tables ? 1 : 0);
                    }},
    Family<PeerRow>{"lvsd_peer_contested_routers", kGauge, "Virtual routers of which both directors are master.",
                    [](Samples& out, const PeerRow& row) { out.add(row.peer.contested.size()); }},
};

// ---- virtual routers

const std::array kRouter{
    Family<RouterRow>{
        "lvsd_vrrp_master", kGauge, "1 if this director is master.",
        [](Samples& out, const RouterRow& row) { out.add(row.instance.state == status::RouterState::master ? 1 : 0); }},
};

// ---- virtual services

template <auto Count>
void add_queues(Samples& out, const ServiceRow& row) {
    for (const auto& queue : row.service.queues)
        out.add(queue.*Count, label("pool", queue.pool));
}

const std::array kService{
    Family<ServiceRow>{"lvsd_service_up", kGauge, "1 if its state is up or degraded, so that its clients are served.",
                       [](Samples& out, const ServiceRow& row) {
                           const auto state = row.service.state;
                           if (row.service.is_leaving) return;
                           out.add(state == status::ServiceState::up || state == status::ServiceState::degraded ? 1
                                                                                                                : 0);
                       }},
    Family<ServiceRow>{"lvsd_service_requests", kCounter, "Requests or passed connections in lvsd-proxy.",
                       [](Samples& out, const ServiceRow& row) {
                           if (row.service.mode != status::ServiceMode::ipvs) out.add(row.service.responses.requests);
                       }},
    Family<ServiceRow>{"lvsd_service_errors", kCounter,
                       "Requests for servers that got status 5xx, or connections that no server accepted.",
                       [](Samples& out, const ServiceRow& row) {
                           if (row.service.mode != status::ServiceMode::ipvs) out.add(row.service.responses.errors);
                       }},
    Family<ServiceRow>{"lvsd_pool_queue_length", kGauge, "Requests that wait for a server now.",
                       add_queues<&status::Queue::waiting>},
    Family<ServiceRow>{"lvsd_pool_queue_requests", kCounter, "Requests that had to wait for a server.",
                       add_queues<&status::Queue::queued>},
    Family<ServiceRow>{"lvsd_pool_queue_rejected", kCounter, "Requests that met a full queue, or waited too long.",
                       add_queues<&status::Queue::rejected>},
    Family<ServiceRow>{"lvsd_pool_queue_abandoned", kCounter, "Waiting requests whose client has left.",
                       add_queues<&status::Queue::abandoned>},
    Family<ServiceRow>{"lvsd_route_requests", kCounter, "Requests or passed connections, by the class of their status.",
                       [](Samples& out, const ServiceRow& row) {
                           for (const auto& route : row.service.routes)
                               for (const auto& [status, count] : route.requests)
                                   out.add(count, label("route", route.name) + "," + label("status", status));
                       }},
    Family<ServiceRow>{"lvsd_route_duration_seconds", kHistogram,
                       "From the first byte of a request to the last of its response.",
                       [](Samples& out, const ServiceRow& row) {
                           for (const auto& route : row.service.routes)
                               out.add(route.duration, label("route", route.name));
                       }},
};

// ---- real servers

const std::array kServer{
    Family<ServerRow>{"lvsd_server_up", kGauge, "1 if it is up, or a sorry server that serves.",
                      [](Samples& out, const ServerRow& row) {
                          const auto state = row.server.state;
                          out.add(state == status::ServerState::up || state == status::ServerState::sorry ? 1 : 0);
                      }},
    Family<ServerRow>{"lvsd_server_source_port_exhausted", kCounter,
                      "Connections refused because full NAT had no source port.",
                      [](Samples& out, const ServerRow& row) {
                          if (row.server.forward == "fullnat") out.add(row.server.source_port_exhausted);
                      }},
    Family<ServerRow>{"lvsd_server_responses", kCounter,
                      "Its responses in each pool, by the class of their status; none: it failed to respond.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& each : row.server.pools)
                              for (const auto& [status, count] : each.by_status)
                                  out.add(count, label("pool", each.pool) + "," + label("status", status));
                      },
                      true},
    Family<ServerRow>{"lvsd_server_response_seconds", kHistogram,
                      "How long the requests of each pool wait for the head of its response.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& each : row.server.pools)
                              out.add(each.duration, label("pool", each.pool));
                      },
                      true},
    Family<ServerRow>{"lvsd_server_outlier", kGauge, "1 if it serves a pool far worse than its neighbours do.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& each : row.server.pools)
                              out.add(each.outlier.empty() ? 0 : 1, label("pool", each.pool));
                      }},
    Family<ServerRow>{"lvsd_server_overridden", kGauge, "Overrides set by operators, as a label; always 1.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& what : row.server.overrides)
                              out.add(1, label("override", status::to_string(what.kind)));
                      }},
};

// ---- checks

const std::array kCheck{
    Family<CheckRow>{
        "lvsd_check_up", kGauge, "1 if the check passes.",
        [](Samples& out, const CheckRow& row) { out.add(row.check.state == status::CheckState::up ? 1 : 0); }},
    Family<CheckRow>{"lvsd_check_certificate_expiry_seconds", kGauge,
                     "Time until the server's certificate expires, in whole days; negative after it has expired.",
                     [](Samples& out, const CheckRow& row) {
                         if (row.check.certificate_days) out.add(86'400.0 * *row.check.certificate_days);
                     }},
};

// ---- the metrics that status/fields.hpp names

template <class T>
void add_value(Samples& out, const T& value) {
    if constexpr (std::is_enum_v<T>) {
        out.add(1, label("state", status::word(value)));
    } else if constexpr (std::same_as<T, status::NamedCounters>) {
        for (const auto& [reason, count] : value)
            out.add(count, label("reason", reason));
    } else if constexpr (requires { value.has_value(); }) {
        if (value) add_value(out, *value);
    } else if constexpr (std::signed_integral<T>) {
        out.add(static_cast<double>(value));
    } else if constexpr (requires { out.add(value); }) {
        out.add(value);
    } else {
        LVS_ASSERT(false);  // a text or a list is no metric
    }
}

template <class T>
struct SampleWriter {
    static void write(Samples& out, const void* member) { add_value(out, *static_cast<const T*>(member)); }
    static constexpr auto kValue = &write;
};

template <class Row>
std::vector<Family<Row>> with_fields(std::span<const Family<Row>> derived) {
    using Object = std::remove_cvref_t<decltype(std::declval<Row>().object())>;
    std::vector<Family<Row>> out(derived.begin(), derived.end());
    for (const auto& field : status::field_table<Object, SampleWriter>()) {
        const auto& options = field.options;
        if (options.metric.empty()) continue;
        const auto write = [field](Samples& samples, const Row& row) {
            field.handler(samples, field.in(&row.object()));
        };
        out.push_back({std::string(Row::kPrefix).append(options.metric), options.is_counter ? kCounter : kGauge,
                       options.help, write, options.is_server_traffic});
    }
    return out;
}

}  // namespace

template <>
std::span<const Family<DaemonRow>> families<DaemonRow>() {
    static const auto all = with_fields<DaemonRow>(kDaemon);
    return all;
}
template <>
std::span<const Family<PeerRow>> families<PeerRow>() {
    static const auto all = with_fields<PeerRow>(kPeer);
    return all;
}
template <>
std::span<const Family<RouterRow>> families<RouterRow>() {
    static const auto all = with_fields<RouterRow>(kRouter);
    return all;
}
template <>
std::span<const Family<ServiceRow>> families<ServiceRow>() {
    static const auto all = with_fields<ServiceRow>(kService);
    return all;
}
template <>
std::span<const Family<ServerRow>> families<ServerRow>() {
    static const auto all = with_fields<ServerRow>(kServer);
    return all;
}
template <>
std::span<const Family<CheckRow>> families<CheckRow>() {
    static const auto all = with_fields<CheckRow>(kCheck);
    return all;
}

}  // namespace lvs::metrics
