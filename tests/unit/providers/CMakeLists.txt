# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_providers LIBS lvs_providers_readers lvs_providers_wire SOURCES consul_test.cpp dns_test.cpp
    kubernetes_test.cpp names_test.cpp requests_test.cpp target_groups_test.cpp)
