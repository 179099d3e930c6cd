# SPDX-License-Identifier: GPL-2.0-or-later
# The classes that protoc generates. Only one source file includes each header (lvsd/base/protobuf.hpp).
pkg_check_modules(PROTOBUF REQUIRED IMPORTED_TARGET protobuf-lite)
find_program(PROTOC protoc REQUIRED)
set(generated ${PROJECT_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated})
add_library(lvs_protobuf STATIC)
foreach(name lvsd/cluster/replication/cluster lvsd/director/handoff/handoff lvsd/cluster/items lvsd/cluster/heartbeat/heartbeat)
    add_custom_command(OUTPUT ${generated}/${name}.pb.cc ${generated}/${name}.pb.h
        COMMAND ${PROTOC} --cpp_out=${generated} ${name}.proto
        WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} DEPENDS ${PROJECT_SOURCE_DIR}/${name}.proto ${PROTOC} VERBATIM)
    target_sources(lvs_protobuf PRIVATE ${generated}/${name}.pb.cc)
endforeach()
target_include_directories(lvs_protobuf SYSTEM PUBLIC ${generated})
target_link_libraries(lvs_protobuf PUBLIC PkgConfig::PROTOBUF PRIVATE lvs_options)
target_compile_options(lvs_protobuf PRIVATE -w)
set_target_properties(lvs_protobuf PROPERTIES CXX_CLANG_TIDY "")

# tests/lint/includes.py says which folder may include which.
foreach(part base base/io base/runner net config/model config status cluster/heartbeat cluster/replication cluster/timeline
        host/firewall host/preflight balancing/engine balancing/flows certificates/acme proxy failover/announce failover/warden failover/witness
        providers api/dbus api/metrics director tools/backup tools/ctl tools/import tools/snmp)
    add_subdirectory(${part})
endforeach()

find_package(CLI11 REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
add_executable(lvsd main.cpp tools/run/run.cpp tools/run/io/command.cpp)
target_link_libraries(lvsd PRIVATE lvs_director_io CLI11::CLI11 Boost::json)
target_compile_definitions(lvsd PRIVATE LVSD_LIBEXECDIR="${LVSD_LIBEXECDIR}")
install(TARGETS lvsd RUNTIME DESTINATION ${CMAKE_INSTALL_SBINDIR})

# The targets that the lab and a package need; no tests.
add_custom_target(lvsd-all)
add_dependencies(lvsd-all lvsd lvsctl lvsd-checker lvsd-dbchecker lvsd-runner lvsd-proxy lvsd-link lvsd-acme
    lvsd-witness lvsd-metrics lvsd-sampler lvsd-import lvsd-backup lvsd-provider)
if(TARGET lvsd-snmp)
    add_dependencies(lvsd-all lvsd-snmp)
endif()
