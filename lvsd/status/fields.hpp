// SPDX-License-Identifier: GPL-2.0-or-later
//
// The members of the state, listed once. A visitor is called as visit(name, member) or visit(name, member, options).
// The writer and the reader of the JSON, the D-Bus properties and the plain metrics are such visitors, so they cannot
// differ.
//
// Names carry the unit where there is one: times are `..._us` (microseconds since 1970-01-01 UTC, 0 = never),
// spans `..._us` (microseconds). lvsd/api/dbus/api.md explains each.
#pragma once

#include <type_traits>

#include "lvsd/status/status.hpp"

namespace lvs::status {

// How a client of D-Bus learns that a property has changed.
enum class Changes : std::uint8_t { with_signal, silently, never };

// The options of a struct also hold for its members, but for `metric`.
struct FieldOptions {
    Changes changes = Changes::with_signal;
    bool has_objects = false;        // a list whose items are D-Bus objects of their own, so it is no property
    bool is_unprefixed = false;      // a struct whose properties do not begin with its name
    bool is_server_traffic = false;  // no property and no metric without Snapshot::server_traffic
    // The name without the prefix of its object ("lvsd_", "lvsd_server_") and without "_total"; empty: no metric.
    // lvsd/api/metrics/families.hpp lists the objects and the types that can have one.
    std::string_view metric{}, help{};
    bool is_counter = false;
};

inline constexpr FieldOptions kConstant{.changes = Changes::never};
inline constexpr FieldOptions kSilent{.changes = Changes::silently};
inline constexpr FieldOptions kObjects{.has_objects = true};
inline constexpr FieldOptions kUnprefixed{.is_unprefixed = true};
inline constexpr FieldOptions kServerTraffic{.is_unprefixed = true, .is_server_traffic = true};

// Returns `options` with the name and the help text of the field's metric, which is a gauge.
[[nodiscard]] constexpr FieldOptions gauge(std::string_view metric, std::string_view help, FieldOptions options = {}) {
    options.metric = metric;
    options.help = help;
    return options;
}

// Returns `options` with the name and the help text of the field's metric, which is a counter.
[[nodiscard]] constexpr FieldOptions counter(std::string_view metric, std::string_view help,
                                             FieldOptions options = {}) {
    options.is_counter = true;
    return gauge(metric, help, options);
}

template <class V, Either<ConfigStatus> S>
void fields(V& visit, S& s) {
    visit("path", s.path);
    visit("generation", s.generation,
          gauge("config_generation", "Number of configurations applied since lvsd started."));
    visit("loaded_us", s.loaded,
          gauge("config_loaded_timestamp_seconds", "When the current configuration was loaded."));
    visit("last_attempt_us", s.last_attempt);
    visit("last_ok", s.last_ok, gauge("config_last_reload_successful", "1 if the last load or reload was accepted."));
    visit("last_error", s.last_error);
    visit("changed_us", s.changed);
    visit("changed_error", s.changed_error);
}

template <class V, Either<Checker> S>
void fields(V& visit, S& s) {
    visit("state", s.state);
    visit("since_us", s.since);
    visit("pid", s.pid);
    visit("restarts", s.restarts, counter("checker_restarts", "Restarts of checker processes."));
    visit("configured", s.configured);
    visit("running", s.running, gauge("checker_processes", "Running checker processes."));
    visit("memory", s.memory, gauge("checker_memory_bytes", "Memory used by all checker processes.", kSilent));
}

template <class V, Either<LimitStatus> S>
void fields(V& visit, S& s) {
    visit("connections", s.connections);
    visit("max", s.max);
    visit("refused", s.refused);
    visit("displaced", s.displaced);
    visit("delayed", s.delayed);
    visit("last_refused_us", s.last_refused);
}

template <class V, Either<IpvsStatus> S>
void fields(V& visit, S& s) {
    visit("available", s.available, gauge("ipvs_available", "1 if the kernel's IPVS table matches the configuration."));
    visit("module", s.module);
    visit("version", s.version);
    visit("last_error", s.last_error);
    visit("last_applied_us", s.last_applied,
          gauge("ipvs_applied_timestamp_seconds", "When lvsd last wrote the kernel's IPVS table or found it correct.",
                kSilent));
    visit("counted_us", s.counted, kSilent);
    visit("services", s.services, gauge("ipvs_services", "Services that lvsd keeps in the kernel's IPVS table."));
    visit("servers", s.servers, gauge("ipvs_servers", "Servers that lvsd keeps in the kernel's IPVS table."));
    visit("check_entries", s.via_entries);
    visit("refused", s.refused,
          gauge("ipvs_refused_services", "Services with an entry that the kernel refuses; lvsd keeps trying."));
    visit("repairs", s.repairs,
          counter("ipvs_drift_repairs", "IPVS entries repaired after another program changed them."));
    visit("sync", s.sync);
    visit("limit", s.limit, kSilent);
}

template <class V, Either<VrrpStatus> S>
void fields(V& visit, S& s) {
    visit("realtime", s.realtime, gauge("vrrp_realtime", "1 if the VRRP thread has real-time priority."));
    visit("memory_locked", s.memory_locked);
    visit("wakeups", s.wakeups, kSilent);
    visit("late_wakeups", s.late_wakeups,
          counter("vrrp_late_wakeups", "Times the VRRP thread woke more than 5 ms late.", kSilent));
    visit("worst_lateness_us", s.worst_lateness,
          gauge("vrrp_worst_lateness_seconds", "Longest delay of a wakeup of the VRRP thread.", kSilent));
    visit("events_lost", s.events_lost,
          counter("vrrp_events_lost", "VRRP events lost because the main thread was too slow."));
    visit("ignored", s.ignored,
          counter("vrrp_discarded", "VRRP packets that match no configured virtual router, by reason.", kSilent));
}

template <class V, Either<Alert> S>
void fields(V& visit, S& s) {
    visit("kind", s.kind);
    visit("urgent", s.is_urgent);
    visit("since_us", s.since);
    visit("summary", s.summary);
    visit("detail", s.detail);
    visit("command", s.command);
    visit("possible_cause", s.possible_cause);
    visit("service", s.service);
    visit("more", s.more);
    visit("directors", s.directors);
    visit("affects_clients", s.affects_clients);
    visit("secondary", s.is_secondary);
}

template <class V, Either<Totals> S>
void fields(V& visit, S& s) {
    visit("services", s.services);
    visit("services_up", s.services_up);
    visit("servers", s.servers);
    visit("servers_up", s.servers_up);
    visit("overrides", s.overrides);
    visit("proxied_connections", s.proxied_connections);
    visit("udp_flows", s.udp_flows);
    visit("active_connections", s.active_connections);
    visit("connection_rate", s.connection_rate);
    visit("in_byte_rate", s.in_byte_rate);
    visit("out_byte_rate", s.out_byte_rate);
}

template <class V, Either<Daemon> S>
void fields(V& visit, S& s) {
    visit("version", s.version, kConstant);
    visit("hostname", s.hostname, kConstant);
    visit("pid", s.pid, kConstant);
    visit("started_us", s.started, gauge("start_time_seconds", "When lvsd started, in seconds since 1970.", kConstant));
    visit("self_check_fault", s.self_check_fault);
    visit("self_check_error", s.self_check_error);
    visit("config", s.config);
    visit("checker", s.checker);
    visit("ipvs", s.ipvs);
    visit("vrrp", s.vrrp);
    visit("totals", s.totals, kSilent);
    visit("alerts", s.alerts);
    visit("absent_overrides", s.absent_overrides);
    visit("notes", s.notes);
    visit("state_dir", s.state_dir);
}

template <class V, Either<RouterTracker> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("state", s.state);
    visit("weight", s.weight);
    visit("reason", s.reason);
}

