# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
lvs_library(lvs_preflight firewall.cpp preflight.cpp io/host_facts.cpp io/programs.cpp)
target_link_libraries(lvs_preflight PUBLIC lvs_config lvs_ipvs lvs_vrrp lvs_runtime PRIVATE Boost::json)
