# SPDX-License-Identifier: GPL-2.0-or-later
# The pure parts once more, optimised and without sanitizers in every build. With them a simulator tries many more histories.
find_package(OpenSSL 3 REQUIRED)
add_library(sim_fast STATIC ${PROJECT_SOURCE_DIR}/lvsd/announce/announce.cpp ${PROJECT_SOURCE_DIR}/lvsd/announce/graceful_withdrawal.cpp)
foreach(part lvs_base lvs_vrrp lvs_peers)
    get_target_property(folder ${part} SOURCE_DIR)
    get_target_property(sources ${part} SOURCES)
    list(TRANSFORM sources PREPEND ${folder}/)
    target_sources(sim_fast PRIVATE ${sources})
endforeach()
target_include_directories(sim_fast PUBLIC ${PROJECT_SOURCE_DIR})
target_compile_options(sim_fast PUBLIC -O2 -g0)
target_link_libraries(sim_fast PUBLIC fmt::fmt OpenSSL::Crypto Threads::Threads)

# lvs_simulator(NAME HISTORIES LIBS lib... SOURCES file...) declares a simulator and the test that runs it.
function(lvs_simulator name histories)
    cmake_parse_arguments(PARSE_ARGV 2 S "" "" "LIBS;SOURCES")
    add_executable(${name} ${S_SOURCES})
    target_link_libraries(${name} PRIVATE ${S_LIBS} Threads::Threads)
    add_test(NAME ${name} COMMAND ${name} --count ${histories} --jobs 0)
    set_tests_properties(${name} PROPERTIES TIMEOUT 900 PROCESSORS 2)
endfunction()

lvs_simulator(vrrp_sim 1000 LIBS lvs_vrrp SOURCES main.cpp sim.cpp model.cpp)
lvs_simulator(vrrp_sim_fast 100000 LIBS sim_fast SOURCES main.cpp sim.cpp model.cpp)
set_tests_properties(vrrp_sim_fast PROPERTIES LABELS full)

# The cluster link.
lvs_simulator(peers_sim 200 LIBS lvs_peers lvs_vrrp SOURCES peers_sim.cpp)
lvs_simulator(peers_sim_fast 10000 LIBS sim_fast SOURCES peers_sim.cpp)
set_tests_properties(peers_sim_fast PROPERTIES LABELS full)

# Adverts by unicast where multicast is dropped.
lvs_simulator(unicast_sim 300 LIBS sim_fast SOURCES unicast_sim.cpp)

# The addresses that a routing daemon announces.
lvs_simulator(announce_sim 20000 LIBS sim_fast SOURCES announce_sim.cpp)

# Active directors, routers and servers that come and go.
lvs_simulator(members_sim 2000 LIBS sim_fast SOURCES members_sim.cpp)

# Requests through lvsd-proxy, with both versions of HTTP on both sides.
lvs_simulator(proxy_sim 300 LIBS lvs_proxy SOURCES proxy_sim.cpp)

# Certificates, ACME and ticket keys.
set(tls_sources lvsd/director/tls/acme_orders.cpp lvsd/director/tls/shared_files.cpp lvsd/director/tls/ticket_keys.cpp
    lvsd/director/tls/tls.cpp lvsd/director/certificates.cpp lvsd/cluster/replicated_set.cpp lvsd/state/events.cpp
    lvsd/model/networks.cpp lvsd/model/route_match.cpp lvsd/state/json_write.cpp lvsd/state/names.cpp
    lvsd/state/utf8.cpp lvsd/config/report.cpp lvsd/config/foreign_keywords.cpp checkers/tls/digests.cpp)
list(TRANSFORM tls_sources PREPEND ${PROJECT_SOURCE_DIR}/)
lvs_simulator(tls_sim 200 LIBS sim_fast SOURCES tls_sim.cpp ${tls_sources})
