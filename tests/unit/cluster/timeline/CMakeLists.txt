# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_timeline LIBS lvs_timeline lvs_ctl SOURCES timeline_test.cpp)
