# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_certificates LIBS lvs_director SOURCES acme_test.cpp tls_test.cpp)
