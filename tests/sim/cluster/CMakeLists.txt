# SPDX-License-Identifier: GPL-2.0-or-later
# The release build has it, too: there it is fast enough for thousands of histories (netns/daemon/test_cluster_sim.py).
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
add_executable(cluster_sim EXCLUDE_FROM_ALL actions.cpp daemon.cpp edits.cpp invariants.cpp link.cpp main.cpp twin.cpp
    choices.cpp members.cpp replication.cpp sessions.cpp world.cpp)
target_link_libraries(cluster_sim PRIVATE lvs_director Boost::json Threads::Threads)
lvs_tune(cluster_sim)
if(BUILD_TESTING AND LVSD_TESTS)
    set_target_properties(cluster_sim PROPERTIES EXCLUDE_FROM_ALL OFF)
    add_test(NAME cluster_sim COMMAND cluster_sim --count 10)
    set_tests_properties(cluster_sim PROPERTIES TIMEOUT 300)
endif()
