# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_base time.cpp error.cpp address.cpp host.cpp log.cpp path.cpp protocol.cpp script.cpp version.cpp)
set_source_files_properties(version.cpp PROPERTIES COMPILE_DEFINITIONS LVSD_VERSION="${LVSD_VERSION}" SKIP_PRECOMPILE_HEADERS ON)
target_link_libraries(lvs_base PUBLIC fmt::fmt)

pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
lvs_library(lvs_regex regex.cpp)
target_link_libraries(lvs_regex PUBLIC lvs_base PRIVATE PkgConfig::PCRE2)
