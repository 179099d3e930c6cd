# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_providers_names listing.cpp names.cpp)
target_link_libraries(lvs_providers_names PUBLIC lvs_model)

find_package(Boost 1.81 CONFIG REQUIRED COMPONENTS json)
lvs_library(lvs_providers_wire requests.cpp wire.cpp)
target_link_libraries(lvs_providers_wire PUBLIC lvs_providers_names Boost::headers)

lvs_library(lvs_providers_client io/client.cpp)
target_link_libraries(lvs_providers_client PUBLIC lvs_providers_wire lvs_runtime)

# lvsd links nothing of the rest.
lvs_library(lvs_providers_readers consul.cpp dns.cpp http.cpp kubernetes/cache.cpp kubernetes/objects.cpp
    kubernetes/reflector.cpp target_groups.cpp)
target_link_libraries(lvs_providers_readers PUBLIC lvs_providers_names PRIVATE Boost::json resolv)

pkg_check_modules(CARES REQUIRED IMPORTED_TARGET libcares)
add_executable(lvsd-provider io/changing_file.cpp io/consul_source.cpp io/dns_source.cpp io/group_sources.cpp
    io/http_connection.cpp io/kubernetes_source.cpp io/main.cpp io/resolver.cpp)
target_link_libraries(lvsd-provider PRIVATE lvs_providers_readers lvs_providers_wire lvs_http lvs_runtime lvs_sandbox
    lvs_tls PkgConfig::CARES)
install(TARGETS lvsd-provider DESTINATION ${LVSD_LIBEXECDIR})
