# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_import import.cpp io/files.cpp text.cpp draft.cpp statement.cpp block.cpp keepalived.cpp keywords.cpp
    vrrp.cpp instance.cpp route.cpp track.cpp notify.cpp mail.cpp lvs.cpp checks.cpp ldirectord.cpp ipvsadm.cpp
    haproxy/acl.cpp haproxy/read.cpp haproxy/request_set.cpp haproxy/routes.cpp haproxy/rules.cpp haproxy/servers.cpp
    haproxy/services.cpp haproxy/mail.cpp haproxy/harmless.cpp haproxy/databases.cpp haproxy/redis.cpp
    haproxy/checks.cpp haproxy/tuning.cpp haproxy/users.cpp)
target_link_libraries(lvs_import PUBLIC lvs_config PRIVATE lvs_files lvs_proxy_tls crypt)

add_executable(lvsd-import io/main.cpp)
target_link_libraries(lvsd-import PRIVATE lvs_import lvs_checkers)
lvs_use_pch(lvsd-import)
install(TARGETS lvsd-import RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
