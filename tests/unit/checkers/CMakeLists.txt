# SPDX-License-Identifier: GPL-2.0-or-later
find_package(OpenSSL 3 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
lvs_test(unit_checkers LIBS lvs_checkers OpenSSL::SSL PkgConfig::NGHTTP2 SOURCES http2_test.cpp http2_server.cpp
    database_test.cpp sql_test.cpp depth_test.cpp dialog_test.cpp media_test.cpp tls_test.cpp tls_server.cpp health_test.cpp tcp_test.cpp http_test.cpp kinds_test.cpp watch_test.cpp wire_test.cpp)
lvs_test(unit_checkers_io LIBS lvs_checkers_io SOURCES closer_test.cpp driver_test.cpp hostile_test.cpp server.cpp)
lvs_test(unit_checkers_client LIBS lvs_checkers_client lvs_checkers_io OpenSSL::SSL
    SOURCES client_test.cpp runner_checks_test.cpp made_socket_test.cpp server.cpp tls_server.cpp)
target_compile_definitions(unit_checkers_client PRIVATE LVSD_CHECKER="$<TARGET_FILE:lvsd-checker>"
    LVSD_RUNNER="$<TARGET_FILE:lvsd-runner>")
add_dependencies(unit_checkers_client lvsd-checker lvsd-runner)
