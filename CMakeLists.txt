# SPDX-License-Identifier: GPL-2.0-or-later
cmake_minimum_required(VERSION 4.4)
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG" CACHE STRING "the flags of a release")
project(lvsd LANGUAGES C CXX)
set(LVSD_VERSION 1.0.0-rc2) # project() takes only numbers

set(OLDEST_GNU 16)
set(OLDEST_Clang 22)
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${OLDEST_${CMAKE_CXX_COMPILER_ID}}")
    message(FATAL_ERROR "lvsd needs GCC 16, or clang 22 with the C++ library of GCC 16. ${CMAKE_CXX_COMPILER} has version "
        "${CMAKE_CXX_COMPILER_VERSION}. Put a newer one first in PATH, and run cmake --fresh.")
endif()

if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Debug" FORCE)
endif()
option(CMAKE_UNITY_BUILD "compile the files of a target as one unit, in a third of the time" ON)
option(LVSD_TESTS "build unit, simulation and fuzz-corpus tests" ON)
option(LVSD_FUZZ "link libFuzzer into the fuzz targets (clang only)" OFF)
option(LVSD_COVERAGE "count the lines that run (clang only)" OFF)
option(LVSD_PCH "precompile the headers that most files include" ON)
set(LVSD_SANITIZE "" CACHE STRING "value for -fsanitize=, for example address,undefined")

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME lvsd)
include(GNUInstallDirs)
include(CTest)
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(fmt REQUIRED)

set(CMAKE_C_STANDARD 11) # the only C here is that of the kernel module, and Linux is written in gnu11
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # the tree has none, and clang would need another program to find that out
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0) # where CMAKE_UNITY_BUILD is on: a target is one unit
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(LVSD_LIBEXECDIR ${CMAKE_INSTALL_FULL_LIBEXECDIR}/lvsd)

# Where the system's own parts look for files. Absolute with the prefix /usr (packages); below the prefix otherwise,
# so that a private installation touches nothing outside it.
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
    set(LVSD_SYSTEM_LIB /lib) # Debian 12: units live in /lib/systemd
    set(LVSD_SHARE /usr/share)
    set(LVSD_USR_LIB /usr/lib)
else()
    set(LVSD_SYSTEM_LIB lib)
    set(LVSD_SHARE share)
    set(LVSD_USR_LIB lib)
endif()

# Debian's C++ library is older than the compiler. So the programs bring the compiler's library, and run on any director.
find_library(LIBSTDCXX libstdc++.so.6 PATHS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH REQUIRED)
set(CMAKE_BUILD_RPATH ${PROJECT_BINARY_DIR}/lib)
set(CMAKE_INSTALL_RPATH ${CMAKE_INSTALL_PREFIX}/lib/lvsd)
if(${LIBSTDCXX} IS_NEWER_THAN ${CMAKE_BUILD_RPATH}/libstdc++.so.6)
    file(MAKE_DIRECTORY ${CMAKE_BUILD_RPATH})
    execute_process(COMMAND ${CMAKE_STRIP} --strip-unneeded -o ${CMAKE_BUILD_RPATH}/libstdc++.so.6 ${LIBSTDCXX}
        COMMAND_ERROR_IS_FATAL ANY)
endif()
install(FILES ${CMAKE_BUILD_RPATH}/libstdc++.so.6 DESTINATION lib/lvsd)

find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
    # g++ honours "#pragma once" in a precompiled header only if the file has the same bytes, comments included. So
    # ccache must compare the files (its depend mode), not the preprocessor's output.
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_DEPEND=1
        CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
endif()

if(CMAKE_GENERATOR MATCHES Makefiles)
    list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${PROJECT_SOURCE_DIR}/tests/tools/job-slot ${PROJECT_BINARY_DIR}/CMakeFiles)
endif()

