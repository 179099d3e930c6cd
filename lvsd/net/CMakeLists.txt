# SPDX-License-Identifier: GPL-2.0-or-later
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
lvs_library(lvs_http http/http1_codec.cpp http/http1_parser.cpp http/http2_codec.cpp http/message.cpp)
target_link_libraries(lvs_http PUBLIC lvs_base PRIVATE PkgConfig::NGHTTP2)

find_package(OpenSSL 3 REQUIRED)
lvs_library(lvs_tls tls/client.cpp tls/credentials.cpp tls/io/connector.cpp)
target_link_libraries(lvs_tls PUBLIC lvs_base OpenSSL::SSL)
