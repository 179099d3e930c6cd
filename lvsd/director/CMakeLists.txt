# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
lvs_apart(handoff.cpp items.cpp)  # the other files must not see the templates of lvsd/cluster/replication/schema.hpp
lvs_library(lvs_director director.cpp full_nat.cpp handoff.cpp handoff_writer.cpp items.cpp lifecycle.cpp output.cpp
    addresses/address_conflicts.cpp addresses/announced_routes.cpp addresses/virtual_routers.cpp
    addresses/claims.cpp addresses/moves.cpp addresses/witness_agent.cpp
    addresses/mastership.cpp addresses/neighbors.cpp addresses/router_groups.cpp
    clients/block_commands.cpp clients/blocks.cpp clients/census.cpp clients/client_lists.cpp
    cluster/choices.cpp cluster/cluster_agent.cpp cluster/cluster_requests.cpp cluster/server_orders.cpp
    cluster/primaries.cpp cluster/timeline_link.cpp
    commands/check_waits.cpp commands/commands.cpp commands/replies.cpp commands/server_commands.cpp commands/server_guard.cpp
    config/former_addresses.cpp config/host_monitor.cpp config/host_names.cpp config/running_config.cpp
    health/health_monitor.cpp health/named_checks.cpp health/poller.cpp health/self_check.cpp health/side_checks.cpp
    health/tracker_checks.cpp
    loop/loop.cpp
    proxy/hung_servers.cpp proxy/outliers.cpp proxy/proxied_services.cpp proxy/proxy_writer.cpp
    reload/dry_run_policy.cpp reload/new_addresses.cpp reload/new_ports.cpp
    reload/new_trackers.cpp reload/planner.cpp reload/reloader.cpp reload/rollouts.cpp
    table/closing.cpp table/table_writer.cpp
    tls/acme_orders.cpp tls/acme_pauses.cpp
    tls/certificates.cpp tls/shared_files.cpp tls/ticket_keys.cpp tls/tls.cpp tls/tls_agent.cpp
    status/check_command.cpp status/failed_clients.cpp status/transitions.cpp status/failing_services.cpp status/server_names.cpp
    status/cluster_status.cpp status/event_of.cpp status/kernel_status.cpp status/snapshot.cpp status/traffic.cpp)
target_link_libraries(lvs_director PUBLIC lvs_acme lvs_config lvs_engine lvs_status lvs_metrics lvs_heartbeat lvs_checkers lvs_proxy
    lvs_cluster lvs_vrrp lvs_runner lvs_names lvs_announce lvs_preflight lvs_warden lvs_witness
    lvs_firewall PRIVATE lvs_protobuf Boost::json)
lvs_library(lvs_director_io io/change_backlog.cpp io/checker_status.cpp io/config_loader.cpp io/path_faults.cpp io/main_loop.cpp
    io/address_probe.cpp io/port_probe.cpp
    io/address_io.cpp io/file_io.cpp io/handoff_io.cpp io/ipvs_io.cpp io/link_io.cpp io/operator_io.cpp io/proxy_io.cpp
    io/capabilities.cpp io/run.cpp io/status_publisher.cpp io/watchdog.cpp io/drivers/conflict_detector.cpp
    tls/io/acme_client.cpp io/drivers/certificates.cpp io/drivers/checks.cpp io/drivers/checks_via_service.cpp
    io/drivers/config_file_watch.cpp io/drivers/conn_sync.cpp io/drivers/exports.cpp io/drivers/host.cpp
    io/drivers/kernel.cpp io/drivers/notifier.cpp io/drivers/peer_channel.cpp io/drivers/routers.cpp
    io/drivers/claim_runner.cpp io/drivers/neighbor_prober.cpp io/drivers/obstacle_watch.cpp io/drivers/timeline_writer.cpp
    io/drivers/sessions.cpp io/drivers/stale_neighbors.cpp io/run_check.cpp io/client_io.cpp
    io/drivers/cluster_files.cpp io/drivers/state_file.cpp io/drivers/warden_client.cpp)
target_link_libraries(lvs_director_io PUBLIC lvs_director lvs_metrics_io lvs_timeline lvs_dbus lvs_runtime lvs_heartbeat_io
    lvs_checkers_client lvs_proxy_client lvs_proxy_tls lvs_vrrp_io lvs_ipvs_io lvs_firewall_io lvs_cluster_io lvs_witness_client)
