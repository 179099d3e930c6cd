# SPDX-License-Identifier: GPL-2.0-or-later
lvs_library(lvs_names names/resolver.cpp)
target_link_libraries(lvs_names PUBLIC lvs_base)

pkg_check_modules(CARES REQUIRED IMPORTED_TARGET libcares)
add_executable(lvsd-resolver names/io/resolver_main.cpp)
target_link_libraries(lvsd-resolver PRIVATE lvs_names lvs_sandbox PkgConfig::CARES resolv)
install(TARGETS lvsd-resolver DESTINATION ${LVSD_LIBEXECDIR})

pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
lvs_library(lvs_http http/http1_codec.cpp http/http1_parser.cpp http/http2_codec.cpp http/message.cpp)
target_link_libraries(lvs_http PUBLIC lvs_base PRIVATE PkgConfig::NGHTTP2)

find_package(OpenSSL 3 REQUIRED)
lvs_library(lvs_tls tls/client.cpp tls/credentials.cpp tls/io/connector.cpp)
target_link_libraries(lvs_tls PUBLIC lvs_base OpenSSL::SSL)
