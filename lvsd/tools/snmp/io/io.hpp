// SPDX-License-Identifier: GPL-2.0-or-later
//
// The two threads of lvsd-snmp, and the data between them.
#pragma once

#include <deque>
#include <mutex>
#include <string>

#include "lvsd/tools/snmp/snmp.hpp"

namespace lvs::snmp {

struct Shared {
    std::mutex mutex;        // for all members; nobody does I/O with it
    Objects objects;         // as in View
    std::deque<Trap> traps;  // they wait while snmpd is away
};

// Follows the lvsd at this private socket. `router_id` empty: the director's name.
[[noreturn]] void run_reader(Shared& shared, const std::string& socket, const std::string& router_id);
// `address`: that of snmpd, as for agentXSocket; empty: the default. Returns only if net-snmp cannot start.
void run_agent(Shared& shared, const std::string& address);

}  // namespace lvs::snmp
