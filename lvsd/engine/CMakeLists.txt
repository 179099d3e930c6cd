# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_engine engine.cpp plan.cpp reload.cpp preview.cpp judge.cpp life.cpp overrides.cpp suspects.cpp convert.cpp via.cpp)
target_link_libraries(lvs_engine PUBLIC lvs_config lvs_ipvs)
