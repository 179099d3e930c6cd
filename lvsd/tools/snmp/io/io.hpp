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
    Objects objects;         // sorted by OID
    std::deque<Trap> traps;  // they wait while snmpd is away
};

// Reads the status of the lvsd at this private socket for ever, and puts its objects and traps into `shared`. While
// lvsd stays away, there are no objects. An empty `router_id` means the director's name.
[[noreturn]] void run_reader(Shared& shared, const std::string& socket, const std::string& router_id);

// Answers the requests of snmpd, and sends it the traps. Returns only if net-snmp cannot start.
// `address` is the agentXSocket of snmpd.conf; empty: the default.
void run_agent(Shared& shared, const std::string& address);

}  // namespace lvs::snmp
