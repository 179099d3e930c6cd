# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED)
find_package(OpenSSL 3 REQUIRED)
lvs_library(lvs_peers adverts.cpp bulk_sync.cpp channel.cpp member.cpp message.cpp config_digest.cpp stances.cpp)
target_link_libraries(lvs_peers PUBLIC lvs_base PRIVATE lvs_protobuf Boost::headers OpenSSL::Crypto)

lvs_library(lvs_peers_io io/driver.cpp io/socket.cpp)
target_link_libraries(lvs_peers_io PUBLIC lvs_peers lvs_runtime)
