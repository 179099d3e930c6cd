# SPDX-License-Identifier: GPL-2.0-or-later
pkg_check_modules(NL REQUIRED IMPORTED_TARGET libnl-3.0 libnl-genl-3.0)

lvs_library(lvs_ipvs table.cpp diff.cpp reconcile.cpp sync.cpp sync_records.cpp proc.cpp)
target_link_libraries(lvs_ipvs PUBLIC lvs_model)

lvs_library(lvs_ipvs_io encode.cpp decode.cpp extension.cpp transport.cpp watch.cpp session.cpp
            modprobe.cpp netlink.cpp apply.cpp reconciler.cpp settings.cpp helper.cpp sync_io.cpp
            sync_keeper.cpp peer_keeper.cpp sync_all.cpp direct.cpp heartbeat.cpp)
target_link_libraries(lvs_ipvs_io PUBLIC lvs_ipvs lvs_runtime PkgConfig::NL Threads::Threads)
