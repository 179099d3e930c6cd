# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_snmp mib.cpp traps.cpp)
target_link_libraries(lvs_snmp PUBLIC lvs_status)

pkg_check_modules(NETSNMP IMPORTED_TARGET netsnmp-agent)
if(NOT NETSNMP_FOUND OR LVSD_SANITIZE)
    message(STATUS "lvsd-snmp is not built: it needs libsnmp-dev, and no sanitizer")
    return()
endif()
find_package(CLI11 REQUIRED)
lvs_apart(io/agent.cpp)  # the other files must not see the macros of net-snmp
add_executable(lvsd-snmp io/agent.cpp io/main.cpp io/reader.cpp)
target_link_options(lvsd-snmp PRIVATE LINKER:--as-needed)
target_link_libraries(lvsd-snmp PRIVATE lvs_snmp lvs_ctl lvs_runtime CLI11::CLI11 PkgConfig::NETSNMP Threads::Threads)
lvs_use_pch(lvsd-snmp)
install(TARGETS lvsd-snmp RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR} COMPONENT snmp)