template <class V, Either<RouterPeer> S>
void fields(V& visit, S& s) {
    visit("address", s.address);
    visit("priority", s.priority);
    visit("last_seen_us", s.last_seen);
}

template <class V, Either<RouterInstance> S>
void fields(V& visit, S& s) {
    visit("family", s.family, kConstant);
    visit("state", s.state, gauge("state", "The state, as a label; always 1."));
    visit("fault", s.fault);
    visit("reason", s.reason);
    visit("explanation", s.explanation);
    visit("since_us", s.since, gauge("state_change_timestamp_seconds", "When its state last changed."));
    visit("priority", s.priority, gauge("configured_priority", "The priority in the configuration."));
    visit("effective_priority", s.effective_priority, gauge("priority", "The advertised priority."));
    visit("advert_interval_us", s.advert_interval,
          gauge("advert_interval_seconds", "The interval between adverts of this director."));
    visit("master_interval_us", s.master_interval);
    visit("master", s.master);
    visit("addresses", s.addresses);
    visit("transitions", s.transitions, counter("transitions", "How often this director became master."));
    visit("adverts_sent", s.adverts_sent, counter("adverts_sent", "Adverts sent.", kSilent));
    visit("adverts_received", s.adverts_received, counter("adverts_received", "Valid adverts received.", kSilent));
    visit("held", s.held, gauge("held", "1 if an operator holds it, so that it cannot become master."));
    visit("preempt_suspended", s.preempt_suspended);
    visit("trackers", s.trackers);
    visit("peers", s.peers, kSilent);
    visit("late_adverts", s.late_adverts, counter("late_adverts", "Adverts sent more than 5 ms late.", kSilent));
    visit("worst_lateness_us", s.worst_lateness,
          gauge("worst_advert_lateness_seconds", "Longest delay of an advert.", kSilent));
    visit("stalls", s.stalls,
          counter("stalls", "How often it ran so late that it listened for another master before it sent adverts."));
    visit("master_conflicts", s.master_conflicts,
          counter("master_conflicts", "Adverts received from a second master with a lower priority.", kSilent));
    visit("ignored", s.ignored, counter("adverts_ignored", "Adverts received and ignored, by reason.", kSilent));
}

