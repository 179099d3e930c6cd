# SPDX-License-Identifier: GPL-2.0-or-later
add_executable(vrrp_sim main.cpp sim.cpp model.cpp)
target_link_libraries(vrrp_sim PRIVATE lvs_vrrp lvs_options Threads::Threads)
add_test(NAME vrrp_sim COMMAND vrrp_sim --count 5000 --jobs 2)
set_tests_properties(vrrp_sim PROPERTIES TIMEOUT 300)

# The same once more, as fast as can be whatever the build is: it goes through many more schedules.
get_target_property(vrrp_sources lvs_vrrp SOURCES)
get_target_property(base_sources lvs_base SOURCES)
list(TRANSFORM vrrp_sources PREPEND ${PROJECT_SOURCE_DIR}/vrrp/)
list(TRANSFORM base_sources PREPEND ${PROJECT_SOURCE_DIR}/lvsd/)
add_executable(vrrp_sim_fast main.cpp sim.cpp model.cpp ${vrrp_sources} ${base_sources})
target_include_directories(vrrp_sim_fast PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_options(vrrp_sim_fast PRIVATE -O2 -g0)
target_link_libraries(vrrp_sim_fast PRIVATE fmt::fmt Threads::Threads)
add_test(NAME vrrp_sim_fast COMMAND vrrp_sim_fast --count 100000 --jobs 0)
set_tests_properties(vrrp_sim_fast PROPERTIES TIMEOUT 900 PROCESSORS 2 LABELS slow)

# The directors' channel, in the same two ways.
add_executable(peers_sim peers_sim.cpp)
target_link_libraries(peers_sim PRIVATE lvs_peers lvs_vrrp lvs_options Threads::Threads)
add_test(NAME peers_sim COMMAND peers_sim --count 200 --jobs 2)
find_package(OpenSSL 3 REQUIRED)
get_target_property(peers_sources lvs_peers SOURCES)
list(TRANSFORM peers_sources PREPEND ${PROJECT_SOURCE_DIR}/lvsd/peers/)
add_executable(peers_sim_fast peers_sim.cpp ${peers_sources} ${vrrp_sources} ${base_sources})
target_include_directories(peers_sim_fast PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_options(peers_sim_fast PRIVATE -O2 -g0)
target_link_libraries(peers_sim_fast PRIVATE fmt::fmt OpenSSL::Crypto Threads::Threads)
add_test(NAME peers_sim_fast COMMAND peers_sim_fast --count 10000 --jobs 0)
set_tests_properties(peers_sim peers_sim_fast PROPERTIES TIMEOUT 600 PROCESSORS 2)

# Which addresses a routing daemon announces.
add_executable(announce_sim announce_sim.cpp ${PROJECT_SOURCE_DIR}/lvsd/app/announce.cpp ${base_sources})
target_include_directories(announce_sim PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(announce_sim PRIVATE lvs_options fmt::fmt Threads::Threads)
add_test(NAME announce_sim COMMAND announce_sim --count 20000 --jobs 0)
set_tests_properties(announce_sim PROPERTIES TIMEOUT 300 PROCESSORS 2)

# Active directors, routers and servers that come and go.
add_executable(members_sim members_sim.cpp ${PROJECT_SOURCE_DIR}/lvsd/app/announce.cpp
    ${PROJECT_SOURCE_DIR}/lvsd/app/departure.cpp ${PROJECT_SOURCE_DIR}/lvsd/peers/catch_up.cpp ${base_sources})
target_include_directories(members_sim PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(members_sim PRIVATE lvs_options fmt::fmt Threads::Threads)
add_test(NAME members_sim COMMAND members_sim --count 2000 --jobs 0)
set_tests_properties(members_sim PROPERTIES TIMEOUT 300 PROCESSORS 2)
