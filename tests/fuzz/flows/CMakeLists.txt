# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_flows LIBS lvs_flow_table SOURCES packets_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/packets)
