# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_base_io LIBS lvs_runtime lvs_sandbox SOURCES runtime_test.cpp shared_table_test.cpp line_queue_test.cpp blocking_worker_test.cpp sandbox_test.cpp
    next_hop_test.cpp processes_test.cpp timer_test.cpp resolved_path_test.cpp)
lvs_test(unit_netlink LIBS lvs_netlink SOURCES netlink_test.cpp)
