# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_witness arbiter.cpp lease.cpp promises.cpp)
target_link_libraries(lvs_witness PUBLIC lvs_base)

add_subdirectory(io)
