# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_vrrp machine.cpp preemption.cpp extensions.cpp packet.cpp policy.cpp unicast.cpp sync_group.cpp
    pacer.cpp tracker.cpp checksum.cpp neighbour.cpp frame.cpp grants.cpp names.cpp describe.cpp)
target_link_libraries(lvs_vrrp PUBLIC lvs_model)
if(LVSD_TESTS)
    set_target_properties(lvs_vrrp PROPERTIES UNITY_BUILD OFF) # mutants.py takes its objects one by one
endif()

add_subdirectory(io)
