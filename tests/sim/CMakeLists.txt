# SPDX-License-Identifier: GPL-2.0-or-later
add_custom_target(lvsd-simulators)

# lvs_simulator(NAME FEW MANY LIBS lib... SOURCES file...) declares a simulator. The test NAME tries FEW histories. In an
# optimised build, the slow test NAME.many tries MANY.
function(lvs_simulator name few many)
    cmake_parse_arguments(PARSE_ARGV 3 S "" "" "LIBS;SOURCES")
    add_executable(${name} EXCLUDE_FROM_ALL ${S_SOURCES})
    target_link_libraries(${name} PRIVATE ${S_LIBS} Threads::Threads)
    lvs_use_pch(${name})
    add_dependencies(lvsd-simulators ${name})
    if(BUILD_TESTING AND LVSD_TESTS)
        set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL OFF)
        add_test(NAME ${name} COMMAND ${name} --count ${few})
        set_tests_properties(${name} PROPERTIES TIMEOUT 900)
    endif()
    if(CMAKE_BUILD_TYPE STREQUAL Release)
        lvs_slow_test(${name}.many full ${name} --count ${many} --jobs 0)
    endif()
endfunction()

lvs_simulator(vrrp_sim 1000 100000 LIBS lvs_vrrp SOURCES main.cpp sim.cpp model.cpp)

# The cluster link.
lvs_simulator(heartbeat_sim 200 10000 LIBS lvs_heartbeat lvs_vrrp SOURCES heartbeat_sim.cpp)

# Adverts by unicast where multicast is dropped.
lvs_simulator(unicast_sim 10 300 LIBS lvs_heartbeat lvs_vrrp SOURCES unicast_sim.cpp)

# The addresses that a routing daemon announces.
lvs_simulator(announce_sim 500 20000 LIBS lvs_announce SOURCES announce_sim.cpp)

# Servers that an operator takes out and brings back.
lvs_simulator(returns_sim 30 3000 LIBS lvs_engine lvs_checkers SOURCES returns_sim.cpp)

# Active directors, routers and servers that come and go.
lvs_simulator(members_sim 50 2000 LIBS lvs_announce lvs_heartbeat SOURCES members_sim.cpp)

# Requests through lvsd-proxy, with both versions of HTTP on both sides.
lvs_simulator(proxy_sim 300 10000 LIBS lvs_proxy SOURCES proxy_sim.cpp)

# Certificates, ACME and ticket keys.
lvs_simulator(tls_sim 5 200 LIBS lvs_director SOURCES tls_sim.cpp)

# One holder of each address, by promises and the lease in etcd.
lvs_simulator(witness_sim 30 5000 LIBS lvs_witness lvs_vrrp SOURCES witness/main.cpp)

add_subdirectory(cluster)

# Clients are served under lasting faults.
lvs_simulator(availability_sim 10 1000 LIBS lvs_sim_world SOURCES availability/main.cpp availability/site.cpp)
