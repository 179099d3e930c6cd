# SPDX-License-Identifier: GPL-2.0-or-later
find_package(CLI11 REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
pkg_check_modules(NCURSES REQUIRED IMPORTED_TARGET ncursesw)
# ncurses asks for macros that _GNU_SOURCE implies in C++. With them, lvsctl could not use the precompiled headers.
set_property(TARGET PkgConfig::NCURSES PROPERTY INTERFACE_COMPILE_OPTIONS "")

lvs_library(lvs_ctl bus.cpp fetch.cpp terminal.cpp table.cpp cells.cpp status.cpp lists.cpp certificates.cpp
    watch_line.cpp doctor/doctor.cpp
    trace/trace.cpp trace/trace_url.cpp trace/packets.cpp trace/capture.cpp top/top.cpp top/panels.cpp effects.cpp
    events/past_time.cpp events/timeline.cpp)
target_link_libraries(lvs_ctl PUBLIC lvs_ipvs lvs_status PRIVATE lvs_netlink Boost::json PkgConfig::SYSTEMD)

# One file per group of commands; each has a table that main.cpp goes through.
add_executable(lvsctl main.cpp outcome.cpp show.cpp watch.cpp apply.cpp draft.cpp remote.cpp change.cpp cluster.cpp
    config/config_check.cpp health.cpp events/events_command.cpp
    doctor/doctor_command.cpp trace/trace_command.cpp lvsd_program.cpp top/top_command.cpp switchover.cpp
    renew.cpp backup.cpp clients.cpp)
target_compile_definitions(lvsctl PRIVATE LVSD_LIBEXECDIR="${LVSD_LIBEXECDIR}")
target_link_libraries(lvsctl PRIVATE lvs_ctl lvs_files lvs_config lvs_timeline CLI11::CLI11 Boost::json
    PkgConfig::SYSTEMD PkgConfig::NCURSES)
install(TARGETS lvsctl RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
