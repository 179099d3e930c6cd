# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_heartbeat LIBS lvs_heartbeat_io SOURCES config_digest_test.cpp message_test.cpp bulk_sync_test.cpp channel_test.cpp driver_test.cpp)
