# SPDX-License-Identifier: GPL-2.0-or-later
# The kernel module's parsers in user space. C with the kernel's habits, hence warnings of their own; sanitized in
# every build, for they take a moment. With LVSD_FUZZ they are libFuzzer programs.
foreach(target packet request batch conns ftp sip sync stream late)
    set(name fuzz_kmod_${target})
    add_executable(${name} ${target}_fuzz.c)
    target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests/kmod/unit ${PROJECT_SOURCE_DIR}/tests/kmod/unit/include
        ${PROJECT_SOURCE_DIR}/ipvs/kmod)
    target_compile_options(${name} PRIVATE -O1 -g -Wall -Wextra -Wno-sign-compare -Wno-unused-parameter
        -fsanitize=address,undefined -fno-sanitize-recover=all)
    target_link_options(${name} PRIVATE -fsanitize=address,undefined)
    if(LVSD_FUZZ)
        target_compile_options(${name} PRIVATE -fsanitize=fuzzer-no-link)
        target_link_options(${name} PRIVATE -fsanitize=fuzzer)
        add_test(NAME ${name}.corpus COMMAND ${name} -runs=0 ${CMAKE_CURRENT_SOURCE_DIR}/${target})
    else()
        target_sources(${name} PRIVATE mutate.c)
        add_test(NAME ${name}.changes COMMAND ${name} -runs=200000 ${CMAKE_CURRENT_SOURCE_DIR}/${target})
        set_tests_properties(${name}.changes PROPERTIES TIMEOUT 120)
    endif()
endforeach()
