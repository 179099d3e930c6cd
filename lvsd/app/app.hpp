// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_app: connects the parts of the daemon. It passes the results of one part to the others. The decisions and the
// protocols are in the other folders.
//
//   signals, timers ─┐
//   checker worker  ─┼─► Daemon (main thread, one io_context) ─► engine ─► reconciler ─► kernel
//   VRRP events     ─┘                                        └► snapshot ─► D-Bus, private socket, status line
//
// Order of starting: checker, IPVS, VRRP. The virtual routers wait until the table is in the kernel, every server has
// its first check result, and then until the master has synchronised its connections. Each wait lasts at most
// kRouterHold. So a director that comes back does not take an address that it cannot serve. Order of stopping:
// announced traffic leaves, then VRRP (the peer takes over at once), then the IPVS entries, then the rest. After
// SIGUSR2 the addresses and the entries stay for the next lvsd (handover.hpp).
//
// Files:
//   app.cpp                                  loads the configuration, runs the daemon
//   daemon.cpp, control.cpp, commands.cpp    the wiring; daemon.hpp describes each file
//   phase.cpp                                the daemon's phases from start to stop
//   loop_watch.cpp                           the watchdog, and how late the loop is
//   show.cpp, snapshot.cpp, display.cpp      the state as one value, and when it is shown
//   traffic.cpp                              recent rates, and the share of the fast path
//   event_of.cpp, change_backlog.cpp         makes events and emits them in order
//   notifier.cpp                             runs the notify programs
//   answers.cpp                              answers to D-Bus callers
//   directors.cpp, cluster_status.cpp        the reports that directors exchange
//   sharing.cpp                              connection synchronisation between directors
//   overrides.cpp, orders.cpp                the operator's orders and their file
//   convert.cpp                              converts values between the parts
//   routers.cpp, trackers.cpp, ability.cpp   the VRRP service, and the trackers of its routers
//   announce.cpp, announcer.cpp, signal_routes.cpp    addresses that a routing daemon announces
//   warden.cpp                               the process that outlives lvsd for the lease
//   handover.cpp, stand_in.cpp, restart.cpp  a restart that moves no address
//   membership.cpp, departure.cpp            one of several active directors, and how it leaves
//   exabgp.cpp                               tells ExaBGP the routes
//   conflicts.cpp                            other hosts with the virtual addresses
//   programs.cpp                             warnings about programs that cannot run
//   look_around.cpp, surroundings.cpp, firewall.cpp   warnings about this machine
//   checks.cpp                               runs the checks, and gives the engine their results
//   checker_status.cpp, named_checks.cpp     the processes that run checks, and their results
//   via.cpp, route.cpp                       checks through their service
//   reader.cpp                               the files of a reload, read on another thread
//   certificates.cpp                         the files of certificates
//   proxied.cpp                              what lvsd-proxy must know of services with routes
//   disk.cpp                                 whether the files on disk are the configuration in force
//   host_names.cpp                           the addresses of servers that are written as names
//   kernel_watch.cpp, kernel_status.cpp      the kernel's IPVS: its settings, queries to it, and its state
#pragma once

#include <string>
#include <vector>

#include "lvsd/config/config.hpp"

namespace lvs::app {

struct Options {
    std::string config_path = "/etc/lvsd/lvsd.toml";
    std::string socket_path = "/run/lvsd/lvsd.sock";
    std::string state_dir = "/var/lib/lvsd";
    std::string checker_path;
    std::string runner_path;    // the program that runs scripts
    std::string resolver_path;  // the program that looks up host names
    std::string proxy_path;     // the program that serves services with routes
};

inline constexpr Duration kRouterHold = std::chrono::seconds(10);

[[nodiscard]] bool has_checks(const model::Config& config);

// Loads and validates the configuration. Both `lvsd --check` and a reload use this function.
[[nodiscard]] config::Loaded load(const std::string& path);

// Warnings about things outside of the configuration that keep it from working, such as programs that cannot run. For
// `lvsd --check` only: it reads the file system and the user database, and runs nft(8). `loaded` has a configuration.
[[nodiscard]] std::vector<config::Diagnostic> doubts(const config::Loaded& loaded, const std::string& path);

// Runs until SIGTERM, SIGINT or SIGUSR2. Returns the exit status of the process.
[[nodiscard]] int run(const Options& options, config::Loaded loaded);  // `loaded` must have a configuration

// Lets the warden of the former lvsd know that this one does not start. Without a warden it does nothing.
void report_failed_start(const Options& options);

// Removes the virtual addresses that a killed lvsd left in this network namespace, and the devices, routes and rules
// that belong to them. Returns the exit status. While an lvsd is running, it changes nothing and returns 1. While
// a warden waits for the next lvsd, it leaves all this to the warden and returns 0.
[[nodiscard]] int clean_up(const Options& options);

// Prints ExaBGP's commands for the routes in `table`, until the standard input ends. Returns the exit status.
[[nodiscard]] int run_exabgp(std::uint32_t table);

// The process of warden.hpp. `words`: --parent PID --warden LEASE_MS TABLE. Returns the exit status.
[[nodiscard]] int run_warden(const std::vector<std::string>& words);

}  // namespace lvs::app
