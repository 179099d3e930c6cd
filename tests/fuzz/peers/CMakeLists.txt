# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_peers_message LIBS lvs_heartbeat SOURCES message_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/message)
