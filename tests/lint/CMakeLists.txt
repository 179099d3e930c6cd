# SPDX-License-Identifier: GPL-2.0-or-later
# `tests/lab lint` runs the lints of this folder. Only the mutants need a build: they link its parts again.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
lvs_slow_test(mutants.vrrp long ${CMAKE_COMMAND} -E env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests
    ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py ${CMAKE_BINARY_DIR})
