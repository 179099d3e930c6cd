// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lasting problems that the snapshot does not show by itself. A part reports the cause, and problems.cpp has one
// row for each cause with the kind and the sentences of its alert. Pure.
#pragma once

#include "lvsd/base/host_commands.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::status {

// Alerts of the same severity have this order.
enum class Cause : std::uint8_t {
    listen,
    path_checks,      // subject: the service; detail: a server, and why it has failed
    max_connections,  // subject: the service
    ipsec,            // subject: the service; detail: a server
    neighbors_full,   // subject: the argument of sysctl that helps
    gateway_silent,   // subject: the interface; detail: the family
    starting,
    resuming,
    no_lease,  // subject: the addresses
    takeover_forced,
    routers_not_running,
    two_masters,  // subject: the other director, as for the next three
    other_config,
    other_tables,
    other_key,
    network_lost,  // subject: the interface
    adverts_lost,
    cluster_link,  // subject: the address that does not answer, if it is only one
    witness_failed,
    witness_without_key,
    leased_elsewhere,  // subject: the address; detail: the director
    clone,
    twin,  // subject: the name; detail: the address of the second machine
    replication,
    replication_key,   // a member has another key
    replication_name,  // a member has the name of this director
    config_fork,       // subject: the member
    config_behind,
    check_skipped,
    source_blocked,
    sentinel,
    router_refused,
    address_conflict,
    claim,          // subject: the router
    tracker_check,  // subject: the tracker
    announce,
    module_load,
    sysctl,
    ftp_helper,
    block,
    session_reset,
    sampler,
    warden,
    notify,
    drift,
    kube_proxy,  // a drift; subject: the flag that stops it
    lookup,
    name_conflict,
    provider,        // subject: its name
    server_refused,  // subject: the service
    sync,
    sync_exposed,
    certificate,
    witness_certificate,
    no_certificate,  // subject: the service
    acme,
    proxy_resource,
    proxy_descriptors,  // subject: a service that has many
    overloaded,         // subject: the service
    metrics,
    metrics_process,
    absent_hold,  // subject: the router
    state_not_stored,
    events_not_stored,
    state_damaged,
};
inline constexpr Cause kLastCause = Cause::state_damaged;

struct Problem {
    Cause cause{};
    std::string detail{};   // for people: "bind 192.0.2.1:80: Address already in use"
    std::string subject{};  // only for the causes that say so
    friend bool operator==(const Problem&, const Problem&) = default;
};
using Problems = std::vector<Problem>;

// Adds a problem with this detail, unless `error` is empty.
void add_error(Problems& problems, Cause cause, const std::string& error);

// Returns the alert of one problem. It leaves `is_urgent` and `since` unset. The advice for a wrong key depends on
// `cluster`, and `host` has the commands that the advice names.
[[nodiscard]] Alert alert_of(const Problem& problem, const Cluster& cluster, const HostCommands& host = kWithSystemd);

}  // namespace lvs::status
