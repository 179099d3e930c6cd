# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_warden warden.cpp io/handoff.cpp io/interim_vrrp.cpp io/process.cpp)
target_link_libraries(lvs_warden PUBLIC lvs_config lvs_announce lvs_checkers_client lvs_vrrp_io lvs_ipvs_io)
