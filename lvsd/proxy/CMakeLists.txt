# SPDX-License-Identifier: GPL-2.0-or-later
# The pure libraries, the lvsd-proxy executable, and the library with which lvsd controls it.
lvs_library(lvs_proxy access_log.cpp balancer.cpp balancer_overload.cpp balancer_servers.cpp client_hello.cpp
    client_limits.cpp pool.cpp http/request.cpp http/response.cpp http/router.cpp http/stream.cpp
    balancer_holds.cpp http/basic_auth.cpp http/compressor.cpp
    http/tunnel_codec.cpp late_binding.cpp balancer_moves.cpp move.cpp proxy_protocol.cpp scheduler.cpp
    balancer_clients.cpp block_table.cpp client_table.cpp
    service_config.cpp service_updates.cpp slot_table.cpp stats.cpp wire.cpp
    http/forwarded.cpp route_table.cpp trace.cpp variables.cpp)
find_package(ZLIB REQUIRED)
pkg_check_modules(CRYPT REQUIRED IMPORTED_TARGET libxcrypt)
find_package(Boost 1.81 CONFIG REQUIRED)
target_link_libraries(lvs_proxy PUBLIC lvs_http lvs_model lvs_regex PRIVATE Boost::headers ZLIB::ZLIB)
lvs_library(lvs_proxy_tls io/certificate.cpp io/tickets.cpp io/tls_writer.cpp)
target_link_libraries(lvs_proxy_tls PUBLIC lvs_tls)
lvs_library(lvs_proxy_log io/log_writer.cpp)
target_link_libraries(lvs_proxy_log PUBLIC lvs_base Threads::Threads)

add_executable(lvsd-proxy io/address_watch.cpp io/main.cpp io/password_thread.cpp
    io/worker.cpp io/worker_link.cpp io/worker_sockets.cpp)
target_link_libraries(lvsd-proxy PRIVATE lvs_proxy lvs_proxy_log lvs_proxy_tls lvs_sandbox PkgConfig::CRYPT)
install(TARGETS lvsd-proxy DESTINATION ${LVSD_LIBEXECDIR})

lvs_library(lvs_proxy_client io/files.cpp io/manager.cpp io/memory_files.cpp io/move_sockets.cpp)
target_link_libraries(lvs_proxy_client PUBLIC lvs_proxy lvs_runtime PRIVATE lvs_netlink)
