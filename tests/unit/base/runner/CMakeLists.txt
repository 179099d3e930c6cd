# SPDX-License-Identifier: GPL-2.0-or-later
lvs_test(unit_runner LIBS lvs_runner_client SOURCES runner_test.cpp)
target_compile_definitions(unit_runner PRIVATE LVSD_RUNNER="$<TARGET_FILE:lvsd-runner>")
add_dependencies(unit_runner lvsd-runner)
