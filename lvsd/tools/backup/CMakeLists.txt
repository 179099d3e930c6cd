# SPDX-License-Identifier: GPL-2.0-or-later
# The program behind `lvsctl backup` and `lvsctl restore`. Only it links libarchive.
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
find_package(OpenSSL 3 REQUIRED)
pkg_check_modules(ARCHIVE REQUIRED IMPORTED_TARGET libarchive)
add_executable(lvsd-backup io/archive.cpp io/collect.cpp io/main.cpp io/report.cpp io/restore.cpp)
target_link_libraries(lvsd-backup PRIVATE lvs_director_io lvs_sandbox Boost::json OpenSSL::Crypto PkgConfig::ARCHIVE)
lvs_use_pch(lvsd-backup)
install(TARGETS lvsd-backup DESTINATION ${LVSD_LIBEXECDIR})
