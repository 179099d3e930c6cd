# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_status LIBS lvs_status SOURCES cluster_view_test.cpp trends_test.cpp json_test.cpp events_test.cpp)
