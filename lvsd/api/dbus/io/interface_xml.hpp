// SPDX-License-Identifier: GPL-2.0-or-later
//
// An interface as D-Bus introspection XML, for generators of code or documentation. It is installed as
// /usr/share/dbus-1/interfaces/NAME.xml. It is made from the vtable that serves the calls, so the two cannot differ.
// Private to lvs_dbus.
//
// D-Bus Specification 0.43, "Introspection Data Format".
#pragma once

#include <systemd/sd-bus.h>

#include <string>

namespace lvs::dbus {

// Returns a whole XML document with the methods, signals and properties of `vtable`. It asserts that every argument has
// a name.
[[nodiscard]] std::string interface_xml(const char* interface, const sd_bus_vtable* vtable);

}  // namespace lvs::dbus
