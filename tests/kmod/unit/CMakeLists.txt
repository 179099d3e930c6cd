# SPDX-License-Identifier: GPL-2.0
# The pure core of the kernel module; see the Makefile, which is also the way to run it alone.
add_custom_target(kmod_tests ALL
    COMMAND make -s -C ${CMAKE_CURRENT_SOURCE_DIR} OUT=${CMAKE_CURRENT_BINARY_DIR} build VERBATIM)
foreach(test core_test conn_table_test retry_test control_test ftp_test sip_test sync_test sync_stream_test late_test fullnat_test udp_ports_test sched_test sched_tournament_test sched_twos_test sched_mh_test sched_cost_test sched_stress_test)
    add_test(NAME kmod.${test} COMMAND ${CMAKE_CURRENT_BINARY_DIR}/${test})
    set_tests_properties(kmod.${test} PROPERTIES TIMEOUT 300)
endforeach()
