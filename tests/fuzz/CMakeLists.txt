# SPDX-License-Identifier: GPL-2.0-or-later
add_library(fuzz_replay OBJECT replay.cpp)
target_link_libraries(fuzz_replay PRIVATE lvs_options)

# One folder per part: its targets, and beside each target the folder of inputs it is also tested with.
foreach(part config import vrrp checkers ipvs kmod state dbus peers cluster proxy acme witness director flows providers)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${part}/CMakeLists.txt)
        add_subdirectory(${part})
    endif()
endforeach()
