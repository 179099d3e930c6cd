# SPDX-License-Identifier: GPL-2.0-or-later
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)

lvs_library(lvs_dbus io/dbus.cpp io/objects.cpp io/properties.cpp io/outbox.cpp frame_guard.cpp io/link.cpp io/link_objects.cpp io/link_events.cpp
    io/link_commands.cpp io/arguments.cpp io/accounts.cpp io/polkit.cpp io/interface_xml.cpp
    io/bus_link.cpp io/listener.cpp call_queue.cpp io/call_scheduler.cpp)
target_link_libraries(lvs_dbus PUBLIC lvs_status lvs_runtime Threads::Threads PRIVATE PkgConfig::SYSTEMD)
