# SPDX-License-Identifier: GPL-2.0-or-later
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
lvs_apart(hostile_test.cpp)
lvs_test(unit_dbus LIBS lvs_dbus PkgConfig::SYSTEMD
    SOURCES outbox_test.cpp frame_guard_test.cpp objects_test.cpp server_test.cpp hostile_test.cpp events_test.cpp
        interface_xml_test.cpp call_queue_test.cpp)
