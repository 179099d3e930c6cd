# SPDX-License-Identifier: GPL-2.0-or-later
# The toolchain of the builds for tests: clang, which compiles fastest, with the C++ library that the release has.
execute_process(COMMAND g++ -print-libgcc-file-name
    OUTPUT_VARIABLE libgcc OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(REAL_PATH ${libgcc} libgcc)
cmake_path(GET libgcc PARENT_PATH gcc_install_dir)

set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_CXX_FLAGS_INIT --gcc-install-dir=${gcc_install_dir})
set(CMAKE_EXE_LINKER_FLAGS_INIT -fuse-ld=lld-22)
