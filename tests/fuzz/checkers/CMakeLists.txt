# SPDX-License-Identifier: GPL-2.0-or-later
lvs_fuzz(fuzz_check_http LIBS lvs_checkers SOURCES http_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/http)
lvs_fuzz(fuzz_check_to_worker LIBS lvs_checkers SOURCES to_worker_fuzz.cpp
    CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/to_worker)
lvs_fuzz(fuzz_check_from_worker LIBS lvs_checkers SOURCES from_worker_fuzz.cpp
    CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/from_worker)
lvs_fuzz(fuzz_check_dns LIBS lvs_checkers SOURCES dns_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/dns)
lvs_fuzz(fuzz_check_smtp LIBS lvs_checkers SOURCES smtp_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/smtp)
lvs_fuzz(fuzz_check_dialog LIBS lvs_checkers SOURCES dialog_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/dialog)
lvs_fuzz(fuzz_check_database LIBS lvs_checkers SOURCES database_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/database)
lvs_fuzz(fuzz_check_agent LIBS lvs_checkers SOURCES agent_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/agent)
lvs_fuzz(fuzz_check_http2 LIBS lvs_checkers SOURCES http2_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/http2)
lvs_fuzz(fuzz_check_grpc LIBS lvs_checkers SOURCES grpc_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/grpc)
lvs_fuzz(fuzz_check_icmp LIBS lvs_checkers SOURCES icmp_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/icmp)
lvs_fuzz(fuzz_check_tls LIBS lvs_checkers SOURCES tls_fuzz.cpp CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/tls)

# A short deterministic run of each: what lies around its corpus.
if(NOT LVSD_FUZZ)
    foreach(target http http2 grpc dns smtp dialog database agent icmp tls)
        add_test(NAME fuzz_check_${target}.around
            COMMAND fuzz_check_${target} -mutations=200 ${CMAKE_CURRENT_SOURCE_DIR}/${target})
        set_tests_properties(fuzz_check_${target}.around PROPERTIES TIMEOUT 120)
    endforeach()
endif()
