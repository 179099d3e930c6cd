// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-snmp; see snmp.hpp. It has no state to save, so any signal may end it.
#include <fmt/core.h>
#include <CLI/CLI.hpp>

#include <csignal>
#include <cstdlib>
#include <string>
#include <thread>

#include "lvsd/base/io/usage.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/tools/snmp/io/io.hpp"

int main(int argc, char** argv) {
    std::string socket = "/run/lvsd/lvsd.sock", agentx, router_id;
    CLI::App app("Serves the status of lvsd to snmpd, as KEEPALIVED-MIB.", "lvsd-snmp");
    app.set_version_flag("--version", fmt::format("lvsd-snmp {}", lvs::kVersion));
    app.add_option("--socket", socket, "the private socket of lvsd")->type_name("PATH")->capture_default_str();
    app.add_option("-x,--agentx", agentx, "agentXSocket of snmpd.conf; default: /var/agentx/master")
        ->type_name("ADDRESS");
    app.add_option("--router-id", router_id, "the value of routerId; default: the name of the director")
        ->type_name("NAME");
    app.footer("Example:\n    lvsd-snmp --agentx tcp:localhost:705");
    if (const auto status = lvs::parse_command_line(app, argc, argv)) return *status;

    std::signal(SIGPIPE, SIG_IGN);
    // net-snmp needs no MIB files and no certificates here, and would complain of them.
    for (const char* variable : {"MIBS", "MIBDIRS", "SNMPCONFPATH"})
        ::setenv(variable, "", 1);

    lvs::snmp::Shared shared;
    const std::thread reader([&] { lvs::snmp::run_reader(shared, socket, router_id); });
    lvs::snmp::run_agent(shared, agentx);
    fmt::print(stderr, "lvsd-snmp: the library of net-snmp cannot start\n");
    std::_Exit(1);
}
