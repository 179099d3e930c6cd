# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_engine engine.cpp plan.cpp notice.cpp reload.cpp pools.cpp leaving.cpp preview.cpp server_selector.cpp
    drain_and_slow_start.cpp overrides.cpp override_plan.cpp ejection.cpp convert.cpp via.cpp choice.cpp findings.cpp
    fitness.cpp path_checks.cpp ports.cpp positions.cpp returns.cpp superseded.cpp)
target_link_libraries(lvs_engine PUBLIC lvs_config lvs_ipvs)
