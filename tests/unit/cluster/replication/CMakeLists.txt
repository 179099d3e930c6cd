# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_cluster LIBS lvs_cluster_io SOURCES branches_test.cpp files_test.cpp history_test.cpp replica_test.cpp
    replicated_set_test.cpp schema_test.cpp)
