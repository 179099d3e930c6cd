# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(plan_test.cpp suspects_test.cpp)
lvs_test(unit_engine LIBS lvs_engine SOURCES engine_test.cpp history_test.cpp life_history_test.cpp life_test.cpp
         plan_test.cpp suspects_test.cpp via_test.cpp)
