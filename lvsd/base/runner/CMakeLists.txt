# SPDX-License-Identifier: GPL-2.0-or-later
# The language between the daemon and its runner; the daemon's end; the process that runs programs and reads files.
find_package(Boost 1.81 CONFIG REQUIRED)
lvs_library(lvs_runner command.cpp wire.cpp)
target_link_libraries(lvs_runner PUBLIC lvs_base PRIVATE Boost::headers)
lvs_library(lvs_runner_client io/client.cpp)
target_link_libraries(lvs_runner_client PUBLIC lvs_runner lvs_runtime)
add_executable(lvsd-runner io/jobs.cpp io/files.cpp io/main.cpp io/outside.cpp)
target_link_libraries(lvsd-runner PRIVATE lvs_runner lvs_files Boost::headers Threads::Threads)
install(TARGETS lvsd-runner DESTINATION ${LVSD_LIBEXECDIR})
install(PROGRAMS keepalived-notify mail-notify DESTINATION ${LVSD_LIBEXECDIR})
