# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_witness_reply LIBS lvs_witness_gateway SOURCES reply_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/reply)
