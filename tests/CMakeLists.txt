# SPDX-License-Identifier: GPL-2.0-or-later
if(BUILD_TESTING AND LVSD_TESTS)
    foreach(dir unit fuzz lint kmod/unit)
        add_subdirectory(${dir})
    endforeach()
endif()
add_subdirectory(sim)
add_subdirectory(tools)
