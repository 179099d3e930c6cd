// SPDX-License-Identifier: GPL-2.0-or-later
//
// The settings that lvsd hands to lvsd-proxy as they are. keys_http.cpp and keys_route.cpp describe each one, and
// proxy_values.hpp parses those that are texts with a syntax.
#pragma once

#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/config/model/networks.hpp"
#include "lvsd/config/model/route_action.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::model {

struct HeaderRules {
    std::vector<std::string> set{}, add{};  // "Name: value"; the value is a Template
    std::vector<std::string> remove{};      // "Name"
    std::vector<std::string> replace{};     // see parse_replacement()
    friend bool operator==(const HeaderRules&, const HeaderRules&) = default;
};

struct RateLimit {
    std::string rate{};  // "100/10s"; empty: no limit
    std::string by = "client";
    std::string zone{};  // empty: the service or the route has a count of its own
    Networks except{};
    friend bool operator==(const RateLimit&, const RateLimit&) = default;
};

struct ErrorPage {
    int error = 0;                       // it replaces the response with this status
    int status = 0;                      // the same, unless its file has a status line
    std::vector<std::string> headers{};  // "Name: value"
    std::string body{};
    friend bool operator==(const ErrorPage&, const ErrorPage&) = default;
};

// HTTP basic authentication (RFC 7617).
struct BasicAuth {
    FileText file{};                   // as htpasswd(1) writes it; without a path: none
    std::vector<std::string> users{};  // further lines of it
    std::string realm = "Restricted";
    [[nodiscard]] bool is_given() const { return !file.path.empty() || !users.empty(); }
    friend bool operator==(const BasicAuth&, const BasicAuth&) = default;
};

// A service and a route can both have these, and then both apply.
struct Rules {
    Networks allow{}, deny{};
    RateLimit rate_limit{};
    bool needs_client_certificate = false;
    HeaderRules request{}, response{};
    std::vector<std::string> error_pages{};  // "503: /etc/lvsd/503.html"
    std::vector<ErrorPage> pages{};          // `error_pages`, read
    BasicAuth basic_auth{};

    // Whether `allow` or `deny` is set.
    [[nodiscard]] bool filters_clients() const { return allow.is_given() || deny.is_given(); }

    // Whether the client is in `allow`, if that is set, and not in `deny`.
    [[nodiscard]] bool admits(const IpAddress& client) const {
        return (!allow.is_given() || allow.contains(client)) && !deny.contains(client);
    }

    // Whether any of these rules can refuse a request.
    [[nodiscard]] bool may_refuse() const {
        return filters_clients() || !rate_limit.rate.empty() || needs_client_certificate || basic_auth.is_given();
    }

    friend bool operator==(const Rules&, const Rules&) = default;
};

struct ServerTls {
    bool is_on = false;
    Verify verify = Verify::full;
    std::string name{};  // a Template; empty: the server's host name, or else its address
    FileText ca{};       // without a path: the authorities of the system
    FileText certificate{}, key{};
    friend bool operator==(const ServerTls&, const ServerTls&) = default;
};

struct Compression {
    bool is_on = false;
    std::vector<std::string> types{};  // beginnings of media types, or "*"; empty: the usual types of text
    std::uint8_t level = 1;            // as in zlib
    std::uint32_t min_size = 256;      // bytes
    friend bool operator==(const Compression&, const Compression&) = default;
};

// A route inherits these from its service.
struct RouteSettings {
    ServerProtocol server_protocol = ServerProtocol::http1;
    Duration timeout = std::chrono::minutes(1);
    std::uint64_t max_body = 0;  // bytes; 0: no limit
    std::string hash_by = "client";
    ServerTls tls{};
    Compression compression{};
    std::optional<std::uint32_t> retries{};         // absent: up to three servers, each once
    std::optional<ProxyProtocol> proxy_protocol{};  // only in a route; absent: that of ProxySettings
    friend bool operator==(const RouteSettings&, const RouteSettings&) = default;
};

struct TlsSettings {
    TlsVersion min_version = TlsVersion::v1_2;
    std::string ciphers = "ECDHE+AESGCM:ECDHE+CHACHA20";  // for TLS 1.2, as in openssl-ciphers(1)
    FileText client_ca{};                                 // without a path: clients are not asked for a certificate
    ClientCertificate client_certificate = ClientCertificate::required;
    friend bool operator==(const TlsSettings&, const TlsSettings&) = default;
};

inline constexpr Duration kHttpIdleTimeout = std::chrono::minutes(1);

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
    std::optional<Duration> idle_timeout{};  // absent: kHttpIdleTimeout; without routes, see ipvs_idle_timeout()
    Duration connect_timeout = std::chrono::seconds(3);
    Duration queue_timeout = std::chrono::seconds(5);
    Duration stream_timeout = std::chrono::hours(1);
    std::string maintenance_page;
    Networks trusted_proxies{};
    bool x_forwarded = true;
    bool merges_slashes = true;
    bool speaks_http2 = true;  // to clients
    std::uint32_t http2_max_streams = 100;
    bool separates_limits = false;
    std::uint32_t max_connections = 0;         // 0: no limit
    std::uint32_t max_client_connections = 0;  // 0: no limit
    Rules rules{};                             // `allow` and `deny` also count for a service in IPVS
    friend bool operator==(const ProxySettings&, const ProxySettings&) = default;
};

}  // namespace lvs::model
