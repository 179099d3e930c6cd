# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(../checkers/tls_server.cpp)
lvs_test(unit_proxy LIBS lvs_proxy lvs_proxy_log lvs_proxy_tls SOURCES certificate_test.cpp ../checkers/tls_server.cpp stats_test.cpp
    log_writer_test.cpp move_test.cpp outage_test.cpp overload_test.cpp tls_writer_test.cpp client_share_test.cpp client_table_test.cpp
    client_hello_test.cpp http_test.cpp http2_test.cpp late_binding_test.cpp pool_test.cpp route_table_test.cpp rules_test.cpp balancer_test.cpp tcp_test.cpp wire_test.cpp)
target_compile_definitions(unit_proxy PRIVATE HELLO_DIR="${CMAKE_CURRENT_SOURCE_DIR}/hello")
