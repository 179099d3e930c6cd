// SPDX-License-Identifier: GPL-2.0-or-later
//
// The entry points of lvsd: check a configuration, run the director (director.hpp), clean up after it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "lvsd/base/io/user_folders.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::director {

struct Options {
    std::string config_path = "/etc/lvsd/lvsd.toml";
    std::string socket_path = default_socket();
    std::string state_dir = default_state_folder();
    bool uses_system_bus = true;
    std::string log_dir;  // for access logs; empty: standard error
    std::string name;     // the director's, unless [cluster] has `name`; main() defaults to the host name
    std::string checker_path;
    std::string runner_path;    // the program that runs scripts
    std::string provider_path;  // the program that reads the lists of servers
    std::string link_path;      // the program that speaks TLS with the other directors
    std::string proxy_path;     // the program that serves services with routes
    std::string acme_path;      // the program that orders certificates
    std::string witness_path;   // the program that speaks to etcd
    std::string metrics_path;   // the program that serves the metrics and the page
    std::string sampler_path;   // the program that follows the flows of clients
};

// Loads and validates the configuration. Both `lvsd --check` and a reload use this function.
// `instead`: texts by path, in place of the files on the disk. With them, the key of the cluster need not be in its
// file yet.
// After an error the result has no configuration, and its diagnostics say why.
[[nodiscard]] config::Loaded load(const std::string& path, std::string_view director,
                                  const config::Texts* instead = nullptr);

// Calls load() with the files that lvsd was writing when it crashed, if there are any. run() completes that write.
[[nodiscard]] config::Loaded load_at_start(const Options& options);

// The things outside of the configuration that keep it from working, such as programs that cannot run. For
// `lvsd --check` only: it reads the file system, the user database and the firewall. `loaded` has a configuration.
struct PreflightReport {
    std::vector<config::Diagnostic> obstacles;  // no client of a service would be served, or lvsd refuses a path
    std::vector<config::Diagnostic> warnings;
    std::vector<std::string> hints;
};
[[nodiscard]] PreflightReport run_preflight(const config::Loaded& loaded, const Options& options);

// Returns `config` with the data planes that its services get on this host. Like run(), it loads IPVS if a service can
// use it.
[[nodiscard]] model::Config choose_planes(const model::Config& config);

// Runs until SIGTERM, SIGINT or SIGUSR2. Returns the exit status: 0 after a stop, and 1 if lvsd cannot start, which it
// logs. `loaded` must have a configuration.
[[nodiscard]] int run(const Options& options, config::Loaded loaded);

struct CheckToRun {
    std::string server;   // "web/10.0.0.11:80"
    std::size_t nth = 1;  // among the checks of the server
    // With `via = "service"`: the firewall mark that the running lvsd uses; 0: that of a new one.
    std::uint32_t mark = 0;
};

// Runs one check once, in lvsd-checker, and prints its result. Returns the exit status: 0 passed, 1 failed, 2 there is
// no such check. It changes nothing, so lvsd may run meanwhile.
[[nodiscard]] int run_check(const Options& options, model::Config config, const CheckToRun& which);

// Lets the warden of the former lvsd know that this one does not start. Without a warden it does nothing.
void report_failed_start(const Options& options);

// Removes the virtual addresses that a killed lvsd left in this network namespace, and the devices, routes and rules
// that belong to them. Returns the exit status. While an lvsd is running, it changes nothing and returns 1. While
// a warden waits for the next lvsd, it leaves all this to the warden and returns 0.
[[nodiscard]] int clean_up(const Options& options);

// Runs `daemon` in a child, and again after a crash (lvsd/base/io/init.hpp). It leaves no virtual address behind.
// Returns the exit status, in the parent and in each child.
[[nodiscard]] int supervise(const Options& options, const std::function<int()>& daemon);

}  // namespace lvs::director
