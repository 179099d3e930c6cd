# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_firewall firewall.cpp rule.cpp ruleset.cpp value.cpp xtables.cpp)
target_link_libraries(lvs_firewall PUBLIC lvs_ipvs)
lvs_library(lvs_firewall_io io/nftables.cpp io/permits.cpp)
target_link_libraries(lvs_firewall_io PUBLIC lvs_firewall lvs_ipvs_io)
