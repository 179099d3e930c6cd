# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(announce_test.cpp notifier_test.cpp proxied_test.cpp)
lvs_test(unit_app TIMEOUT 240 LIBS lvs_app SOURCES overrides_test.cpp notifier_test.cpp snapshot_test.cpp
    traffic_test.cpp route_test.cpp phase_test.cpp display_test.cpp status_test.cpp answers_test.cpp orders_test.cpp trackers_test.cpp
    change_backlog_test.cpp ability_test.cpp doubts_test.cpp cluster_status_test.cpp host_names_test.cpp proxied_test.cpp announce_test.cpp)
target_compile_definitions(unit_app PRIVATE LVSD_RUNNER="$<TARGET_FILE:lvsd-runner>")
add_dependencies(unit_app lvsd-runner)
