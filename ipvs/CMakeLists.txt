# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_ipvs table.cpp event.cpp diff.cpp reconcile.cpp sync.cpp sync_records.cpp proc.cpp resets.cpp
            client_filter.cpp port_marks.cpp source_nat.cpp)
target_link_libraries(lvs_ipvs PUBLIC lvs_model)

lvs_library(lvs_ipvs_io io/encode.cpp io/decode.cpp io/extension.cpp io/transport.cpp io/watch.cpp io/session.cpp
            io/modprobe.cpp io/netlink.cpp io/apply.cpp io/reconciler.cpp io/sysctls.cpp io/ftp_helper.cpp io/sync_commands.cpp
            io/sync_daemons.cpp io/sync_peers.cpp io/bulk_sync.cpp io/direct.cpp io/heartbeat.cpp io/nft_table.cpp)
target_link_libraries(lvs_ipvs_io PUBLIC lvs_ipvs lvs_runtime lvs_netlink Threads::Threads)
