# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_firewall LIBS lvs_firewall_io SOURCES firewall_test.cpp)
target_compile_definitions(unit_firewall PRIVATE LVSD_FIREWALLS="${PROJECT_SOURCE_DIR}/tests/firewalls")
