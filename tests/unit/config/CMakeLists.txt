# SPDX-License-Identifier: GPL-2.0-or-later
lvs_apart(kinds_test.cpp metrics_and_notify_test.cpp router_test.cpp routes_test.cpp shared_test.cpp warnings_test.cpp weight_zero_test.cpp)
lvs_test(unit_config LIBS lvs_config lvs_checkers SOURCES parse_test.cpp expand_test.cpp errors_test.cpp print_test.cpp via_test.cpp routes_test.cpp load_test.cpp
    diff_test.cpp shared_test.cpp example_test.cpp generated_test.cpp router_test.cpp
    kinds_test.cpp metrics_and_notify_test.cpp large_test.cpp toml_test.cpp weight_zero_test.cpp warnings_test.cpp
    announce_test.cpp directors_test.cpp add_server_test.cpp witness_test.cpp)
target_compile_definitions(unit_config PRIVATE LVSD_EXAMPLE="${PROJECT_SOURCE_DIR}/etc/lvsd.toml")

add_executable(print_schema print_schema.cpp)
target_link_libraries(print_schema PRIVATE lvs_config)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME config_schema COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/schema_test.py
    $<TARGET_FILE:print_schema> ${PROJECT_SOURCE_DIR}/etc/lvsd.toml)

# Prints how long a large configuration takes; the test only sees that it still runs.
add_executable(config_bench config_bench.cpp)
target_link_libraries(config_bench PRIVATE lvs_config)
add_test(NAME config_bench.small COMMAND config_bench 100)