template <class V, Either<RankedDirector> S>
void fields(V& visit, S& s) {
    visit("director", s.director);
    visit("master", s.is_master);
    visit("may_hold", s.may_hold);
    visit("priority", s.priority);
    visit("element", s.element);
    visit("reason", s.reason);
    visit("not_ready_reason", s.not_ready_reason);
}

template <class V, Either<Router> S>
void fields(V& visit, S& s) {
    visit("name", s.name, kConstant);
    visit("interface", s.interface);
    visit("vrid", s.vrid);
    visit("sync_group", s.sync_group);
    visit("ranking", s.ranking);
    visit("instances", s.instances, kObjects);
}

template <class V, Either<PeerPath> S>
void fields(V& visit, S& s) {
    visit("address", s.address);
    visit("interface", s.interface);
    visit("last_seen_us", s.last_seen);
    visit("mutual", s.is_mutual);
}

template <class V, Either<Peer> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("state", s.state, gauge("state", "The state, as a label; always 1."));
    visit("since_us", s.since);
    visit("last_seen_us", s.last_seen, gauge("last_seen_timestamp_seconds", "When its last message arrived."));
    visit("summary", s.summary);
    visit("version", s.version);
    visit("routers", s.routers);
    visit("masters", s.masters);
    visit("ready", s.ready, gauge("ready", "1 if it can take over."));
    visit("not_ready_reason", s.not_ready_reason);
    visit("servers_up", s.servers_up, gauge("servers_up", "Servers that it sees as up."));
    visit("servers_total", s.servers_total);
    visit("same_config", s.same_config, gauge("same_config", "1 if its configuration is the same as ours."));
    visit("config_newer_us", s.config_newer);
    visit("difference", s.difference);
    visit("contested", s.contested);
    visit("alert", s.alert);
    visit("clock_ahead_us", s.clock_ahead);
    visit("connections", s.connections);
    visit("paths", s.paths);
    visit("membership", s.membership);
    visit("announces", s.announces);
    visit("announcing", s.is_announcing);
    visit("same_tables", s.same_tables);
    visit("claims", s.claims);
    visit("claimed", s.claimed);
    visit("member", s.member);
}

