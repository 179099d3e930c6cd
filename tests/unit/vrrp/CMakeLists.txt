# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_vrrp LIBS lvs_vrrp SOURCES rfc_6_states_test.cpp machine_test.cpp packet_test.cpp policy_test.cpp
    control_test.cpp tracker_test.cpp restart_test.cpp unicast_test.cpp)
lvs_test(unit_vrrp_io LIBS lvs_vrrp_io SOURCES loss_test.cpp instance_test.cpp clock_test.cpp)
lvs_test(unit_vrrp_allocation LIBS lvs_vrrp SOURCES allocation_test.cpp)
