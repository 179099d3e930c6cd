// SPDX-License-Identifier: GPL-2.0-or-later
//
// The members of the state and their JSON names, listed once. A visitor is called as visit(name, member); the
// writer (json_write.cpp) and the reader (json_read.cpp) are both made from this list, so they cannot differ.
//
// Names carry the unit where there is one: times are `..._us` (microseconds since 1970-01-01 UTC, 0 = never),
// spans `..._us` (microseconds). lvsd/dbus/api.md explains each.
#pragma once

#include <type_traits>

#include "lvsd/state/state.hpp"

namespace lvs::state {

template <class V, Either<ConfigStatus> S>
void fields(V& visit, S& s) {
    visit("path", s.path);
    visit("generation", s.generation);
    visit("loaded_us", s.loaded);
    visit("last_attempt_us", s.last_attempt);
    visit("last_ok", s.last_ok);
    visit("last_error", s.last_error);
    visit("changed_us", s.changed);
    visit("changed_error", s.changed_error);
}

template <class V, Either<WorkerStatus> S>
void fields(V& visit, S& s) {
    visit("state", s.state);
    visit("since_us", s.since);
    visit("pid", s.pid);
    visit("restarts", s.restarts);
    visit("configured", s.configured);
    visit("running", s.running);
    visit("memory", s.memory);
}

template <class V, Either<LimitStatus> S>
void fields(V& visit, S& s) {
    visit("connections", s.connections);
    visit("most", s.most);
    visit("refused", s.refused);
    visit("displaced", s.displaced);
    visit("delayed", s.delayed);
    visit("last_refused_us", s.last_refused);
}

template <class V, Either<IpvsStatus> S>
void fields(V& visit, S& s) {
    visit("available", s.available);
    visit("module", s.module);
    visit("version", s.version);
    visit("last_error", s.last_error);
    visit("last_applied_us", s.last_applied);
    visit("counted_us", s.counted);
    visit("services", s.services);
    visit("servers", s.servers);
    visit("check_ways", s.via_entries);
    visit("refused", s.refused);
    visit("repairs", s.repairs);
    visit("sync", s.sync);
    visit("limit", s.limit);
}

template <class V, Either<VrrpStatus> S>
void fields(V& visit, S& s) {
    visit("realtime", s.realtime);
    visit("memory_locked", s.memory_locked);
    visit("wakeups", s.wakeups);
    visit("late_wakeups", s.late_wakeups);
    visit("worst_lateness_us", s.worst_lateness);
    visit("events_lost", s.events_lost);
    visit("ignored", s.ignored);
}

template <class V, Either<Alert> S>
void fields(V& visit, S& s) {
    visit("kind", s.kind);
    visit("is_urgent", s.is_urgent);
    visit("since_us", s.since);
    visit("what", s.what);
    visit("evidence", s.evidence);
    visit("command", s.command);
}

template <class V, Either<Totals> S>
void fields(V& visit, S& s) {
    visit("services", s.services);
    visit("services_up", s.services_up);
    visit("servers", s.servers);
    visit("servers_up", s.servers_up);
    visit("overrides", s.overrides);
    visit("proxied_connections", s.proxied_connections);
    visit("active_connections", s.active_connections);
    visit("connection_rate", s.connection_rate);
    visit("in_byte_rate", s.in_byte_rate);
    visit("out_byte_rate", s.out_byte_rate);
}

template <class V, Either<Daemon> S>
void fields(V& visit, S& s) {
    visit("version", s.version);
    visit("hostname", s.hostname);
    visit("pid", s.pid);
    visit("started_us", s.started);
    visit("unable", s.unable);
    visit("config", s.config);
    visit("worker", s.worker);
    visit("ipvs", s.ipvs);
    visit("vrrp", s.vrrp);
    visit("totals", s.totals);
    visit("concerns", s.alerts);
    visit("absent_overrides", s.absent_overrides);
    visit("notes", s.notes);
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
    visit("heard_us", s.heard);
}

template <class V, Either<RouterInstance> S>
void fields(V& visit, S& s) {
    visit("family", s.family);
    visit("state", s.state);
    visit("reason", s.reason);
    visit("explanation", s.explanation);
    visit("since_us", s.since);
    visit("priority", s.priority);
    visit("effective_priority", s.effective_priority);
    visit("advert_interval_us", s.advert_interval);
    visit("master_interval_us", s.master_interval);
    visit("master", s.master);
    visit("addresses", s.addresses);
    visit("transitions", s.transitions);
    visit("adverts_sent", s.adverts_sent);
    visit("adverts_received", s.adverts_received);
    visit("held", s.held);
    visit("yields", s.yields);
    visit("trackers", s.trackers);
    visit("peers", s.peers);
    visit("late_adverts", s.late_adverts);
    visit("worst_lateness_us", s.worst_lateness);
    visit("stalls", s.stalls);
    visit("contests", s.contests);
    visit("ignored", s.ignored);
}

template <class V, Either<Router> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("interface", s.interface);
    visit("vrid", s.vrid);
    visit("instances", s.instances);
}

template <class V, Either<PeerWay> S>
void fields(V& visit, S& s) {
    visit("address", s.address);
    visit("interface", s.interface);
    visit("heard_us", s.heard);
    visit("is_mutual", s.is_mutual);
}