template <class V, Either<Member> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("address", s.address);
    visit("connected", s.is_connected);
    visit("reason", s.reason);
}

template <class V, Either<Revision> S>
void fields(V& visit, S& s) {
    visit("number", s.number);
    visit("parent", s.parent);
    visit("applied_us", s.applied);
    visit("user", s.user);
    visit("director", s.director);
    visit("summary", s.summary);
    visit("local", s.is_local);
    visit("current", s.is_current);
    visit("confirm_deadline_us", s.confirm_deadline);
}

template <class V, Either<Witness> S>
void fields(V& visit, S& s) {
    visit("configured", s.configured);
    visit("reachable", s.reachable);
    visit("lease", s.lease);
    visit("promise", s.promise);
    visit("forced", s.forced);
}

template <class V, Either<DirectorReport> S>
void fields(V& visit, S& s) {
    visit("director", s.director);
    visit("taken_us", s.taken);
    visit("old", s.is_old);
    visit("has_clients", s.has_clients);
    visit("alerts", s.alerts);
    visit("totals", s.totals);
}

template <class V, Either<Cluster> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("channel", s.channel);
    visit("authenticated", s.authenticated);
    visit("directors", s.directors, kSilent);
    visit("ignored", s.ignored,
          counter("channel_ignored", "Messages on the cluster link that were ignored, by reason.", kSilent));
    visit("membership", s.membership);
    visit("membership_reason", s.membership_reason);
    visit("announces", s.announces);
    visit("announcing", s.is_announcing);
    visit("replicates", s.replicates);
    visit("witness", s.witness);
    visit("history", s.history);
    visit("reports", s.reports, kSilent);
}

template <class V, Either<CheckChange> S>
void fields(V& visit, S& s) {
    visit("at_us", s.at);
    visit("state", s.state);
    visit("latency_us", s.latency);
    visit("reason", s.reason);
}

template <class V, Either<Check> S>
void fields(V& visit, S& s) {
    visit("kind", s.kind);
    visit("target", s.target);
    visit("state", s.state);
    visit("reason", s.reason);
    visit("latency_us", s.latency, gauge("last_duration_seconds", "Duration of the last run.", kSilent));
    visit("lag_us", s.lag, gauge("last_lag_seconds", "How late the last run started.", kSilent));
    visit("since_us", s.since, gauge("state_change_timestamp_seconds", "When its state last changed."));
    visit("last_run_us", s.last_run, gauge("last_run_timestamp_seconds", "When the last run ended.", kSilent));
    visit("runs", s.runs, counter("runs", "Runs of the check.", kSilent));
    visit("failures", s.failures, counter("failures", "Failed runs of the check.", kSilent));
    visit("certificate_days", s.certificate_days);
    visit("certificate_expires_soon", s.certificate_expires_soon);
    visit("weight_percent", s.weight_percent);
    visit("output", s.output, kSilent);
    visit("history", s.history, kSilent);
}

template <class V, Either<Override> S>
void fields(V& visit, S& s) {
    visit("kind", s.kind);
    visit("weight", s.weight);
    visit("reason", s.reason);
    visit("expires_us", s.expires);
    visit("deadline_us", s.deadline);
    visit("local", s.is_local);
}

template <class V, Either<Traffic> S>
void fields(V& visit, S& s) {
    visit("connections", s.connections,
          counter("connections", "Connections since it was added to the kernel.", kSilent));
    visit("in_packets", s.in_packets, counter("in_packets", "Packets from clients.", kSilent));
    visit("out_packets", s.out_packets,
          counter("out_packets", "Packets to clients, where they pass this director.", kSilent));
    visit("in_bytes", s.in_bytes, counter("in_bytes", "Bytes from clients.", kSilent));
    visit("out_bytes", s.out_bytes, counter("out_bytes", "Bytes to clients, where they pass this director.", kSilent));
    visit("connection_rate", s.connection_rate);
    visit("in_packet_rate", s.in_packet_rate);
    visit("out_packet_rate", s.out_packet_rate);
    visit("in_byte_rate", s.in_byte_rate);
    visit("out_byte_rate", s.out_byte_rate);
}

