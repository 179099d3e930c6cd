# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_metrics exposition.cpp families.cpp page.cpp)
target_link_libraries(lvs_metrics PUBLIC lvs_status)

lvs_library(lvs_metrics_io io/client.cpp io/listen_socket.cpp)
target_link_libraries(lvs_metrics_io PUBLIC lvs_metrics lvs_runtime Threads::Threads)

# lvsd links nothing of the rest.
find_package(Boost 1.81 CONFIG REQUIRED)
lvs_library(lvs_metrics_http connection_table.cpp http.cpp)
target_link_libraries(lvs_metrics_http PUBLIC lvs_metrics Boost::headers)
add_executable(lvsd-metrics io/main.cpp)
target_link_libraries(lvsd-metrics PRIVATE lvs_metrics_http lvs_sandbox Threads::Threads)
install(TARGETS lvsd-metrics DESTINATION ${LVSD_LIBEXECDIR})
