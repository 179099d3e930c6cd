# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(plan_test.cpp ejection_test.cpp)
lvs_test(unit_engine LIBS lvs_engine SOURCES engine_test.cpp history_test.cpp drain_history_test.cpp drain_and_slow_start_test.cpp
         plan_test.cpp ejection_test.cpp via_test.cpp choice_test.cpp findings_test.cpp ports_test.cpp positions_test.cpp
         port_history_test.cpp session_history_test.cpp)
