# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
pkg_check_modules(LIBNL REQUIRED IMPORTED_TARGET libnl-3.0)
lvs_library(lvs_app ability.cpp app.cpp daemon.cpp control.cpp commands.cpp phase.cpp display.cpp snapshot.cpp loop_watch.cpp
    answers.cpp reader.cpp orders.cpp overrides.cpp convert.cpp routers.cpp trackers.cpp checker_status.cpp
    checks.cpp named_checks.cpp via.cpp route.cpp kernel_status.cpp kernel_watch.cpp event_of.cpp change_backlog.cpp notifier.cpp
    programs.cpp firewall.cpp look_around.cpp surroundings.cpp conflicts.cpp host_names.cpp proxied.cpp certificates.cpp
    cluster_status.cpp directors.cpp disk.cpp announce.cpp announcer.cpp signal_routes.cpp sharing.cpp show.cpp traffic.cpp
    warden.cpp handover.cpp stand_in.cpp restart.cpp departure.cpp membership.cpp exabgp.cpp)
target_link_libraries(lvs_app PUBLIC lvs_config lvs_engine lvs_state lvs_events lvs_metrics_io lvs_dbus lvs_runtime lvs_peers_io
    lvs_checkers_client lvs_proxy_client lvs_proxy_tls lvs_vrrp_io lvs_ipvs_io lvs_resolver PRIVATE Boost::json PkgConfig::LIBNL)
