# SPDX-License-Identifier: GPL-2.0
# The pure core of the kernel module. The Makefile runs the same tests without CMake, under ASan.
foreach(test core_test conn_table_test retry_test control_test ftp_test sip_test sync_test sync_stream_test late_test fullnat_test
             udp_ports_test sched_test sched_tournament_test sched_twos_test sched_mh_test sched_cost_test sched_stress_test)
    add_executable(kmod_${test} ${test}.c)
    target_link_libraries(kmod_${test} PRIVATE lvs_kmod_options)
    add_test(NAME kmod.${test} COMMAND kmod_${test})
    set_tests_properties(kmod.${test} PROPERTIES TIMEOUT 300)
endforeach()
