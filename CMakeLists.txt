# SPDX-License-Identifier: GPL-2.0-or-later
cmake_minimum_required(VERSION 3.25)
project(lvsd VERSION 0.1.0 LANGUAGES C CXX)

option(LVSD_TESTS "build unit, simulation and fuzz-corpus tests" ON)
option(LVSD_FUZZ "link libFuzzer into the fuzz targets (clang only)" OFF)
option(LVSD_PCH "precompile what most tests include" OFF)
set(LVSD_SANITIZE "" CACHE STRING "value for -fsanitize=, for example address,undefined")

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME lvsd)
include(GNUInstallDirs)
include(CTest)
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0) # where CMAKE_UNITY_BUILD is on: a target is one unit
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(LVSD_LIBEXECDIR ${CMAKE_INSTALL_FULL_LIBEXECDIR}/lvsd)

find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
    # A precompiled header is known by what is in it.
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env
        CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
endif()

# One interface target carries what every translation unit of ours is compiled with.
add_library(lvs_options INTERFACE)
target_include_directories(lvs_options INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_options(lvs_options INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror -fno-strict-aliasing -fstack-protector-strong
    $<$<CXX_COMPILER_ID:GNU>:-fno-coroutines> # g++ 12.2 miscompiles co_await: make its use an error
    $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>) # std::stable_sort of libstdc++ 12 under clang 19
target_compile_definitions(lvs_options INTERFACE LVSD_VERSION="${PROJECT_VERSION}")
if(CMAKE_UNITY_BUILD)
    target_compile_options(lvs_options INTERFACE -Wno-subobject-linkage) # a file's own types are in an "included" file
endif()
if(LVSD_SANITIZE)
    # A null pointer and a place outside an object are ASan's to find; looking twice makes the compiler a fifth slower.
    target_compile_options(lvs_options INTERFACE -fsanitize=${LVSD_SANITIZE} -fno-sanitize=null,object-size
        -fno-omit-frame-pointer -fno-sanitize-recover=all)
    target_link_options(lvs_options INTERFACE -fsanitize=${LVSD_SANITIZE})
endif()
if(LVSD_FUZZ)
    target_compile_options(lvs_options INTERFACE -fsanitize=fuzzer-no-link)
endif()

# lvs_library(NAME SOURCES... ) declares a static library that inherits the options above.
function(lvs_library name)
    add_library(${name} STATIC ${ARGN})
    target_link_libraries(${name} PUBLIC lvs_options)
endfunction()

# lvs_apart(FILE...): CMAKE_UNITY_BUILD does not join these with others; their own names are the same on purpose.
function(lvs_apart)
    set_source_files_properties(${ARGN} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# lvs_test(NAME LIBS lib... SOURCES file...) declares a GoogleTest executable known to ctest.
function(lvs_test name)
    cmake_parse_arguments(PARSE_ARGV 1 T "" "TIMEOUT" "LIBS;SOURCES")
    add_executable(${name} ${T_SOURCES})
    target_link_libraries(${name} PRIVATE ${T_LIBS} lvs_options GTest::gtest_main GTest::gmock)
    if(LVSD_PCH)
        target_precompile_headers(${name} REUSE_FROM lvs_test_pch)
    endif()
    if(NOT T_TIMEOUT)
        set(T_TIMEOUT 60)
    endif()
    gtest_discover_tests(${name} TEST_PREFIX "${name}." DISCOVERY_TIMEOUT 30
        PROPERTIES TIMEOUT ${T_TIMEOUT})
endfunction()

# lvs_fuzz(NAME LIBS lib... SOURCES file... CORPUS dir): with LVSD_FUZZ a libFuzzer program, otherwise a
# test that runs the same entry point over the corpus.
function(lvs_fuzz name)
    cmake_parse_arguments(PARSE_ARGV 1 F "" "CORPUS" "LIBS;SOURCES")
    add_executable(${name} ${F_SOURCES})
    target_link_libraries(${name} PRIVATE ${F_LIBS} lvs_options)
    if(LVSD_FUZZ)
        target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    else()
        target_sources(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests/fuzz/replay.cpp)
    endif()
    add_test(NAME ${name}.corpus COMMAND ${name} -runs=0 ${F_CORPUS})
    set_tests_properties(${name}.corpus PROPERTIES TIMEOUT 60)
endfunction()

if(BUILD_TESTING AND LVSD_TESTS)
    find_package(GTest REQUIRED)
    include(GoogleTest)
    if(LVSD_PCH)
        add_library(lvs_test_pch STATIC tests/precompiled.cpp)
        target_link_libraries(lvs_test_pch PRIVATE lvs_options GTest::gtest_main GTest::gmock)
        target_precompile_headers(lvs_test_pch PRIVATE <gmock/gmock.h> <gtest/gtest.h> <algorithm> <chrono>
            <expected> <functional> <map> <memory> <optional> <string> <variant> <vector>)
        target_compile_options(lvs_test_pch PRIVATE -fpch-preprocess)
    endif()
endif()

foreach(dir lvsd vrrp checkers ipvs tests)
    add_subdirectory(${dir})
endforeach()
if(LVSD_SANITIZE)
    # No test runs these under the sanitizers. They are built when they are named.
    set_target_properties(lvsd lvsctl lvs_ctl_new lvsd-proxy lab-load PROPERTIES EXCLUDE_FROM_ALL ON)
else()
    add_subdirectory(systemd)
endif()
