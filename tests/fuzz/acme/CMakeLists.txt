# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_acme_report LIBS lvs_acme SOURCES report_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/report)
