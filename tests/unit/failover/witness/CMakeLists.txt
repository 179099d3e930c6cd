# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_witness LIBS lvs_witness lvs_vrrp lvs_warden SOURCES arbiter_test.cpp)
