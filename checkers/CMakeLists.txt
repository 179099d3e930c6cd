# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)

lvs_library(lvs_checkers health.cpp schedule.cpp reason.cpp probe.cpp kinds.cpp tcp.cpp
    http.cpp http_request.cpp http1.cpp http2.cpp regex.cpp grpc.cpp grpc_message.cpp
    udp.cpp icmp.cpp icmp_message.cpp dns.cpp dns_message.cpp smtp.cpp
    dialog.cpp dialog_messages.cpp dialog_kinds.cpp agent.cpp words.cpp script.cpp file.cpp
    tls.cpp tls_chains.cpp tls_context.cpp tls_sessions.cpp tls_kinds.cpp
    wire.cpp wire_spec.cpp)
target_link_libraries(lvs_checkers PUBLIC lvs_model lvs_runner PRIVATE Boost::headers OpenSSL::SSL
    PkgConfig::NGHTTP2 PkgConfig::PCRE2)

lvs_library(lvs_checkers_io run.cpp driver.cpp worker.cpp)
target_link_libraries(lvs_checkers_io PUBLIC lvs_checkers)

lvs_library(lvs_checkers_client client.cpp socket_maker.cpp)
target_link_libraries(lvs_checkers_client PUBLIC lvs_checkers lvs_runner_client)

add_executable(lvsd-checker worker_main.cpp)
target_link_libraries(lvsd-checker PRIVATE lvs_checkers_io lvs_sandbox)
install(TARGETS lvsd-checker DESTINATION ${LVSD_LIBEXECDIR})
