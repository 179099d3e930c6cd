# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED)
lvs_library(lvs_cluster replicated_set.cpp)
target_link_libraries(lvs_cluster PUBLIC lvs_base Boost::headers)
