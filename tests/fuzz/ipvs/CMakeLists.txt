# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_ipvs_codec LIBS lvs_ipvs_io SOURCES codec_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/codec)
