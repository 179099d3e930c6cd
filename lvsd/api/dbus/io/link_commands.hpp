// SPDX-License-Identifier: GPL-2.0-or-later
//
// Rows for the vtables: the methods that change something. Private to lvs_dbus.
#pragma once

#include <systemd/sd-bus.h>

#include <vector>

namespace lvs::dbus {

// Returns the row for a method. sd-bus lets every user call it, so `handler` must check the permission. `arguments` and
// `result` are D-Bus signatures. `names` has the names of their parts, each ended by NUL. The row copies no text.
[[nodiscard]] sd_bus_vtable method_row(const char* name, const char* arguments, const char* result, const char* names,
                                       sd_bus_message_handler_t handler);

// Returns the rows of the interface Manager that make a Command, and those of SetUser() and Timeline().
[[nodiscard]] std::vector<sd_bus_vtable> manager_commands();

// Returns the rows of the interface RealServer: Enable, Drain, ResetWeight and SetWeight.
[[nodiscard]] std::vector<sd_bus_vtable> server_commands();

// Returns the rows of the interface VirtualRouter: Failover, Hold and Release.
[[nodiscard]] std::vector<sd_bus_vtable> router_commands();

}  // namespace lvs::dbus