template <class V, Either<Peer> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("state", s.state);
    visit("since_us", s.since);
    visit("heard_us", s.heard);
    visit("summary", s.summary);
    visit("version", s.version);
    visit("routers", s.routers);
    visit("masters", s.masters);
    visit("ready", s.ready);
    visit("obstacle", s.obstacle);
    visit("servers_up", s.servers_up);
    visit("servers_total", s.servers_total);
    visit("same_config", s.same_config);
    visit("config_newer_us", s.config_newer);
    visit("difference", s.difference);
    visit("contested", s.contested);
    visit("concern", s.alert);
    visit("clock_ahead_us", s.clock_ahead);
    visit("connections", s.connections);
    visit("ways", s.ways);
    visit("membership", s.membership);
    visit("announces", s.announces);
    visit("same_tables", s.same_tables);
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
    visit("applied_us", s.applied);
    visit("user", s.user);
    visit("director", s.director);
    visit("summary", s.summary);
    visit("local", s.is_local);
    visit("current", s.is_current);
    visit("lapses_us", s.lapses);
}

template <class V, Either<Cluster> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("channel", s.channel);
    visit("authenticated", s.authenticated);
    visit("warnings", s.warnings);
    visit("peers", s.peers);
    visit("ignored", s.ignored);
    visit("membership", s.membership);
    visit("membership_reason", s.membership_reason);
    visit("announces", s.announces);
    visit("replicates", s.replicates);
    visit("members", s.members);
    visit("history", s.history);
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
    visit("latency_us", s.latency);
    visit("lag_us", s.lag);
    visit("since_us", s.since);
    visit("last_run_us", s.last_run);
    visit("runs", s.runs);
    visit("failures", s.failures);
    visit("certificate_days", s.certificate_days);
    visit("weight_percent", s.weight_percent);
    visit("output", s.output);
    visit("history", s.history);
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
    visit("connections", s.connections);
    visit("in_packets", s.in_packets);
    visit("out_packets", s.out_packets);
    visit("in_bytes", s.in_bytes);
    visit("out_bytes", s.out_bytes);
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
}

template <class V, Either<ServerInRoute> S>
void fields(V& visit, S& s) {
    visit("route", s.route);
    visit("responses", s.responses);
    visit("down", s.down);
    visit("outlier", s.outlier);
    visit("ejected", s.is_ejected);
}

template <class V, Either<Server> S>
void fields(V& visit, S& s) {
    visit("address", s.address);
    visit("is_sorry", s.is_sorry);
    visit("state", s.state);
    visit("reason", s.reason);
    visit("since_us", s.since);
    visit("weight", s.weight);
    visit("effective_weight", s.effective_weight);
    visit("forward", s.forward);
    visit("active_connections", s.active_connections);
    visit("inactive_connections", s.inactive_connections);
    visit("upper_threshold", s.upper_threshold);
    visit("lower_threshold", s.lower_threshold);
    visit("traffic", s.traffic);
    visit("unanswered", s.unanswered);
    visit("no_port", s.no_port);
    visit("last_no_port_us", s.last_no_port);
    visit("overrides", s.overrides);
    visit("checks", s.checks);
    visit("added", s.is_added);
    visit("name", s.name);
    visit("responses", s.responses);
    visit("routes", s.routes);
}

template <class V, Either<FastPath> S>
void fields(V& visit, S& s) {
    visit("percent", s.percent);
    visit("obstacle", s.obstacle);
    visit("skips_counters", s.skips_counters);
}

template <class V, Either<Guard> S>
void fields(V& visit, S& s) {
    visit("allow", s.allow);
    visit("deny", s.deny);
    visit("rate_limit", s.rate_limit);
    visit("require_client_certificate", s.needs_client_certificate);
}

template <class V, Either<HttpRoute> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("host", s.host);
    visit("path", s.path);
    visit("action", s.action);
    visit("sticky_cookie", s.sticky_cookie);
    visit("servers", s.servers);
    visit("standby", s.standby);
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
    visit("priority", s.match.priority);
    visit("guard", s.guard);
    visit("scheduler", s.scheduler);
    visit("redirect", s.redirect);
    visit("respond", s.respond);
    visit("strip_prefix", s.strips_prefix);
    visit("rewrite", s.rewrite);
    visit("responses", s.responses);
}

template <class V, Either<Service> S>
void fields(V& visit, S& s) {
    visit("name", s.name);
    visit("address", s.address);
    visit("fwmark", s.fwmark);
    visit("family", s.family);
    visit("protocol", s.protocol);
    visit("scheduler", s.scheduler);
    visit("forward", s.forward);
    visit("state", s.state);
    visit("reason", s.reason);
    visit("since_us", s.since);
    visit("servers_up", s.servers_up);
    visit("servers_total", s.servers_total);
    visit("active_connections", s.active_connections);
    visit("inactive_connections", s.inactive_connections);
    visit("traffic", s.traffic);
    visit("recent_rates", s.recent_rates);
    visit("fast_path", s.fast_path);
    visit("unheld", s.unheld);
    visit("announced", s.announced);
    visit("maglev", s.maglev);
    visit("late_binding", s.late_binding);
    visit("full_nat", s.full_nat);
    visit("leaving", s.is_leaving);
    visit("routes", s.routes);
    visit("merge_slashes", s.merges_slashes);
    visit("trusted_proxies", s.trusted_proxies);
    visit("guard", s.guard);
    visit("servers", s.servers);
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
}

template <class V, Either<Snapshot> S>
void fields(V& visit, S& s) {
    visit("taken_us", s.taken);
    visit("daemon", s.daemon);
    visit("cluster", s.cluster);
    visit("routers", s.routers);
    visit("certificates", s.certificates);
    visit("services", s.services);
}

template <class V, Either<Overview> S>
void fields(V& visit, S& s) {
    fields(visit, static_cast<std::conditional_t<std::is_const_v<S>, const Snapshot, Snapshot>&>(s));
    visit("matching", s.matching);
}

}  // namespace lvs::state
