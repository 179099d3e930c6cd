# SPDX-License-Identifier: GPL-2.0-or-later
# Checks of the sources themselves. Every script also proves that it finds what it looks for.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

foreach(lint includes kmod messages style clauses maps differences guides paths)
    add_test(NAME lint.${lint} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${lint}.py)
    add_test(NAME lint.${lint}.self_test
        COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${lint}.py --self-test)
endforeach()
add_test(NAME lint.mutant_table COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py --check)
add_test(NAME lint.cluster_mutant_table
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/../sim/cluster/mutants.py --check)
add_test(NAME lint.witness_mutant_table
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/../sim/cluster/mutants.py --check --simulator witness)
add_test(NAME lint.mutant_table.self_test
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py --self-test)
add_test(NAME lint.format COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/format.py)
set_tests_properties(lint.format PROPERTIES SKIP_RETURN_CODE 77)
add_custom_target(format COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/format.py --fix VERBATIM)

# Needs every part it links again, so it runs after the build: see mutants.py.
lvs_slow_test(mutants.vrrp long ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py ${CMAKE_BINARY_DIR})
