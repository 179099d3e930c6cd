# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_announce announce.cpp announcer.cpp graceful_withdrawal.cpp io/exabgp.cpp io/export_routes.cpp)
target_link_libraries(lvs_announce PUBLIC lvs_engine lvs_status lvs_heartbeat lvs_runtime lvs_netlink)
