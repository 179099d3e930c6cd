# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_providers LIBS lvs_providers_readers lvs_providers_wire SOURCES dns_test.cpp names_test.cpp
    requests_test.cpp)
