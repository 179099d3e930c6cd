# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED)
lvs_test(unit_base LIBS lvs_base Boost::headers SOURCES time_test.cpp address_test.cpp codec_test.cpp host_test.cpp
    log_test.cpp protocol_test.cpp timer_queue_test.cpp)
