# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_peers LIBS lvs_peers_io SOURCES outline_test.cpp message_test.cpp catch_up_test.cpp channel_test.cpp driver_test.cpp)
