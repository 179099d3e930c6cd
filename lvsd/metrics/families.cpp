// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/metrics/families.hpp"

#include <set>

namespace lvs::metrics {
namespace {

constexpr auto kGauge = Type::gauge;
constexpr auto kCounter = Type::counter;
constexpr auto kHistogram = Type::histogram;

double age(const state::Snapshot& snapshot, state::WallTime since) {
    if (since == state::WallTime{}) return 0;
    return std::max(std::chrono::duration<double>(snapshot.taken - since).count(), 0.0);
}

template <class E>
std::string state_label(E value) {
    return label("state", state::to_string(value));
}

// Writes no sample if the module reports no limit.
void add_limit(Samples& out, const DaemonRow& row, std::uint64_t state::LimitStatus::*field) {
    const auto& limit = row.snapshot.daemon.ipvs.limit;
    if (limit.most != 0) out.add(limit.*field);
}

// ---- lvsd as a whole

constexpr std::array kDaemon{
    Family<DaemonRow>{
        "lvsd_build_info", kGauge, "Version of lvsd; always 1.",
        [](Samples& out, const DaemonRow& row) { out.add(1, label("version", row.snapshot.daemon.version)); }},
    Family<DaemonRow>{"lvsd_start_time_seconds", kGauge, "When lvsd started, in seconds since 1970.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.started); }},
    Family<DaemonRow>{
        "lvsd_concern", kGauge, "1 for each kind of thing that needs an operator; lvsctl status says what to do.",
        [](Samples& out, const DaemonRow& row) {
            std::set<std::string_view> told;
            for (const auto& alert : row.snapshot.daemon.alerts)
                if (told.insert(alert.kind).second)
                    out.add(1, label("kind", alert.kind) + "," + label("urgent", alert.is_urgent ? "yes" : "no"));
        }},
    Family<DaemonRow>{"lvsd_config_generation", kGauge, "Number of configurations applied since lvsd started.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.config.generation); }},
    Family<DaemonRow>{"lvsd_config_last_reload_successful", kGauge, "1 if the last load or reload was accepted.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.config.last_ok ? 1 : 0); }},
    Family<DaemonRow>{"lvsd_config_on_disk_loaded", kGauge, "1 if the files on disk are the configuration in force.",
                      [](Samples& out, const DaemonRow& row) {
                          out.add(row.snapshot.daemon.config.changed == state::WallTime{} ? 1 : 0);
                      }},
    Family<DaemonRow>{
        "lvsd_config_on_disk_valid", kGauge, "1 if lvsd would start with the files on disk.",
        [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.config.changed_error.empty() ? 1 : 0); }},
    Family<DaemonRow>{"lvsd_config_loaded_timestamp_seconds", kGauge, "When the current configuration was loaded.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.config.loaded); }},
    Family<DaemonRow>{"lvsd_events", kCounter, "Events by name, as lvsctl watch shows them.",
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
    Family<DaemonRow>{"lvsd_channel_ignored", kCounter, "Messages on the cluster link that were ignored, by reason.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [reason, count] : row.snapshot.cluster.ignored)
                              out.add(count, label("reason", reason));
                      }},
    // the kernel's table
    Family<DaemonRow>{"lvsd_ipvs_available", kGauge, "1 if the kernel's IPVS table matches the configuration.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.ipvs.available ? 1 : 0); }},
    Family<DaemonRow>{"lvsd_ipvs_info", kGauge, "Name and version of the IPVS module, as labels; always 1.",
                      [](Samples& out, const DaemonRow& row) {
                          const auto& ipvs = row.snapshot.daemon.ipvs;
                          out.add(1, label("module", ipvs.module) + "," + label("version", ipvs.version));
                      }},
    Family<DaemonRow>{"lvsd_ipvs_services", kGauge, "Services that lvsd keeps in the kernel's IPVS table.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.ipvs.services); }},
    Family<DaemonRow>{"lvsd_ipvs_servers", kGauge, "Servers that lvsd keeps in the kernel's IPVS table.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.ipvs.servers); }},
    Family<DaemonRow>{"lvsd_ipvs_refused_services", kGauge,
                      "Services with an entry that the kernel refuses; lvsd keeps trying.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.ipvs.refused); }},
    Family<DaemonRow>{"lvsd_ipvs_drift_repairs", kCounter, "IPVS entries repaired after another program changed them.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.ipvs.repairs); }},
    Family<DaemonRow>{
        "lvsd_ipvs_connections", kGauge,
        "Connections and persistence templates in the kernel. This and the next four need lvsd's module.",
        [](Samples& out, const DaemonRow& row) { add_limit(out, row, &state::LimitStatus::connections); }},
    Family<DaemonRow>{"lvsd_ipvs_connections_limit", kGauge, "The most there may be, net.ipv4.vs.conn_max.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &state::LimitStatus::most); }},
    Family<DaemonRow>{"lvsd_ipvs_connections_refused", kCounter,
                      "New connections refused because all were in use, or for lack of memory.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &state::LimitStatus::refused); }},
    Family<DaemonRow>{"lvsd_ipvs_connections_displaced", kCounter,
                      "Closed, half-open and idle connections that made room for new ones.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &state::LimitStatus::displaced); }},
    Family<DaemonRow>{"lvsd_ipvs_syns_delayed", kCounter, "SYNs that clients had to send again, in a flood.",
                      [](Samples& out, const DaemonRow& row) { add_limit(out, row, &state::LimitStatus::delayed); }},
    Family<DaemonRow>{"lvsd_ipvs_applied_timestamp_seconds", kGauge,
                      "When lvsd last wrote the kernel's IPVS table or found it correct.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.ipvs.last_applied); }},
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
                          out.add(row.snapshot.daemon.worker.state == state::WorkerState::running ? 1 : 0);
                      }},
    Family<DaemonRow>{"lvsd_checker_restarts", kCounter, "Restarts of checker processes.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.worker.restarts); }},
    Family<DaemonRow>{"lvsd_checker_processes", kGauge, "Running checker processes.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.worker.running); }},
    Family<DaemonRow>{"lvsd_checker_memory_bytes", kGauge, "Memory used by all checker processes.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.worker.memory); }},
    Family<DaemonRow>{"lvsd_check_duration_seconds", kHistogram, "Duration of checks, by kind.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [kind, histogram] : row.stats.check_duration)
                              out.add(histogram, label("kind", kind));
                      }},
    Family<DaemonRow>{"lvsd_check_lag_seconds", kGauge, "How late checks start: median, 99th percentile, worst.",
                      [](Samples& out, const DaemonRow& row) {
                          const auto& lag = row.stats.check_lag;
                          out.add(lag.p50, label("which", "p50"));
                          out.add(lag.p99, label("which", "p99"));
                          out.add(lag.max, label("which", "max"));
                      }},
    Family<DaemonRow>{"lvsd_checks_running", kGauge, "Checks running now.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.check_lag.running); }},
    Family<DaemonRow>{"lvsd_checks_started", kCounter, "Checks started.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.checks_started); }},
    Family<DaemonRow>{"lvsd_checks_unchecked", kCounter,
                      "Checks that this host could not run, for example without a free port.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.stats.checks_unchecked); }},
    // the VRRP thread
    Family<DaemonRow>{"lvsd_vrrp_realtime", kGauge, "1 if the VRRP thread has real-time priority.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.vrrp.realtime ? 1 : 0); }},
    Family<DaemonRow>{"lvsd_vrrp_late_wakeups", kCounter, "Times the VRRP thread woke more than 5 ms late.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.vrrp.late_wakeups); }},
    Family<DaemonRow>{"lvsd_vrrp_worst_lateness_seconds", kGauge, "Longest delay of a wakeup of the VRRP thread.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.vrrp.worst_lateness); }},
    Family<DaemonRow>{"lvsd_vrrp_events_lost", kCounter, "VRRP events lost because the main thread was too slow.",
                      [](Samples& out, const DaemonRow& row) { out.add(row.snapshot.daemon.vrrp.events_lost); }},
    Family<DaemonRow>{"lvsd_vrrp_discarded", kCounter,
                      "VRRP packets that match no configured virtual router, by reason.",
                      [](Samples& out, const DaemonRow& row) {
                          for (const auto& [reason, count] : row.snapshot.daemon.vrrp.ignored)
                              out.add(count, label("reason", reason));
                      }},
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

constexpr std::array kPeer{
    Family<PeerRow>{
        "lvsd_peer_up", kGauge, "1 if the other director is reachable on the cluster link.",
        [](Samples& out, const PeerRow& row) { out.add(row.peer.state == state::PeerState::present ? 1 : 0); }},
    Family<PeerRow>{"lvsd_peer_state", kGauge, "The state, as a label; always 1.",
                    [](Samples& out, const PeerRow& row) { out.add(1, state_label(row.peer.state)); }},
    Family<PeerRow>{"lvsd_peer_last_heard_timestamp_seconds", kGauge, "When its last message arrived.",
                    [](Samples& out, const PeerRow& row) { out.add(row.peer.heard); }},
    Family<PeerRow>{"lvsd_peer_ready", kGauge, "1 if it can take over.",
                    [](Samples& out, const PeerRow& row) { out.add(row.peer.ready ? 1 : 0); }},
    Family<PeerRow>{"lvsd_peer_same_config", kGauge, "1 if its configuration is the same as ours.",
                    [](Samples& out, const PeerRow& row) { out.add(row.peer.same_config ? 1 : 0); }},
    Family<PeerRow>{"lvsd_peer_same_tables", kGauge, "1 if its announced services have the same Maglev tables as ours.",
                    [](Samples& out, const PeerRow& row) {
                        if (!row.peer.membership.empty()) out.add(row.peer.same_tables ? 1 : 0);
                    }},
    Family<PeerRow>{"lvsd_peer_contested_routers", kGauge, "Virtual routers of which both directors are master.",
                    [](Samples& out, const PeerRow& row) { out.add(row.peer.contested.size()); }},
    Family<PeerRow>{"lvsd_peer_servers_up", kGauge, "Servers that it sees as up.",
                    [](Samples& out, const PeerRow& row) { out.add(row.peer.servers_up); }},
};

// ---- virtual routers

constexpr std::array kRouter{
    Family<RouterRow>{
        "lvsd_vrrp_master", kGauge, "1 if this director is master.",
        [](Samples& out, const RouterRow& row) { out.add(row.instance.state == state::RouterState::master ? 1 : 0); }},
    Family<RouterRow>{"lvsd_vrrp_state", kGauge, "The state, as a label; always 1.",
                      [](Samples& out, const RouterRow& row) { out.add(1, state_label(row.instance.state)); }},
    Family<RouterRow>{"lvsd_vrrp_state_age_seconds", kGauge, "How long it has been in this state.",
                      [](Samples& out, const RouterRow& row) { out.add(age(row.snapshot, row.instance.since)); }},
    Family<RouterRow>{"lvsd_vrrp_priority", kGauge, "The advertised priority.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.effective_priority); }},
    Family<RouterRow>{"lvsd_vrrp_configured_priority", kGauge, "The priority in the configuration.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.priority); }},
    Family<RouterRow>{"lvsd_vrrp_advert_interval_seconds", kGauge, "The interval between adverts of this director.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.advert_interval); }},
    Family<RouterRow>{"lvsd_vrrp_transitions", kCounter, "How often this director became master.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.transitions); }},
    Family<RouterRow>{"lvsd_vrrp_adverts_sent", kCounter, "Adverts sent.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.adverts_sent); }},
    Family<RouterRow>{"lvsd_vrrp_adverts_received", kCounter, "Valid adverts received.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.adverts_received); }},
    Family<RouterRow>{"lvsd_vrrp_adverts_ignored", kCounter, "Adverts received and ignored, by reason.",
                      [](Samples& out, const RouterRow& row) {
                          for (const auto& [reason, count] : row.instance.ignored)
                              out.add(count, label("reason", reason));
                      }},
    Family<RouterRow>{"lvsd_vrrp_late_adverts", kCounter, "Adverts sent more than 5 ms late.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.late_adverts); }},
    Family<RouterRow>{"lvsd_vrrp_worst_advert_lateness_seconds", kGauge, "Longest delay of an advert.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.worst_lateness); }},
    Family<RouterRow>{"lvsd_vrrp_stalls", kCounter,
                      "How often it ran so late that it listened for another master before it sent adverts.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.stalls); }},
    Family<RouterRow>{"lvsd_vrrp_contests", kCounter, "Adverts received from a second master with a lower priority.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.contests); }},
    Family<RouterRow>{"lvsd_vrrp_held", kGauge, "1 if an operator holds it, so that it cannot become master.",
                      [](Samples& out, const RouterRow& row) { out.add(row.instance.held ? 1 : 0); }},
};

// ---- virtual services

constexpr std::array kService{
    Family<ServiceRow>{"lvsd_service_up", kGauge, "1 if it needs no server, or one is up that is not the sorry server.",
                       [](Samples& out, const ServiceRow& row) {
                           const auto state = row.service.state;
                           if (row.service.is_leaving) return;
                           out.add(state == state::ServiceState::up || state == state::ServiceState::degraded ? 1 : 0);
                       }},
    Family<ServiceRow>{"lvsd_service_state", kGauge, "The state, as a label; always 1.",
                       [](Samples& out, const ServiceRow& row) { out.add(1, state_label(row.service.state)); }},
    Family<ServiceRow>{"lvsd_service_state_age_seconds", kGauge, "How long it has been in this state.",
                       [](Samples& out, const ServiceRow& row) { out.add(age(row.snapshot, row.service.since)); }},
    Family<ServiceRow>{"lvsd_service_servers", kGauge, "Its servers, without the sorry server.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.servers_total); }},
    Family<ServiceRow>{"lvsd_service_servers_up", kGauge, "Its servers that are up or standby.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.servers_up); }},
    Family<ServiceRow>{
        "lvsd_service_maglev_checksum", kGauge,
        "Checksum of the table of the scheduler mh. With equal checksums directors choose the same servers.",
        [](Samples& out, const ServiceRow& row) {
            if (row.service.maglev) out.add(*row.service.maglev);
        }},
    Family<ServiceRow>{"lvsd_service_active_connections", kGauge, "Active connections now.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.active_connections); }},
    Family<ServiceRow>{"lvsd_service_inactive_connections", kGauge, "Inactive connections now.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.inactive_connections); }},
    Family<ServiceRow>{"lvsd_service_connections", kCounter, "Connections since it was added to the kernel.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.connections); }},
    Family<ServiceRow>{"lvsd_service_in_packets", kCounter, "Packets from clients.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.in_packets); }},
    Family<ServiceRow>{"lvsd_service_out_packets", kCounter, "Packets to clients, where they pass this director.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.out_packets); }},
    Family<ServiceRow>{"lvsd_service_in_bytes", kCounter, "Bytes from clients.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.in_bytes); }},
    Family<ServiceRow>{"lvsd_service_out_bytes", kCounter, "Bytes to clients, where they pass this director.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.out_bytes); }},
    Family<ServiceRow>{"lvsd_service_connection_rate", kGauge, "New connections per second, by the kernel's estimator.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.connection_rate); }},
    Family<ServiceRow>{"lvsd_service_in_packet_rate", kGauge, "Packets per second from clients.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.in_packet_rate); }},
    Family<ServiceRow>{"lvsd_service_out_packet_rate", kGauge, "Packets per second to clients.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.out_packet_rate); }},
    Family<ServiceRow>{"lvsd_service_in_byte_rate", kGauge, "Bytes per second from clients.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.in_byte_rate); }},
    Family<ServiceRow>{"lvsd_service_out_byte_rate", kGauge, "Bytes per second to clients.",
                       [](Samples& out, const ServiceRow& row) { out.add(row.service.traffic.out_byte_rate); }},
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

constexpr std::array kServer{
    Family<ServerRow>{"lvsd_server_up", kGauge, "1 if it is up, or a sorry server that serves.",
                      [](Samples& out, const ServerRow& row) {
                          const auto state = row.server.state;
                          out.add(state == state::ServerState::up || state == state::ServerState::sorry ? 1 : 0);
                      }},
    Family<ServerRow>{"lvsd_server_state", kGauge, "The state, as a label; always 1.",
                      [](Samples& out, const ServerRow& row) { out.add(1, state_label(row.server.state)); }},
    Family<ServerRow>{"lvsd_server_state_age_seconds", kGauge, "How long it has been in this state.",
                      [](Samples& out, const ServerRow& row) { out.add(age(row.snapshot, row.server.since)); }},
    Family<ServerRow>{"lvsd_server_weight", kGauge, "The weight in the kernel now; 0 also when it is not in the table.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.effective_weight); }},
    Family<ServerRow>{"lvsd_server_configured_weight", kGauge, "The weight in the configuration.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.weight); }},
    Family<ServerRow>{"lvsd_server_active_connections", kGauge, "Active connections now.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.active_connections); }},
    Family<ServerRow>{"lvsd_server_inactive_connections", kGauge, "Inactive connections now.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.inactive_connections); }},
    Family<ServerRow>{"lvsd_server_no_port", kCounter, "Connections refused because full NAT had no source port.",
                      [](Samples& out, const ServerRow& row) {
                          if (row.server.forward == "fullnat") out.add(row.server.no_port);
                      }},
    Family<ServerRow>{"lvsd_server_connections", kCounter, "Connections since it was added to the kernel.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.connections); }, true},
    Family<ServerRow>{"lvsd_server_in_packets", kCounter, "Packets from clients.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.in_packets); }, true},
    Family<ServerRow>{"lvsd_server_out_packets", kCounter, "Packets to clients, where they pass this director.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.out_packets); }, true},
    Family<ServerRow>{"lvsd_server_in_bytes", kCounter, "Bytes from clients.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.in_bytes); }, true},
    Family<ServerRow>{"lvsd_server_out_bytes", kCounter, "Bytes to clients, where they pass this director.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.out_bytes); }, true},
    Family<ServerRow>{"lvsd_server_connection_rate", kGauge, "New connections per second, by the kernel's estimator.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.connection_rate); }, true},
    Family<ServerRow>{"lvsd_server_in_packet_rate", kGauge, "Packets per second from clients.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.in_packet_rate); }, true},
    Family<ServerRow>{"lvsd_server_out_packet_rate", kGauge, "Packets per second to clients.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.out_packet_rate); }, true},
    Family<ServerRow>{"lvsd_server_in_byte_rate", kGauge, "Bytes per second from clients.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.in_byte_rate); }, true},
    Family<ServerRow>{"lvsd_server_out_byte_rate", kGauge, "Bytes per second to clients.",
                      [](Samples& out, const ServerRow& row) { out.add(row.server.traffic.out_byte_rate); }, true},
    Family<ServerRow>{"lvsd_server_responses", kCounter,
                      "Its responses in each route, by the class of their status; none: it failed to respond.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& each : row.server.routes)
                              for (const auto& [status, count] : each.by_status)
                                  out.add(count, label("route", each.route) + "," + label("status", status));
                      },
                      true},
    Family<ServerRow>{"lvsd_server_response_seconds", kHistogram,
                      "How long the requests of each route wait for the head of its response.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& each : row.server.routes)
                              out.add(each.duration, label("route", each.route));
                      },
                      true},
    Family<ServerRow>{"lvsd_server_outlier", kGauge, "1 if it serves a route far worse than its neighbours do.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& each : row.server.routes)
                              out.add(each.outlier.empty() ? 0 : 1, label("route", each.route));
                      }},
    Family<ServerRow>{"lvsd_server_overridden", kGauge, "Overrides set by operators, as a label; always 1.",
                      [](Samples& out, const ServerRow& row) {
                          for (const auto& what : row.server.overrides)
                              out.add(1, label("override", state::to_string(what.kind)));
                      }},
};

// ---- checks

constexpr std::array kCheck{
    Family<CheckRow>{
        "lvsd_check_up", kGauge, "1 if the check passes.",
        [](Samples& out, const CheckRow& row) { out.add(row.check.state == state::CheckState::up ? 1 : 0); }},
    Family<CheckRow>{"lvsd_check_state_age_seconds", kGauge, "How long the check has been in its state.",
                     [](Samples& out, const CheckRow& row) { out.add(age(row.snapshot, row.check.since)); }},
    Family<CheckRow>{"lvsd_check_last_run_timestamp_seconds", kGauge, "When the last run ended.",
                     [](Samples& out, const CheckRow& row) { out.add(row.check.last_run); }},
    Family<CheckRow>{"lvsd_check_last_duration_seconds", kGauge, "Duration of the last run.",
                     [](Samples& out, const CheckRow& row) { out.add(row.check.latency); }},
    Family<CheckRow>{"lvsd_check_last_lag_seconds", kGauge, "How late the last run started.",
                     [](Samples& out, const CheckRow& row) { out.add(row.check.lag); }},
    Family<CheckRow>{"lvsd_check_runs", kCounter, "Runs of the check.",
                     [](Samples& out, const CheckRow& row) { out.add(row.check.runs); }},
    Family<CheckRow>{"lvsd_check_failures", kCounter, "Failed runs of the check.",
                     [](Samples& out, const CheckRow& row) { out.add(row.check.failures); }},
    Family<CheckRow>{"lvsd_check_certificate_expiry_seconds", kGauge,
                     "Time until the server's certificate expires, in whole days; negative after it has expired.",
                     [](Samples& out, const CheckRow& row) {
                         if (row.check.certificate_days) out.add(86'400.0 * *row.check.certificate_days);
                     }},
};

}  // namespace

template <>
std::span<const Family<DaemonRow>> families<DaemonRow>() {
    return kDaemon;
}
template <>
std::span<const Family<PeerRow>> families<PeerRow>() {
    return kPeer;
}
template <>
std::span<const Family<RouterRow>> families<RouterRow>() {
    return kRouter;
}
template <>
std::span<const Family<ServiceRow>> families<ServiceRow>() {
    return kService;
}
template <>
std::span<const Family<ServerRow>> families<ServerRow>() {
    return kServer;
}
template <>
std::span<const Family<CheckRow>> families<CheckRow>() {
    return kCheck;
}

}  // namespace lvs::metrics
