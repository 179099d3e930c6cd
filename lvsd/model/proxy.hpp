// SPDX-License-Identifier: GPL-2.0-or-later
//
// The settings that lvsd hands to lvsd-proxy as they are. keys_http.cpp describes each one.
#pragma once

#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/model/words.hpp"

namespace lvs::model {

struct HeaderRules {
    std::vector<std::string> set, add;  // "Name: value"
    std::vector<std::string> remove;    // "Name"
    friend bool operator==(const HeaderRules&, const HeaderRules&) = default;
};

struct RouteSettings {
    ServerProtocol server_protocol = ServerProtocol::http1;
    Duration timeout = std::chrono::minutes(1);
    std::uint64_t max_body = 0;  // bytes; 0: no limit
    std::string sticky_cookie;   // its name; empty: none
    std::string webroot;         // not empty: the route has files instead of servers
    HeaderRules request, response;
    friend bool operator==(const RouteSettings&, const RouteSettings&) = default;
};

struct TlsSettings {
    TlsVersion min_version = TlsVersion::v1_2;
    std::string ciphers = "ECDHE+AESGCM:ECDHE+CHACHA20";  // for TLS 1.2, as in openssl-ciphers(1)
    friend bool operator==(const TlsSettings&, const TlsSettings&) = default;
};

struct ProxySettings {
    AccessLog access_log = AccessLog::off;
    std::string access_log_file;  // empty: lvsd's own log
    ProxyProtocol proxy_protocol = ProxyProtocol::off;
    std::vector<Prefix> proxy_protocol_from;
    bool forwarded = false;
    bool transparent = false;
    std::uint32_t max_header_size = 16384;  // bytes
    std::uint32_t max_headers = 100;
    Duration header_timeout = std::chrono::seconds(30);
    Duration idle_timeout = std::chrono::minutes(1);
    Duration connect_timeout = std::chrono::seconds(3);
    Duration queue_timeout = std::chrono::seconds(5);
    Duration stream_timeout = std::chrono::hours(1);
    std::string maintenance_page;
    friend bool operator==(const ProxySettings&, const ProxySettings&) = default;
};

}  // namespace lvs::model
