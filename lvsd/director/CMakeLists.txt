# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
lvs_apart(items.cpp)  # the other files must not see the templates of lvsd/cluster/schema.hpp
lvs_library(lvs_director certificates.cpp commands.cpp derive.cpp director.cpp former_addresses.cpp full_nat.cpp handoff.cpp host_names.cpp items.cpp
    named_checks.cpp phases.cpp proxy/outliers.cpp proxy/proxied_services.cpp reload.cpp replies.cpp self_check.cpp
    address_conflicts.cpp choices.cpp closing.cpp cluster.cpp cluster_commands.cpp rollouts.cpp server_orders.cpp
    cluster_agent.cpp cluster_requests.cpp handoff_writer.cpp
    tls/acme_orders.cpp tls/derive.cpp tls/shared_files.cpp tls/ticket_keys.cpp tls/tls.cpp
    status/check_command.cpp status/failed_clients.cpp
    status/cluster_status.cpp status/event_of.cpp status/kernel_status.cpp status/snapshot.cpp status/traffic.cpp)
target_link_libraries(lvs_director PUBLIC lvs_acme lvs_config lvs_engine lvs_state lvs_metrics lvs_peers lvs_checkers lvs_proxy
    lvs_cluster lvs_vrrp lvs_runner lvs_resolver lvs_announce lvs_preflight lvs_warden lvs_firewall PRIVATE lvs_protobuf Boost::json)
lvs_library(lvs_director_io io/change_backlog.cpp io/checker_status.cpp io/config_loader.cpp io/main_loop.cpp
    io/reconcile.cpp io/run.cpp io/status_publisher.cpp io/watchdog.cpp io/drivers/conflict_detector.cpp
    tls/io/acme_client.cpp io/drivers/certificates.cpp io/drivers/checks.cpp io/drivers/checks_via_service.cpp
    io/drivers/config_file_watch.cpp io/drivers/conn_sync.cpp io/drivers/exports.cpp io/drivers/host.cpp
    io/drivers/kernel.cpp io/drivers/notifier.cpp io/drivers/peer_channel.cpp io/drivers/routers.cpp
    io/drivers/sessions.cpp io/run_check.cpp
    io/drivers/cluster_files.cpp io/drivers/state_file.cpp io/drivers/trackers.cpp io/drivers/warden_client.cpp)
target_link_libraries(lvs_director_io PUBLIC lvs_director lvs_metrics_io lvs_dbus lvs_runtime lvs_peers_io
    lvs_checkers_client lvs_proxy_client lvs_proxy_tls lvs_vrrp_io lvs_ipvs_io lvs_firewall_io lvs_cluster_io)
