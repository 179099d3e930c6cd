# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(diff_test.cpp reconcile_test.cpp sync_test.cpp)
lvs_test(unit_ipvs LIBS lvs_ipvs SOURCES table_test.cpp diff_test.cpp reconcile_test.cpp resets_test.cpp sync_test.cpp)
lvs_test(unit_ipvs_io LIBS lvs_ipvs_io SOURCES codec_test.cpp netlink_test.cpp reconciler_test.cpp sysctls_test.cpp ftp_helper_test.cpp
    watch_test.cpp)
