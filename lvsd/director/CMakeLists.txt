# SPDX-License-Identifier: GPL-2.0-or-later
# The director joins the parts and the drivers of all rooms. Their paths are given from lvsd/.
set(parts
    api/commands/commands.cpp api/commands/replies.cpp
    balancing/clients/block_commands.cpp balancing/clients/blocks.cpp balancing/clients/client_counter.cpp
    balancing/clients/client_lists.cpp balancing/flows/answering_targets.cpp balancing/flows/flow_monitor.cpp
    balancing/health/check_command.cpp balancing/health/health_monitor.cpp
    balancing/health/named_checks.cpp balancing/health/path_checks.cpp balancing/health/poller.cpp
    balancing/health/side_checks.cpp
    balancing/lists/added_servers.cpp balancing/lists/memberships.cpp balancing/lists/server_lists.cpp
    balancing/servers/check_waits.cpp balancing/servers/choices.cpp
    balancing/servers/primaries.cpp balancing/servers/server_commands.cpp balancing/servers/server_guard.cpp
    balancing/servers/server_orders.cpp balancing/servers/shared_drains.cpp
    balancing/table/closing.cpp balancing/table/failed_clients.cpp
    balancing/table/full_nat.cpp balancing/table/kernel_status.cpp balancing/table/table_writer.cpp
    balancing/table/port_sets.cpp balancing/table/traffic.cpp
    certificates/acme_orders.cpp certificates/acme_pauses.cpp certificates/certificates.cpp
    certificates/shared_files.cpp certificates/ticket_keys.cpp certificates/tls.cpp certificates/tls_agent.cpp
    cluster/cluster_agent.cpp cluster/cluster_requests.cpp cluster/cluster_status.cpp cluster/items.cpp
    cluster/report_link.cpp cluster/timeline/timeline_link.cpp
    director/director.cpp director/handoff/handoff.cpp director/handoff/handoff_writer.cpp director/lifecycle.cpp
    director/loop.cpp director/output.cpp director/reload/dry_run_policy.cpp director/reload/new_addresses.cpp
    director/reload/new_ports.cpp director/reload/planner.cpp director/reload/reloader.cpp director/reload/rollouts.cpp
    director/running_config.cpp
    failover/announce/announced_routes.cpp failover/claims/claims.cpp failover/routers/address_conflicts.cpp
    failover/ranking/explain.cpp failover/ranking/mastership.cpp failover/ranking/ranking.cpp
    failover/ranking/succession.cpp failover/routers/moves.cpp failover/routers/neighbors.cpp
    failover/routers/router_groups.cpp failover/routers/virtual_routers.cpp failover/trackers/new_trackers.cpp
    failover/trackers/self_check.cpp failover/trackers/tracker_checks.cpp failover/witness/witness_agent.cpp
    host/host_monitor.cpp
    proxy/services/hung_servers.cpp proxy/services/outliers.cpp proxy/services/proxied_services.cpp
    proxy/services/silent_servers.cpp
    proxy/services/proxy_writer.cpp
    status/snapshot/event_of.cpp status/snapshot/failing_services.cpp status/snapshot/server_names.cpp
    status/snapshot/service_parts.cpp status/snapshot/service_status.cpp
    status/snapshot/snapshot.cpp status/snapshot/transitions.cpp)
set(drivers
    api/io/change_backlog.cpp api/io/notifier.cpp api/io/operator_driver.cpp api/io/status_publisher.cpp
    api/io/view_publisher.cpp
    balancing/clients/io/client_driver.cpp balancing/flows/io/flow_driver.cpp
    balancing/health/io/check_driver.cpp balancing/health/io/checker_status.cpp
    balancing/health/io/checks_via_service.cpp balancing/table/io/conn_sync.cpp balancing/table/io/kernel.cpp
    balancing/table/io/sessions.cpp balancing/table/io/table_driver.cpp
    certificates/io/acme_client.cpp certificates/io/certificate_reader.cpp
    cluster/heartbeat/io/peer_channel.cpp cluster/io/cluster_driver.cpp cluster/timeline/io/timeline_writer.cpp
    director/handoff/io/handoff_driver.cpp director/handoff/io/state_file.cpp director/io/heap_trimmer.cpp director/io/main_loop.cpp
    director/io/run.cpp director/io/run_check.cpp director/io/watchdog.cpp director/reload/io/address_probe.cpp
    director/reload/io/cluster_files.cpp director/reload/io/config_driver.cpp director/reload/io/config_file_watch.cpp
    director/reload/io/config_loader.cpp director/reload/io/path_faults.cpp director/reload/io/port_probe.cpp
    failover/announce/io/export_driver.cpp failover/claims/io/claim_driver.cpp failover/routers/io/conflict_detector.cpp
    failover/routers/io/neighbor_prober.cpp failover/routers/io/router_driver.cpp
    failover/routers/io/stale_neighbors.cpp failover/warden/io/warden_client.cpp
    failover/witness/io/witness_driver.cpp
    host/io/capabilities.cpp host/io/host.cpp
    proxy/services/io/proxy_driver.cpp proxy/services/io/proxy_processes.cpp)
list(TRANSFORM parts PREPEND ../)
list(TRANSFORM drivers PREPEND ../)

# The other files must not see the templates of lvsd/cluster/replication/schema.hpp.
lvs_apart(../director/handoff/handoff.cpp ../cluster/items.cpp)

find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
lvs_library(lvs_director ${parts})
target_link_libraries(lvs_director PUBLIC lvs_acme lvs_config lvs_engine lvs_status lvs_metrics lvs_heartbeat
    lvs_checkers lvs_proxy lvs_cluster lvs_vrrp lvs_runner lvs_announce lvs_preflight lvs_warden lvs_witness
    lvs_firewall lvs_flows PRIVATE lvs_protobuf Boost::json)

lvs_library(lvs_director_io ${drivers})
target_link_libraries(lvs_director_io PUBLIC lvs_director lvs_metrics_io lvs_timeline lvs_dbus lvs_runtime
    lvs_heartbeat_io lvs_checkers_client lvs_proxy_client lvs_proxy_tls lvs_vrrp_io lvs_ipvs_io lvs_firewall_io
    lvs_cluster_io lvs_witness_client lvs_flows_io lvs_providers_client PRIVATE Boost::json)
