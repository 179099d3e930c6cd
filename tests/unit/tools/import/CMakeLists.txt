# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_import LIBS lvs_import lvs_checkers SOURCES cases_test.cpp haproxy_test.cpp keepalived_test.cpp lvs_test.cpp other_test.cpp
    databases_test.cpp limits_test.cpp mail_test.cpp random_test.cpp scripts_test.cpp)
target_compile_definitions(unit_import PRIVATE LVSD_IMPORT_CASES="${CMAKE_CURRENT_SOURCE_DIR}/cases")
