# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED)
lvs_library(lvs_cluster branches.cpp encoding.cpp history.cpp lineage.cpp link_addresses.cpp membership.cpp replica.cpp
    replicated_set.cpp reports.cpp rollout.cpp schema.cpp store.cpp)
target_link_libraries(lvs_cluster PUBLIC lvs_base Boost::headers PRIVATE lvs_heartbeat lvs_protobuf)

find_package(OpenSSL 3 REQUIRED)
lvs_library(lvs_cluster_io io/bundle_files.cpp io/link_client.cpp io/store_files.cpp)
target_link_libraries(lvs_cluster_io PUBLIC lvs_cluster lvs_config lvs_runtime PRIVATE lvs_netlink)
add_executable(lvsd-link io/link_main.cpp io/link_tls.cpp)
target_link_libraries(lvsd-link PRIVATE lvs_sandbox Boost::headers OpenSSL::SSL Threads::Threads)
install(TARGETS lvsd-link DESTINATION ${LVSD_LIBEXECDIR})
