# SPDX-License-Identifier: GPL-2.0-or-later
find_package(Boost 1.81 CONFIG REQUIRED)
pkg_check_modules(SYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
lvs_apart(route.cpp)  # a program that asks for no route then needs no libnl
lvs_apart(blocking_worker.cpp)  # lvsd-provider then gets nothing else of this library
lvs_library(lvs_runtime blocking_worker.cpp clock.cpp line_queue.cpp processes.cpp processors.cpp program.cpp
    init.cpp neighbors.cpp route.cpp service_manager.cpp supervisor.cpp)
target_link_libraries(lvs_runtime PUBLIC lvs_files Threads::Threads Boost::headers PRIVATE PkgConfig::SYSTEMD lvs_netlink)

# For programs that use files, and need neither Asio nor libsystemd.
lvs_library(lvs_files file_identity.cpp file_transaction.cpp files.cpp resolved_path.cpp user_folders.cpp)
target_link_libraries(lvs_files PUBLIC lvs_base)

# Apart from lvs_runtime, so that only its users link libnl.
pkg_check_modules(LIBNL REQUIRED IMPORTED_TARGET libnl-3.0 libnl-route-3.0)
lvs_apart(rtnetlink.cpp)  # likewise for libnl-route
lvs_library(lvs_netlink netlink.cpp reserved_name.cpp rtnetlink.cpp)
target_link_libraries(lvs_netlink PUBLIC lvs_base PkgConfig::LIBNL)

# For processes without privileges, which link nothing else of this folder.
pkg_check_modules(SECCOMP REQUIRED IMPORTED_TARGET libseccomp)
lvs_library(lvs_sandbox sandbox.cpp)
target_link_libraries(lvs_sandbox PUBLIC lvs_base PRIVATE PkgConfig::SECCOMP)
