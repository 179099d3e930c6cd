// SPDX-License-Identifier: GPL-2.0-or-later
//
// The kinds of alerts. Programs and alerting rules rely on their names; lvsd/api/dbus/api.md lists them.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace lvs::status {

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
};

// An alert is urgent if clients notice it, or would after a failover or a restart.
enum class Severity : std::uint8_t { warning, urgent };
// A director sends the others an alert that only it can notice.
enum class NoticedBy : std::uint8_t { self, all };

struct AlertKindRow {
    AlertKind value;
    std::string_view text;
    Severity severity;
    NoticedBy noticed_by;
    // For kinds that can have thousands of alerts: the text after "N more", and the command that lists them all.
    std::string_view rest{}, list{};
};

inline constexpr std::array kAlertKinds{
    AlertKindRow{AlertKind::two_masters, "two-masters", Severity::urgent, NoticedBy::all},
    AlertKindRow{AlertKind::no_lease, "no-lease", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::witness, "witness", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::cluster, "cluster", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::no_standby, "no-standby", Severity::urgent, NoticedBy::all},
    AlertKindRow{AlertKind::alone, "alone", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::peer, "peer", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::clock, "clock", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::self_check, "self-check", Severity::urgent, NoticedBy::all},
    AlertKindRow{AlertKind::table, "table", Severity::urgent, NoticedBy::all},
    AlertKindRow{AlertKind::full, "full", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::checker, "checker", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::real_time, "real-time", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::listen, "listen", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::sync, "sync", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::own_certificate, "own-certificate", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::no_certificate, "no-certificate", Severity::urgent, NoticedBy::all,
                 "services lack a valid certificate", "lvsctl certificates"},
    AlertKindRow{AlertKind::proxy, "proxy", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::config_invalid, "config-invalid", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::config_not_loaded, "config-not-loaded", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::reload_refused, "reload-refused", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::left, "left", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::member, "member", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::takeover_pending, "takeover-pending", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::sync_exposed, "sync-exposed", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::metrics, "metrics", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::acme, "acme", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::replication, "replication", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::config_fork, "config-fork", Severity::urgent, NoticedBy::all},
    AlertKindRow{AlertKind::config_behind, "config-behind", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::config_unconfirmed, "config-unconfirmed", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::drift, "drift", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::state_file, "state-file", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::starting, "starting", Severity::warning, NoticedBy::all},
    AlertKindRow{AlertKind::router_held, "router-held", Severity::warning, NoticedBy::all,
                 "virtual routers are held or handed over", "lvsctl routers"},
    AlertKindRow{AlertKind::router_fault, "router-fault", Severity::urgent, NoticedBy::all,
                 "virtual routers cannot be master", "lvsctl routers --down"},
    AlertKindRow{AlertKind::address_unassigned, "address-unassigned", Severity::urgent, NoticedBy::self,
                 "services have an address that nobody has", "lvsd --check"},
    AlertKindRow{AlertKind::service_down, "service-down", Severity::urgent, NoticedBy::all, "services have no server",
                 "lvsctl servers --down"},
    AlertKindRow{AlertKind::two_primaries, "two-primaries", Severity::urgent, NoticedBy::all,
                 "services have several primaries", "lvsctl servers"},
    AlertKindRow{AlertKind::deposed, "deposed", Severity::urgent, NoticedBy::all, "deposed servers act as primaries",
                 "lvsctl servers"},
    AlertKindRow{AlertKind::data_loss, "data-loss", Severity::urgent, NoticedBy::self, "databases may have lost writes",
                 "lvsctl status '*'"},
    AlertKindRow{AlertKind::check_refused, "check-refused", Severity::urgent, NoticedBy::self,
                 "servers cannot be checked", "lvsctl status '*'"},
    AlertKindRow{AlertKind::server_down, "server-down", Severity::warning, NoticedBy::all, "servers are down",
                 "lvsctl servers --down"},
    AlertKindRow{AlertKind::server_outlier, "server-outlier", Severity::warning, NoticedBy::all,
                 "servers are far worse than their neighbours", "lvsctl servers"},
    AlertKindRow{AlertKind::route_failing, "route-failing", Severity::urgent, NoticedBy::all,
                 "routes fail many requests", "lvsctl status --all"},
    AlertKindRow{AlertKind::host_name, "host-name", Severity::warning, NoticedBy::all, "host names cannot be looked up",
                 "lvsctl events"},
    AlertKindRow{AlertKind::server_list, "server-list", Severity::warning, NoticedBy::all,
                 "lists of servers have faults", "lvsctl events"},
    AlertKindRow{AlertKind::no_answers, "no-answers", Severity::urgent, NoticedBy::self,
                 "services get no answers through this director", "lvsctl servers"},
    AlertKindRow{AlertKind::source_port_exhausted, "source-port-exhausted", Severity::urgent, NoticedBy::self,
                 "servers have had no source port left", "lvsctl servers"},
    AlertKindRow{AlertKind::source_blocked, "source-blocked", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::certificate, "certificate", Severity::warning, NoticedBy::all, "certificates expire soon",
                 "lvsctl status --all"},
    AlertKindRow{AlertKind::router_failed, "router-failed", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::address_conflict, "address-conflict", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::claim, "claim", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::announce, "announce", Severity::urgent, NoticedBy::self},
    AlertKindRow{AlertKind::module, "module", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::driver, "driver", Severity::warning, NoticedBy::self},
    AlertKindRow{AlertKind::overloaded, "overloaded", Severity::warning, NoticedBy::self,
                 "services lose waiting requests", "lvsctl status --all"},
    AlertKindRow{AlertKind::sentinel, "sentinel", Severity::warning, NoticedBy::all},
};
constexpr auto& words(AlertKind) {
    return kAlertKinds;
}

}  // namespace lvs::status
