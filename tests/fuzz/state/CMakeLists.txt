# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_state_json LIBS lvs_status SOURCES json_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/json)
