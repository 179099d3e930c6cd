# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)

lvs_library(lvs_status problems.cpp utf8.cpp json_write.cpp json_read.cpp overview.cpp trends.cpp alerts.cpp
    alert_list.cpp cluster_view.cpp member_report.cpp outages.cpp
    service_alerts.cpp alert_events.cpp alert_reference.cpp events.cpp stalls.cpp)
target_link_libraries(lvs_status PUBLIC lvs_base PRIVATE Boost::json)

add_executable(print_types EXCLUDE_FROM_ALL print_types.cpp)
target_link_libraries(print_types PRIVATE lvs_status)
