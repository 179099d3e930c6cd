// SPDX-License-Identifier: GPL-2.0-or-later
//
// The kinds of alerts. Programs and alerting rules rely on their names; lvsd/api/dbus/api.md lists them.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace lvs::status {

// The numbers go to other directors, so a new kind goes to the end.
enum class AlertKind : std::uint8_t {
    two_masters,
    no_lease,
    witness,
    cluster,
    no_standby,
    alone,
    peer,
    clock,
    self_check,
    table,
    full,
    checker,
    real_time,
    listen,
    sync,
    own_certificate,
    no_certificate,
    proxy,
    config_invalid,
    config_not_loaded,
    reload_refused,
    left,
    member,
    takeover_pending,
    sync_exposed,
    metrics,
    acme,
    replication,
    config_fork,
    config_behind,
    config_unconfirmed,
    drift,
    state_file,
    starting,
    router_held,
    router_fault,
    address_unassigned,
    service_down,
    two_primaries,
    deposed,
    data_loss,
    check_refused,
    server_down,
    server_outlier,
    route_failing,
    host_name,
    server_list,
    no_answers,
    source_port_exhausted,
    source_blocked,
    certificate,
    router_failed,
    address_conflict,
    claim,
    announce,
    module,
    driver,
    overloaded,
    sentinel,
    no_master,
    gateway,
};

// The harm that an alert stands for. An earlier one can be the cause of a later one. All but `warning` are urgent.
enum class Impact : std::uint8_t {
    resource,  // a service lacks its port or its certificate, so the director fails its self-check
    director,  // a director cannot serve
    clients,   // some clients fail
    standby,   // nobody would take over
    restart,   // clients would notice it after a failover or a restart
    warning,
};

struct AlertKindRow {
    AlertKind value;
    std::string_view text;
    Impact impact;
    // For kinds that can have thousands of alerts: the text after "N more", and the command that lists them all.
    std::string_view rest{}, list{};
};

