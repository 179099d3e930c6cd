# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3>=3.34)

lvs_library(lvs_timeline timeline.cpp io/store.cpp io/timeline.cpp)
target_link_libraries(lvs_timeline PUBLIC lvs_status PRIVATE Boost::json PkgConfig::SQLITE)
