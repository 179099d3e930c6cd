// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds in the state everything that needs an operator. lvsctl status, top and doctor, the Cockpit page, D-Bus and the
// metrics all show this one list, so no screen is green while another one is red. Pure.
//
// The texts of an alert contain no age, so it compares equal as long as it lasts. lvsd/dbus/api.md lists the kinds.
#pragma once

#include "lvsd/state/state.hpp"

namespace lvs::state {

// A job of a driver that fails now. Each job has a row in alerts.cpp, which makes the alert.
struct DriverFailure {
    enum class Job : std::uint8_t {
        router,
        sole_address,
        tracker,
        announce,
        module,
        sysctl,
        ftp,
        reset,
        warden,
        notify
    };
    Job job = Job::router;
    std::string evidence;
    friend bool operator==(const DriverFailure&, const DriverFailure&) = default;
};
using DriverFailures = std::vector<DriverFailure>;

// Persistent errors that appear in the state only as alerts. An empty string means no error.
struct Troubles {
    std::string listen;         // lvsd cannot listen on the address of a service with routes
    std::string sync;           // connection synchronisation fails
    std::string certificate{};  // a certificate cannot be used, or expires soon
    std::string proxy{};        // lvsd-proxy lacks a file or a socket
    bool is_resuming = false;   // the warden of the former lvsd still runs the virtual routers
    std::string drift{};        // another program changes our IPVS entries again and again: the last repair
    std::string kube_proxy{};   // with `drift`, if kube-proxy runs in IPVS mode: the flag that stops it
    // Why connections are synchronised without authentication on the network of the clients.
    std::string sync_exposed{};
    std::string unstored{};                     // the state directory does not take the handoff
    std::string damage{};                       // the handoff that lvsd found there was damaged
    std::string unchecked{};                    // a check cannot run on this machine
    std::string metrics{};                      // lvsd cannot listen for the metrics
    std::string routers{};                      // the virtual routers could not be started or changed
    std::vector<std::string> absent_holds{};    // virtual routers that are held and not in the configuration
    std::string replication{};                  // the replication link does not work, or not to one member
    std::string behind{};                       // the head of the history is not in force, or not on the disk
    bool is_clone = false;                      // the state directory and the key are those of another machine
    bool is_starting = false;                   // lvsd has no configuration in force yet
    std::string acme{};                         // lvsd cannot get or renew a certificate
    std::vector<std::string> host_names{};      // their lookups fail
    std::vector<std::string> name_conflicts{};  // routes want other weights or tiers for an address of a name
    DriverFailures failures{};
};
// Computes `totals` and `alerts` of the daemon.
void sum_up(Snapshot& snapshot, const Troubles& troubles = {});

inline constexpr std::size_t kMaxAlertsPerKind = 8;  // further alerts of a kind are summed up in one

// The urgent ones first.
[[nodiscard]] std::vector<Alert> alerts_of(const Snapshot& snapshot, const Troubles& troubles);

// Whether the other directors cannot see this alert themselves, so this director must tell them.
[[nodiscard]] bool is_local(const Alert& alert);

}  // namespace lvs::state
