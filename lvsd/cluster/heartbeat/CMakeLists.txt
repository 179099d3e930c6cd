# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED)
find_package(OpenSSL 3 REQUIRED)
lvs_library(lvs_heartbeat adverts.cpp bulk_sync.cpp channel.cpp member.cpp message.cpp config_digest.cpp digests.cpp
            election_states.cpp)
target_link_libraries(lvs_heartbeat PUBLIC lvs_base PRIVATE lvs_protobuf Boost::headers OpenSSL::Crypto)

lvs_library(lvs_heartbeat_io io/driver.cpp io/socket.cpp)
target_link_libraries(lvs_heartbeat_io PUBLIC lvs_heartbeat lvs_runtime)
