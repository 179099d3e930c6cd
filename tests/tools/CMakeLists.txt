# SPDX-License-Identifier: GPL-2.0-or-later
# Programs of the lab: built with lvsd, so that they are in PATH inside the machine.
add_executable(lab-load load/main.cpp load/arguments.cpp load/address.cpp load/http.cpp load/udp.cpp load/echo.cpp
    load/report.cpp)
target_link_libraries(lab-load PRIVATE lvs_options)

# Programs that only tests run, in the namespaces and the machine.
find_package(CLI11 REQUIRED)
add_executable(vrrp_node EXCLUDE_FROM_ALL vrrp_node.cpp)
target_link_libraries(vrrp_node PRIVATE lvs_vrrp_io lvs_options)
find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
add_executable(witness_client EXCLUDE_FROM_ALL witness_client.cpp)
target_link_libraries(witness_client PRIVATE lvs_witness_client lvs_config lvs_providers_readers Boost::json)
add_executable(provider_client EXCLUDE_FROM_ALL provider_client.cpp)
target_link_libraries(provider_client PRIVATE lvs_providers_client Boost::json)
add_executable(ipvs_keeper EXCLUDE_FROM_ALL ipvs_keeper.cpp)
target_link_libraries(ipvs_keeper PRIVATE lvs_ipvs_io lvs_options)
add_executable(dbus_demo EXCLUDE_FROM_ALL dbus_demo.cpp)
target_link_libraries(dbus_demo PRIVATE lvs_dbus CLI11::CLI11)
find_package(OpenSSL 3 REQUIRED)
add_executable(check-bench EXCLUDE_FROM_ALL check_bench.cpp ../unit/checkers/tls_server.cpp)
target_link_libraries(check-bench PRIVATE lvs_checkers_client OpenSSL::SSL)
target_compile_definitions(check-bench PRIVATE LVSD_CHECKER="$<TARGET_FILE:lvsd-checker>")
add_dependencies(check-bench lvsd-checker)
add_executable(engine_bench EXCLUDE_FROM_ALL engine_bench.cpp)
target_link_libraries(engine_bench PRIVATE lvs_engine lvs_options)
add_executable(kernel-load EXCLUDE_FROM_ALL ../bench/_kernel_load.cpp)
target_link_libraries(kernel-load PRIVATE lvs_options)
add_custom_target(lvsd-test-tools DEPENDS vrrp_node ipvs_keeper dbus_demo check-bench kernel-load witness_client
    provider_client)
