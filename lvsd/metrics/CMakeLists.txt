# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_metrics exposition.cpp families.cpp)
target_link_libraries(lvs_metrics PUBLIC lvs_state)

lvs_library(lvs_metrics_io io/listen_socket.cpp io/server.cpp)
target_link_libraries(lvs_metrics_io PUBLIC lvs_metrics lvs_runtime Threads::Threads)
