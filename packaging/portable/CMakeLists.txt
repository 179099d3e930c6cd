# SPDX-License-Identifier: GPL-2.0-or-later
# The target `portable-packages`: each Debian package again, as a .deb for Ubuntu and an .rpm for RHEL (docs/distributions.md).
# Build it on Debian 12, because a later glibc gives the programs symbols that RHEL 9 lacks.
#
# Nothing is compiled twice, and no file or package is listed twice:
#   cpack.cmake.in  derives the fields and the scripts of the packages from those for Debian
#   stage.cmake     links the installed programs again, with some libraries inside
add_library(portable_missing STATIC EXCLUDE_FROM_ALL missing.cpp)
target_link_libraries(portable_missing PRIVATE fmt::fmt)

configure_file(cpack.cmake.in cpack.cmake @ONLY)
add_custom_target(portable-packages
    COMMAND ${CMAKE_COMMAND} -E rm -rf packages/portable
    COMMAND ${CMAKE_CPACK_COMMAND} -G "DEB$<SEMICOLON>RPM" -B ${PROJECT_BINARY_DIR}/packages/portable
        -D CPACK_PROJECT_CONFIG_FILE=${CMAKE_CURRENT_BINARY_DIR}/cpack.cmake
    WORKING_DIRECTORY ${PROJECT_BINARY_DIR} VERBATIM)
add_dependencies(portable-packages lvsd-all portable_missing)
