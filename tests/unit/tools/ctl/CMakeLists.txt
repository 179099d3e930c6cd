# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_ctl LIBS lvs_ctl SOURCES status_test.cpp lists_test.cpp doctor_test.cpp trace_test.cpp top_test.cpp
    packets_test.cpp sentences_test.cpp)
target_compile_definitions(unit_ctl PRIVATE LVSD_SOURCES="${PROJECT_SOURCE_DIR}/lvsd")
