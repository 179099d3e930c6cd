# SPDX-License-Identifier: GPL-2.0-or-later
# Checks of the sources themselves. Every script also proves that it finds what it looks for.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(python ${CMAKE_COMMAND} -E env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests ${Python3_EXECUTABLE} -B -P -m)

foreach(lint includes kmod messages style clauses maps differences guides paths)
    add_test(NAME lint.${lint} COMMAND ${python} lint.${lint})
    add_test(NAME lint.${lint}.self_test COMMAND ${python} lint.${lint} --self-test)
endforeach()
add_test(NAME lint.mutant_table COMMAND ${python} lint.mutants --check)
add_test(NAME lint.cluster_mutant_table COMMAND ${python} sim.cluster.mutants --check)
add_test(NAME lint.witness_mutant_table COMMAND ${python} sim.cluster.mutants --check --simulator witness)
add_test(NAME lint.mutant_table.self_test COMMAND ${python} lint.mutants --self-test)
add_test(NAME lint.format COMMAND ${python} lint.format)
set_tests_properties(lint.format PROPERTIES SKIP_RETURN_CODE 77)
add_custom_target(format COMMAND ${python} lint.format --fix VERBATIM)

# Needs every part it links again, so it runs after the build: see mutants.py.
lvs_slow_test(mutants.vrrp long ${python} lint.mutants ${CMAKE_BINARY_DIR})
