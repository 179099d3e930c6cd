# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_handoff LIBS lvs_director SOURCES handoff_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/handoff)
