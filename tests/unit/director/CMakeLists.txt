# SPDX-License-Identifier: GPL-2.0-or-later
# The tests of the parts lie in the folders of their rooms, and are linked into one program.
lvs_apart(../balancing/choices_test.cpp director_test.cpp ../failover/announce_test.cpp ../api/notifier_test.cpp ../proxy/proxied_services_test.cpp)
lvs_test(unit_director LIBS lvs_director_io lvs_flow_table SOURCES director_test.cpp keys_test.cpp
    handoff_test.cpp handoff_writer_test.cpp ../api/notifier_test.cpp ../status/snapshot_test.cpp ../balancing/side_checks_test.cpp
    ../balancing/traffic_test.cpp ../base/io/route_test.cpp ../api/status_publisher_test.cpp ../status/parts_test.cpp ../api/replies_test.cpp
    ../api/change_backlog_test.cpp ../failover/self_check_test.cpp ../host/preflight_test.cpp ../cluster/cluster_status_test.cpp ../balancing/lists_test.cpp ../config/listed_servers_test.cpp ../proxy/outliers_test.cpp ../proxy/pools_test.cpp ../proxy/proxied_services_test.cpp ../failover/announce_test.cpp
    ../failover/address_conflicts_test.cpp ../balancing/choices_test.cpp ../balancing/flows_test.cpp ../balancing/full_nat_test.cpp
    ../balancing/port_sets_test.cpp ../cluster/spare_store_test.cpp
    ../balancing/path_checks_test.cpp ../status/service_parts_test.cpp stable_test.cpp ../failover/warden_test.cpp)
lvs_test(unit_ranking LIBS lvs_director SOURCES ../failover/ranking_test.cpp ../failover/succession_test.cpp
    ../failover/sync_groups_test.cpp)
target_compile_definitions(unit_director PRIVATE LVSD_RUNNER="$<TARGET_FILE:lvsd-runner>"
    LVSD_STABLE_BYTES="${PROJECT_SOURCE_DIR}/tests/stable/bytes.txt")
add_dependencies(unit_director lvsd-runner)