template <class V, Either<Responses> S>
void fields(V& visit, S& s) {
    visit("requests", s.requests);
    visit("errors", s.errors);
    visit("recent_requests", s.recent_requests);
    visit("recent_errors", s.recent_errors);
    visit("recent_time_us", s.recent_time);
    visit("time_us", s.time);
}

template <class V, Either<ServerInPool> S>
void fields(V& visit, S& s) {
    visit("pool", s.pool);
    visit("responses", s.responses);
    visit("down", s.down);
    visit("outlier", s.outlier);
    visit("ejected", s.is_ejected);
}

template <class V, Either<Server> S>
void fields(V& visit, S& s) {
    visit("address", s.address);
    visit("sorry", s.is_sorry, kConstant);
    visit("state", s.state, gauge("state", "The state, as a label; always 1."));
    visit("reason", s.reason);
    visit("since_us", s.since, gauge("state_change_timestamp_seconds", "When its state last changed."));
    visit("weight", s.weight, gauge("configured_weight", "The weight in the configuration."));
    visit("effective_weight", s.effective_weight,
          gauge("weight", "The weight in the kernel now; 0 also when it is not in the table."));
    visit("forward", s.forward);
    visit("active_connections", s.active_connections, gauge("active_connections", "Active connections now.", kSilent));
    visit("inactive_connections", s.inactive_connections,
          gauge("inactive_connections", "Inactive connections now.", kSilent));
    visit("sessions", s.sessions, gauge("sessions", "Clients that persistence keeps on a server now.", kSilent));
    visit("upper_threshold", s.upper_threshold);
    visit("lower_threshold", s.lower_threshold);
    visit("traffic", s.traffic, kServerTraffic);
    visit("unanswered", s.unanswered, kSilent);
    visit("source_port_exhausted", s.source_port_exhausted, kSilent);
    visit("last_source_port_exhausted_us", s.last_source_port_exhausted, kSilent);
    visit("overrides", s.overrides);
    visit("checks", s.checks, kObjects);
    visit("added", s.is_added);
    visit("deposed", s.is_deposed);
    visit("name", s.name);
    visit("responses", s.responses, kSilent);
    visit("pools", s.pools, kSilent);
}

template <class V, Either<FastPath> S>
void fields(V& visit, S& s) {
    visit("percent", s.percent);
    visit("blocker", s.blocker);
    visit("skips_counters", s.skips_counters);
    visit("cause", s.cause);
}

template <class V, Either<Access> S>
void fields(V& visit, S& s) {
    visit("allow", s.allow);
    visit("deny", s.deny);
    visit("rate_limit", s.rate_limit);
    visit("require_client_certificate", s.needs_client_certificate);
    visit("basic_auth", s.needs_password);
}

template <class V, Either<Queue> S>
void fields(V& visit, S& s) {
    visit("pool", s.pool);
    visit("waiting", s.waiting);
    visit("queued", s.queued);
    visit("rejected", s.rejected);
    visit("abandoned", s.abandoned);
}

template <class V, Either<HttpRoute> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("host", s.host);
    visit("path", s.path);
    visit("action", s.action);
    visit("pool", s.pool);
    visit("persistent", s.is_persistent);
    visit("sticky_cookie", s.sticky_cookie);
    visit("servers", s.servers);
    visit("standby", s.standby);
    visit("weights", s.weights);
    visit("requests", s.requests);
    visit("hosts", s.match.hosts);
    visit("exact_host", s.match.exact_host);
    visit("snis", s.match.snis);
    visit("paths", s.match.paths);
    visit("path_exact", s.match.exact_paths);
    visit("path_prefix", s.match.prefixes);
    visit("path_suffix", s.match.suffixes);
    visit("path_regex", s.match.regex);
    visit("ignore_case", s.match.ignores_case);
    visit("method", s.match.methods);
    visit("header", s.match.headers);
    visit("query", s.match.query);
    visit("client", s.match.clients.written);
    visit("servers_up", s.match.servers_up);
    visit("priority", s.match.priority);
    visit("access", s.access);
    visit("scheduler", s.scheduler);
    visit("redirect", s.redirect);
    visit("respond", s.respond);
    visit("monitor", s.monitor);
    visit("strip_prefix", s.strips_prefix);
    visit("rewrite", s.rewrite);
    visit("responses", s.responses);
    visit("failing", s.is_failing);
    visit("failure", s.failure);
}

