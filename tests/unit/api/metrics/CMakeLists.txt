# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_metrics LIBS lvs_metrics_io lvs_metrics_http
    SOURCES client_test.cpp connection_table_test.cpp exposition_test.cpp http_test.cpp)
