# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_providers_readers LIBS lvs_providers_readers lvs_providers_wire SOURCES readers_fuzz.cpp
    CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/readers)
