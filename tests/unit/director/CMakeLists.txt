# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(choices_test.cpp director_test.cpp announce_test.cpp notifier_test.cpp proxied_services_test.cpp)
lvs_test(unit_director LIBS lvs_director_io SOURCES director_test.cpp keys_test.cpp
    handoff_test.cpp handoff_writer_test.cpp notifier_test.cpp snapshot_test.cpp side_checks_test.cpp
    traffic_test.cpp route_test.cpp status_publisher_test.cpp status_test.cpp replies_test.cpp
    change_backlog_test.cpp self_check_test.cpp preflight_test.cpp cluster_status_test.cpp host_names_test.cpp outliers_test.cpp pools_test.cpp proxied_services_test.cpp announce_test.cpp
    address_conflicts_test.cpp choices_test.cpp full_nat_test.cpp stable_test.cpp warden_test.cpp)
lvs_test(unit_mastership LIBS lvs_director SOURCES mastership_test.cpp sync_groups_test.cpp)
target_compile_definitions(unit_director PRIVATE LVSD_RUNNER="$<TARGET_FILE:lvsd-runner>"
    LVSD_STABLE_BYTES="${PROJECT_SOURCE_DIR}/tests/stable/bytes.txt")
add_dependencies(unit_director lvsd-runner)
