# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
lvs_library(lvs_sim_world EXCLUDE_FROM_ALL actions.cpp daemon.cpp drivers.cpp edits.cpp invariants.cpp link.cpp lists.cpp
    blocks.cpp certificates.cpp claims.cpp changes.cpp databases.cpp paths.cpp trackers.cpp transitions.cpp timeline.cpp
    twin.cpp choices.cpp members.cpp moves.cpp networks.cpp proxy.cpp replication.cpp routes.cpp sessions.cpp snapshots.cpp witness.cpp world.cpp)
target_link_libraries(lvs_sim_world PUBLIC lvs_director lvs_timeline Boost::json)

lvs_simulator(cluster_sim 10 2000 LIBS lvs_sim_world SOURCES main.cpp)
