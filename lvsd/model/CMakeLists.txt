# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_model late.cpp members.cpp members_http.cpp members_router.cpp members_list.cpp router.cpp weight_zero.cpp)
target_link_libraries(lvs_model PUBLIC lvs_base)
