# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_state LIBS lvs_state SOURCES trends_test.cpp json_test.cpp events_test.cpp)
