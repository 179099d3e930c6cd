# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_cluster LIBS lvs_director SOURCES cluster_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
