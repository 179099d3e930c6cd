// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_director: connects the parts of the daemon. It passes the results of one part to the others. The decisions and the
// protocols are in the other folders.
//
//   signals, timers ─┐
//   checker worker  ─┼─► Director (main thread, one io_context) ─► engine ─► reconciler ─► kernel
//   VRRP events     ─┘                                        └► snapshot ─► D-Bus, private socket, status line
//
// Order of starting: checker, IPVS, VRRP. The virtual routers wait until the table is in the kernel, every server has
// its first check result, and then until the master has synchronised its connections. Each wait lasts at most
// kRouterHold. So a director that comes back does not take an address that it cannot serve. Order of stopping:
// announced traffic leaves, then VRRP (the peer takes over at once), then the IPVS entries, then the rest. After
// SIGUSR2 the addresses and the entries stay for the next lvsd (handoff.hpp).
//
// Folders:
//   lvsd/director           pure: the phases, the self-check, replies to callers, the format of the override file
//   lvsd/director/status    pure: makes events and the parts of the status from the reports of the other parts
//   lvsd/director/io        the main loop (director.hpp), and how it loads, stores and publishes
//   lvsd/director/io/drivers   one file for each part that the main loop drives: checks, routers, trackers, ...
#pragma once

#include <string>
#include <vector>

#include "lvsd/config/config.hpp"

namespace lvs::director {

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

// Loads and validates the configuration. Both `lvsd --check` and a reload use this function.
[[nodiscard]] config::Loaded load(const std::string& path);

// Warnings about things outside of the configuration that keep it from working, such as programs that cannot run. For
// `lvsd --check` only: it reads the file system and the user database, and runs nft(8). `loaded` has a configuration.
[[nodiscard]] std::vector<config::Diagnostic> preflight_warnings(const config::Loaded& loaded, const std::string& path);

// Runs until SIGTERM, SIGINT or SIGUSR2. Returns the exit status of the process.
[[nodiscard]] int run(const Options& options, config::Loaded loaded);  // `loaded` must have a configuration

// Lets the warden of the former lvsd know that this one does not start. Without a warden it does nothing.
void report_failed_start(const Options& options);

// Removes the virtual addresses that a killed lvsd left in this network namespace, and the devices, routes and rules
// that belong to them. Returns the exit status. While an lvsd is running, it changes nothing and returns 1. While
// a warden waits for the next lvsd, it leaves all this to the warden and returns 0.
[[nodiscard]] int clean_up(const Options& options);

}  // namespace lvs::director
