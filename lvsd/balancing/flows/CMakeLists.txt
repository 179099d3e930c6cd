# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_flows evidence.cpp)
target_link_libraries(lvs_flows PUBLIC lvs_model)

lvs_library(lvs_flows_io io/packet_socket.cpp)
target_link_libraries(lvs_flows_io PUBLIC lvs_flows)

# lvsd links nothing of the rest.
lvs_library(lvs_flow_table flow_table.cpp packet.cpp)
target_link_libraries(lvs_flow_table PUBLIC lvs_base)
add_executable(lvsd-sampler io/sampler_main.cpp)
target_link_libraries(lvsd-sampler PRIVATE lvs_flow_table lvs_sandbox)
install(TARGETS lvsd-sampler DESTINATION ${LVSD_LIBEXECDIR})
