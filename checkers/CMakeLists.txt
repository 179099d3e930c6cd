# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
find_package(OpenSSL 3 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(SQL_CLIENTS REQUIRED IMPORTED_TARGET libpq libmariadb)

lvs_apart(kinds/dns_message.cpp)  # arpa/nameser.h has macros such as STATUS
lvs_library(lvs_checkers health.cpp schedule.cpp reason.cpp probe.cpp kinds.cpp kinds/tcp.cpp
    http/http.cpp http/http_request.cpp http/http_exchange.cpp http/grpc.cpp http/grpc_message.cpp
    kinds/udp.cpp kinds/icmp.cpp kinds/icmp_message.cpp kinds/dns.cpp kinds/dns_message.cpp kinds/smtp.cpp
    kinds/dialog.cpp kinds/dialog_messages.cpp kinds/dialog_kinds.cpp kinds/media_messages.cpp kinds/media_kinds.cpp
    kinds/agent.cpp kinds/agent_reply.cpp
    kinds/script.cpp kinds/file.cpp kinds/host.cpp kinds/database.cpp kinds/redis.cpp kinds/sentinel.cpp
    http/patroni.cpp sql/sql.cpp sql/gtid.cpp sql/mysql.cpp sql/postgres.cpp sql/session.cpp
    tls/tls.cpp tls/starttls.cpp tls/tls_sessions.cpp tls/handshake.cpp tls/digests.cpp
    watch.cpp wire.cpp wire_spec.cpp)
target_link_libraries(lvs_checkers PUBLIC lvs_model lvs_regex lvs_runner lvs_http lvs_tls PRIVATE Boost::json resolv)

lvs_library(lvs_checkers_io io/closer.cpp io/run.cpp io/voted_run.cpp io/driver.cpp io/worker.cpp)
target_link_libraries(lvs_checkers_io PUBLIC lvs_checkers lvs_sandbox)

lvs_library(lvs_checkers_client io/client.cpp io/host_facts.cpp io/privileged_socket.cpp)
target_link_libraries(lvs_checkers_client PUBLIC lvs_checkers lvs_runner_client)

add_executable(lvsd-checker io/worker_main.cpp)
target_link_libraries(lvsd-checker PRIVATE lvs_checkers_io lvs_sandbox)

add_executable(lvsd-dbchecker sql/io/main.cpp sql/io/interruptible_socket.cpp sql/io/libpq.cpp sql/io/libmariadb.cpp
    sql/io/threaded_check.cpp sql/io/trial_login.cpp)
target_link_libraries(lvsd-dbchecker PRIVATE lvs_checkers_io lvs_sandbox PkgConfig::SQL_CLIENTS OpenSSL::SSL)
install(TARGETS lvsd-checker lvsd-dbchecker DESTINATION ${LVSD_LIBEXECDIR})
