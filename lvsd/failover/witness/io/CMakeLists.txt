# SPDX-License-Identifier: GPL-2.0-or-later
# lvsd-witness, which speaks to etcd, and lvsd's end of it.
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
find_package(OpenSSL 3 REQUIRED)
lvs_library(lvs_witness_client client.cpp trial.cpp)
target_link_libraries(lvs_witness_client PUBLIC lvs_model lvs_runtime)
lvs_library(lvs_witness_gateway gateway.cpp)
target_link_libraries(lvs_witness_gateway PUBLIC lvs_base Boost::headers PRIVATE Boost::json OpenSSL::Crypto)
add_executable(lvsd-witness connection.cpp etcd.cpp main.cpp member.cpp)
target_link_libraries(lvsd-witness PRIVATE lvs_witness_gateway lvs_model lvs_http lvs_tls lvs_sandbox Threads::Threads)
install(TARGETS lvsd-witness DESTINATION ${LVSD_LIBEXECDIR})
