# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_net LIBS lvs_names SOURCES resolver_test.cpp)