# One interface target carries what every translation unit of ours is compiled with.
add_library(lvs_options INTERFACE)
target_include_directories(lvs_options INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_options(lvs_options INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror -fno-strict-aliasing -fstack-protector-strong
    $<$<CXX_COMPILER_ID:GNU>:-fno-coroutines> # lvsd uses none, and Asio compiles faster without
    $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=524288>) # KiB; g++ collects its garbage less often
if(CMAKE_UNITY_BUILD)
    # g++ takes the joined files for headers, and warns of their private types.
    target_compile_options(lvs_options INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endif()
if(LVSD_PCH)
    target_compile_options(lvs_options INTERFACE -Wno-error=invalid-pch) # the compiler then reads the headers
endif()
if(LVSD_SANITIZE)
    # A null pointer and a place outside an object are ASan's to find; looking twice makes the compiler a fifth slower.
    target_compile_options(lvs_options INTERFACE -fsanitize=${LVSD_SANITIZE} -fno-sanitize=null,object-size
        -fno-omit-frame-pointer -fno-sanitize-recover=all
        $<$<CXX_COMPILER_ID:Clang>:-fsanitize-ignorelist=${PROJECT_SOURCE_DIR}/tests/ubsan-ignore.txt>)
    target_compile_definitions(lvs_options INTERFACE LVSD_SANITIZED)
    target_link_options(lvs_options INTERFACE -fsanitize=${LVSD_SANITIZE})
endif()
if(LVSD_FUZZ)
    target_compile_options(lvs_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(LVSD_COVERAGE)
    # %c keeps the counters in a mapped file, so a worker in its sandbox and a killed daemon count, too.
    add_compile_options(-fprofile-instr-generate=${PROJECT_BINARY_DIR}/profiles/%m%c.profraw -fcoverage-mapping
        "SHELL:-mllvm -runtime-counter-relocation")
    add_link_options(-fprofile-instr-generate)
endif()

# Tests check the pointers of the product, not their own: these three checks are a fifth of the compiler's time.
add_library(lvs_test_options INTERFACE)
if(LVSD_SANITIZE MATCHES undefined)
    target_compile_options(lvs_test_options INTERFACE -fno-sanitize=alignment,pointer-overflow,vptr)
endif()
target_compile_options(lvs_test_options INTERFACE $<$<CONFIG:Release>:-O0>) # the tests of optimised code compile faster so

# The pure parts of the kernel module in user space: C with the kernel's habits.
add_library(lvs_kmod_options INTERFACE)
target_include_directories(lvs_kmod_options INTERFACE tests/kmod/unit tests/kmod/unit/include ipvs/kmod)
target_compile_options(lvs_kmod_options INTERFACE -O1 -UNDEBUG -Wall -Wextra -Wno-sign-compare -Wno-unused-parameter
    $<$<C_COMPILER_ID:Clang>:-Wno-visibility>) # types of the kernel that these parts only pass on
target_link_libraries(lvs_kmod_options INTERFACE Threads::Threads)
if(LVSD_SANITIZE)
    target_compile_options(lvs_kmod_options INTERFACE -fsanitize=${LVSD_SANITIZE} -fno-sanitize-recover=all)
    target_link_options(lvs_kmod_options INTERFACE -fsanitize=${LVSD_SANITIZE})
endif()

# lvs_precompile(NAME LIBS lib... HEADERS header...): the standard library, the model and the
# headers, for targets that are compiled with the same flags. It saves each of them three seconds.
function(lvs_precompile name)
    cmake_parse_arguments(PARSE_ARGV 1 P "" "" "LIBS;HEADERS")
    add_library(${name} STATIC EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/tests/precompiled.cpp)
    target_link_libraries(${name} PRIVATE lvs_options ${P_LIBS})
    target_compile_options(${name} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>
        "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>") # both let ccache keep the result
    target_precompile_headers(${name} PRIVATE ${P_HEADERS} <algorithm> <array> <chrono> <deque> <expected> <filesystem>
        <functional> <map> <memory> <optional> <ranges> <set> <span> <sstream> <string> <system_error> <thread>
        <unordered_map> <variant> <vector> <fmt/format.h> <lvsd/config/model/model.hpp> <tests/precompiled.hpp>)
endfunction()
if(LVSD_PCH)
    lvs_precompile(lvs_pch LIBS fmt::fmt)
endif()

# lvs_use_pch(TARGET...) gives targets that link lvs_base the precompiled headers.
function(lvs_use_pch)
    if(LVSD_PCH)
        foreach(name ${ARGN})
            target_precompile_headers(${name} REUSE_FROM lvs_pch)
        endforeach()
    endif()
endfunction()

# lvs_library(NAME SOURCES... ) declares a static library that inherits the options above.
function(lvs_library name)
    add_library(${name} STATIC ${ARGN})
    target_link_libraries(${name} PUBLIC lvs_options)
    lvs_use_pch(${name})
endfunction()

# lvs_apart(FILE...): CMAKE_UNITY_BUILD does not join these with others; their own names are the same on purpose.
function(lvs_apart)
    set_source_files_properties(${ARGN} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# lvs_test(NAME LIBS lib... SOURCES file...) declares a GoogleTest executable known to ctest.
function(lvs_test name)
    cmake_parse_arguments(PARSE_ARGV 1 T "" "" "LIBS;SOURCES")
    add_executable(${name} ${T_SOURCES})
    target_link_libraries(${name} PRIVATE ${T_LIBS} lvs_options lvs_test_options GTest::gtest_main GTest::gmock)
    if(LVSD_PCH)
        target_precompile_headers(${name} REUSE_FROM lvs_test_pch)
    endif()
    gtest_discover_tests(${name} TEST_PREFIX "${name}." DISCOVERY_TIMEOUT 120 PROPERTIES TIMEOUT 300)
endfunction()

# lvs_fuzz(NAME LIBS lib... SOURCES file... CORPUS dir): with LVSD_FUZZ a libFuzzer program, otherwise a
# test that runs the same entry point over the corpus.
function(lvs_fuzz name)
    cmake_parse_arguments(PARSE_ARGV 1 F "" "CORPUS" "LIBS;SOURCES")
    add_executable(${name} ${F_SOURCES})
    target_link_libraries(${name} PRIVATE ${F_LIBS} lvs_options)
    lvs_use_pch(${name})
    if(LVSD_FUZZ)
        target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    else()
        target_link_libraries(${name} PRIVATE fuzz_replay)
    endif()
    add_test(NAME ${name}.corpus COMMAND ${name} -runs=0 ${F_CORPUS})
    set_tests_properties(${name}.corpus PROPERTIES TIMEOUT 300)
endfunction()

# lvs_slow_test(NAME full|long COMMAND...) declares a test that only `ctest -C slow` runs.
function(lvs_slow_test name size)
    add_test(NAME ${name} COMMAND ${ARGN} CONFIGURATIONS slow)
    set_tests_properties(${name} PROPERTIES LABELS ${size} TIMEOUT 3000 PROCESSORS 2)
endfunction()

if(BUILD_TESTING AND LVSD_TESTS)
    find_package(GTest REQUIRED)
    include(GoogleTest)
    if(LVSD_PCH)
        lvs_precompile(lvs_test_pch LIBS lvs_test_options fmt::fmt GTest::gtest_main GTest::gmock
            HEADERS <gmock/gmock.h> <gtest/gtest.h>)
    endif()
endif()

foreach(dir lvsd vrrp checkers ipvs etc/cockpit tests)
    add_subdirectory(${dir})
endforeach()
lvs_use_pch(lvsctl lvsd-checker lvsd-proxy vrrp_node engine_bench lvsd-acme lvsd-witness lvsd-dbchecker
    lvsd-sampler)
if(LVSD_PCH)
    # The targets that include Asio get it precompiled, too. That saves each of them another three seconds.
    find_package(Boost 1.81 CONFIG REQUIRED)
    lvs_precompile(lvs_asio_pch LIBS fmt::fmt Boost::headers HEADERS <lvsd/base/io/asio.hpp>)
    foreach(name lvsd lvsd-backup lvsd-link lvsd-metrics lvsd-runner lvs_checkers_client lvs_cluster_io lvs_dbus
            lvs_director_io lvs_firewall_io lvs_ipvs_io lvs_metrics_io lvs_heartbeat_io lvs_proxy_client lvs_runner_client
            lvs_runtime lvs_warden lvs_witness_client check-bench dbus_demo ipvs_keeper witness_client
            lvsd-provider lvs_providers_client provider_client)
        target_precompile_headers(${name} REUSE_FROM lvs_asio_pch)
    endforeach()
endif()
if(LVSD_SANITIZE)
    # No test runs these under the sanitizers. They are built when they are named.
    set_target_properties(lvsd lvsctl lvsd-proxy lvsd-link lvsd-acme lvsd-witness lvsd-import lab-load
        lvsd-backup lvsd-metrics lvsd-provider lvsd-sampler PROPERTIES EXCLUDE_FROM_ALL ON)
else()
    add_subdirectory(systemd)
    if(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
        add_subdirectory(packaging)
    endif()
endif()
