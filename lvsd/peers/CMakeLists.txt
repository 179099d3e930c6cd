# SPDX-License-Identifier: GPL-2.0-or-later
find_package(OpenSSL 3 REQUIRED)
lvs_library(lvs_peers catch_up.cpp channel.cpp member.cpp message.cpp outline.cpp)
target_link_libraries(lvs_peers PUBLIC lvs_base PRIVATE OpenSSL::Crypto)

lvs_library(lvs_peers_io driver.cpp socket.cpp)
target_link_libraries(lvs_peers_io PUBLIC lvs_peers lvs_runtime)