inline constexpr std::array kAlertKinds{
    AlertKindRow{AlertKind::two_masters, "two-masters", Impact::director},
    AlertKindRow{AlertKind::no_lease, "no-lease", Impact::director},
    AlertKindRow{AlertKind::witness, "witness", Impact::warning},
    AlertKindRow{AlertKind::cluster, "cluster", Impact::warning},
    AlertKindRow{AlertKind::no_standby, "no-standby", Impact::standby},
    AlertKindRow{AlertKind::alone, "alone", Impact::warning},
    AlertKindRow{AlertKind::peer, "peer", Impact::warning},
    AlertKindRow{AlertKind::clock, "clock", Impact::warning},
    AlertKindRow{AlertKind::self_check, "self-check", Impact::director},
    AlertKindRow{AlertKind::table, "table", Impact::director},
    AlertKindRow{AlertKind::full, "full", Impact::clients},
    AlertKindRow{AlertKind::checker, "checker", Impact::clients},
    AlertKindRow{AlertKind::real_time, "real-time", Impact::warning},
    AlertKindRow{AlertKind::listen, "listen", Impact::resource},
    AlertKindRow{AlertKind::sync, "sync", Impact::warning},
    AlertKindRow{AlertKind::own_certificate, "own-certificate", Impact::warning},
    AlertKindRow{AlertKind::no_certificate, "no-certificate", Impact::resource, "services lack a valid certificate",
                 "lvsctl certificates"},
    AlertKindRow{AlertKind::proxy, "proxy", Impact::warning},
    AlertKindRow{AlertKind::config_invalid, "config-invalid", Impact::restart},
    AlertKindRow{AlertKind::config_not_loaded, "config-not-loaded", Impact::warning},
    AlertKindRow{AlertKind::reload_refused, "reload-refused", Impact::warning},
    AlertKindRow{AlertKind::left, "left", Impact::warning},
    AlertKindRow{AlertKind::member, "member", Impact::warning},
    AlertKindRow{AlertKind::takeover_pending, "takeover-pending", Impact::warning},
    AlertKindRow{AlertKind::sync_exposed, "sync-exposed", Impact::warning},
    AlertKindRow{AlertKind::metrics, "metrics", Impact::warning},
    AlertKindRow{AlertKind::acme, "acme", Impact::warning},
    AlertKindRow{AlertKind::replication, "replication", Impact::warning},
    AlertKindRow{AlertKind::config_fork, "config-fork", Impact::restart},
    AlertKindRow{AlertKind::config_behind, "config-behind", Impact::restart},
    AlertKindRow{AlertKind::config_unconfirmed, "config-unconfirmed", Impact::warning},
    AlertKindRow{AlertKind::drift, "drift", Impact::clients},
    AlertKindRow{AlertKind::state_file, "state-file", Impact::warning},
    AlertKindRow{AlertKind::starting, "starting", Impact::warning},
    AlertKindRow{AlertKind::router_held, "router-held", Impact::warning, "virtual routers are held or handed over",
                 "lvsctl routers"},
    AlertKindRow{AlertKind::router_fault, "router-fault", Impact::director, "virtual routers cannot be master",
                 "lvsctl routers --down"},
    AlertKindRow{AlertKind::address_unassigned, "address-unassigned", Impact::clients,
                 "services have an address that nobody has", "lvsd --check"},
    AlertKindRow{AlertKind::service_down, "service-down", Impact::clients, "services have no server",
                 "lvsctl servers --down"},
    AlertKindRow{AlertKind::two_primaries, "two-primaries", Impact::clients, "services have several primaries",
                 "lvsctl servers"},
    AlertKindRow{AlertKind::deposed, "deposed", Impact::clients, "deposed servers act as primaries", "lvsctl servers"},
    AlertKindRow{AlertKind::data_loss, "data-loss", Impact::clients, "databases may have lost writes",
                 "lvsctl status '*'"},
    AlertKindRow{AlertKind::check_refused, "check-refused", Impact::clients, "servers cannot be checked",
                 "lvsctl status '*'"},
    AlertKindRow{AlertKind::server_down, "server-down", Impact::warning, "servers are down", "lvsctl servers --down"},
    AlertKindRow{AlertKind::server_outlier, "server-outlier", Impact::warning,
                 "servers are far worse than their neighbours", "lvsctl servers"},
    AlertKindRow{AlertKind::route_failing, "route-failing", Impact::clients, "routes fail many requests",
                 "lvsctl status --all"},
    AlertKindRow{AlertKind::host_name, "host-name", Impact::warning, "host names cannot be looked up", "lvsctl events"},
    AlertKindRow{AlertKind::server_list, "server-list", Impact::warning, "lists of servers have faults",
                 "lvsctl events"},
    AlertKindRow{AlertKind::no_answers, "no-answers", Impact::clients, "services get no answers through this director",
                 "lvsctl servers"},
    AlertKindRow{AlertKind::source_port_exhausted, "source-port-exhausted", Impact::clients,
                 "servers have had no source port left", "lvsctl servers"},
    AlertKindRow{AlertKind::source_blocked, "source-blocked", Impact::clients},
    AlertKindRow{AlertKind::certificate, "certificate", Impact::warning, "certificates expire soon",
                 "lvsctl status --all"},
    AlertKindRow{AlertKind::router_failed, "router-failed", Impact::director},
    AlertKindRow{AlertKind::address_conflict, "address-conflict", Impact::director},
    AlertKindRow{AlertKind::claim, "claim", Impact::director},
    AlertKindRow{AlertKind::announce, "announce", Impact::director},
    AlertKindRow{AlertKind::module, "module", Impact::warning},
    AlertKindRow{AlertKind::driver, "driver", Impact::warning},
    AlertKindRow{AlertKind::overloaded, "overloaded", Impact::warning, "services lose waiting requests",
                 "lvsctl status --all"},
    AlertKindRow{AlertKind::sentinel, "sentinel", Impact::warning},
    AlertKindRow{AlertKind::no_master, "no-master", Impact::director, "virtual routers have no master",
                 "lvsctl routers"},
    AlertKindRow{AlertKind::gateway, "gateway", Impact::clients},
};
constexpr auto& words(AlertKind) {
    return kAlertKinds;
}

}  // namespace lvs::status
