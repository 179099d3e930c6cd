# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_preflight configured_paths.cpp hidden_clients.cpp neighbor_table.cpp obstacles.cpp preflight.cpp
    io/host_facts.cpp io/ipsec.cpp io/network.cpp io/ports.cpp io/programs.cpp)
target_link_libraries(lvs_preflight PUBLIC lvs_config lvs_ipvs lvs_vrrp lvs_runtime lvs_firewall_io)