template <class V, Either<LateBindingStatus> S>
void fields(V& visit, S& s) {
    visit("used", s.is_used);
    visit("blocker", s.blocker);
    visit("summary", s.summary);
}

template <class V, Either<FullNatStatus> S>
void fields(V& visit, S& s) {
    visit("method", s.method);
    visit("sources", s.sources);
    visit("limits", s.limits);
    visit("survives_failover", s.survives_failover);
    visit("summary", s.summary);
}

template <class V, Either<Service> S>
void fields(V& visit, S& s) {
    visit("name", s.name, kConstant);
    visit("addresses", s.addresses);
    visit("ports", s.ports);
    visit("fwmark", s.fwmark);
    visit("family", s.family);
    visit("protocol", s.protocol);
    visit("mode", s.mode);
    visit("scheduler", s.scheduler);
    visit("forward", s.forward);
    visit("state", s.state, gauge("state", "The state, as a label; always 1."));
    visit("reason", s.reason);
    visit("since_us", s.since, gauge("state_change_timestamp_seconds", "When its state last changed."));
    visit("servers_up", s.servers_up, gauge("servers_up", "Its servers that are up or standby."));
    visit("servers_total", s.servers_total, gauge("servers", "Its servers, without the sorry server."));
    visit("quorum", s.quorum);
    visit("has_quorum", s.has_quorum);
    visit("active_connections", s.active_connections, gauge("active_connections", "Active connections now.", kSilent));
    visit("inactive_connections", s.inactive_connections,
          gauge("inactive_connections", "Inactive connections now.", kSilent));
    visit("sessions", s.sessions, gauge("sessions", "Clients that persistence keeps on a server now.", kSilent));
    visit("udp_flows", s.udp_flows, kSilent);
    visit("traffic", s.traffic, kUnprefixed);
    visit("recent_rates", s.recent_rates, kSilent);
    visit("fast_path", s.fast_path, kSilent);
    visit("unassigned_address", s.unassigned_address);
    visit("announced", s.announced);
    visit("maglev", s.maglev,
          gauge("maglev_checksum",
                "Checksum of the table of the scheduler mh. With equal checksums directors choose the same servers."));
    visit("late_binding", s.late_binding);
    visit("full_nat", s.full_nat);
    visit("leaving", s.is_leaving);
    visit("served_by", s.served_by);
    visit("queues", s.queues, kSilent);
    visit("responses", s.responses, kSilent);
    visit("routes", s.routes, kSilent);
    visit("persistent", s.is_persistent);
    visit("merge_slashes", s.merges_slashes);
    visit("trusted_proxies", s.trusted_proxies);
    visit("access", s.access);
    visit("servers", s.servers, kObjects);
}

template <class V, Either<Certificate> S>
void fields(V& visit, S& s) {
    visit("file", s.file);
    visit("names", s.names);
    visit("issuer", s.issuer);
    visit("expires_us", s.expires);
    visit("director", s.director);
    visit("next_order_us", s.next_order);
    visit("error", s.error);
    visit("ordering", s.is_ordering);
}

template <class V, Either<Snapshot> S>
void fields(V& visit, S& s) {
    visit("taken_us", s.taken, kSilent);
    visit("daemon", s.daemon, kUnprefixed);
    visit("cluster", s.cluster);
    visit("routers", s.routers, kObjects);
    visit("certificates", s.certificates);
    visit("services", s.services, kObjects);
}

template <class V, Either<Overview> S>
void fields(V& visit, S& s) {
    fields(visit, static_cast<std::conditional_t<std::is_const_v<S>, const Snapshot, Snapshot>&>(s));
    visit("matching", s.matching);
}

}  // namespace lvs::status
