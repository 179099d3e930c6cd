# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_model data_plane.cpp listed_servers.cpp late_binding.cpp keys.cpp keys_global.cpp keys_http.cpp
    keys_router.cpp keys_list.cpp keys_route.cpp moving_addresses.cpp networks.cpp pools.cpp position.cpp
    lag_meter.cpp proxied_check.cpp
    proxy_values.cpp route_match.cpp router.cpp tracker_check.cpp virtual_ports.cpp weight_zero.cpp
    wanted_role.cpp witness.cpp)
target_link_libraries(lvs_model PUBLIC lvs_base)
