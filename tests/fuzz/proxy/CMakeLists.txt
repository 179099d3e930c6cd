# SPDX-License-Identifier: GPL-2.0-or-later
foreach(target header hello http http2 session order upstream)
    lvs_fuzz(fuzz_proxy_${target} LIBS lvs_proxy SOURCES ${target}_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/${target})
endforeach()
