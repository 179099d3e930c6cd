// SPDX-License-Identifier: GPL-2.0-or-later
//
// The keys of a route, and the keys of a virtual service that lvsd-proxy serves.
#include "lvsd/model/keys.hpp"

namespace lvs::model {
namespace {

template <auto... Path>
constexpr Member of_route(KeySpec key) {
    return brief(member<&HttpRoute::settings, Path...>(key));
}
template <auto Setting>
constexpr Member of_proxy(KeySpec key) {
    return brief(member<&VirtualService::proxy, Setting>(key));
}

constexpr std::array<std::string_view, 3> kFormerLateBinding{"auto", "once", "proxy"};

constexpr std::array kProxy{
    brief(member<&VirtualService::certificates>(
        {.key = "certificates",
         .min = 1,
         .max = 64,
         .doc = "Only with `routes` or `forward = \"proxy\"`: clients speak TLS to lvsd-proxy, and the servers get "
                "plain HTTP or TCP. Absolute paths of PEM files, which can be patterns. Each file has a certificate, "
                "the rest of its chain, and the private key. The key of a.pem can also be in a.pem.key or a.key, and "
                "that of fullchain.pem in privkey.pem. The client's server name chooses the certificate, ECDSA before "
                "RSA if the client can use both; the first one is for clients that match none. lvsd reads a file again "
                "when it changes. In a cluster "
                "with a key, one director with the file is enough. A reload fails if "
                "the service would lose its last usable certificate, or is new and has none.",
         .example = R"(["/etc/lvsd/tls/*.pem"])"})),
    brief(member<&VirtualService::acme>(
        {.key = "acme",
         .doc = "Only with `routes`: clients speak TLS to lvsd-proxy, and lvsd gets and renews a certificate for each "
                "`host` of the routes that has none in `certificates`. It needs [acme] and the program uacme. Unless "
                "another service has port 80 of its addresses, lvsd-proxy listens there, answers the certificate "
                "authority and redirects clients to https.",
         .example = "true"})),
    brief(member<&VirtualService::tls, &TlsSettings::min_version>(
        {.key = "tls_min_version",
         .doc = "Only with `certificates` or `acme`: the oldest version of TLS that clients may use.",
         .example = R"("1.3")"})),
    brief(member<&VirtualService::tls, &TlsSettings::ciphers>(
        {.key = "ciphers",
         .min = 1,
         .max = 4096,
         .doc = "Only with `certificates` or `acme`: the ciphers of TLS 1.2, as a list of openssl-ciphers(1). The "
                "client gets the first one that it supports. The default has only ciphers with forward secrecy and "
                "authenticated encryption, as TLS 1.3 always has.",
         .example = R"("ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES")"})),
    brief(member<&VirtualService::late_binding>(
        {.key = "late_binding",
         .doc = "Only with `routes`. With `on`, the first request or the TLS server name chooses the server for the "
                "whole connection, and lvsd's IPVS module forwards the rest. The servers need the director as "
                "their gateway, or `forward = \"fullnat\"`. With `off`, or without the module, lvsd-proxy serves every "
                "connection. With `auto`, "
                "lvsd uses late binding only if the routes have `sni` and the module is loaded, and takes full NAT "
                "unless the director seems to "
                "be the gateway of the servers.",
         .example = R"("on")",
         .former = "decide",
         .former_choices = kFormerLateBinding})),
    of_proxy<&ProxySettings::access_log>({.key = "access_log",
                                          .doc = "Only with `routes` or `forward = \"proxy\"`: one line in the log for "
                                                 "each request or passed connection, as `text` or `json`.",
                                          .example = R"("text")"}),
    of_proxy<&ProxySettings::access_log_file>(
        {.key = "access_log_file",
         .min = 1,
         .max = 1024,
         .doc = "Only with `routes` or `forward = \"proxy\"`: the absolute path of a file for `access_log`, instead of "
                "the journal. Under systemd it must be below /var/log/lvsd. After the file is renamed, lvsd makes a "
                "new one within a few seconds.",
         .example = R"("/var/log/lvsd/site.log")"}),
    of_proxy<&ProxySettings::proxy_protocol>(
        {.key = "proxy_protocol",
         .doc = "Only with `routes`, `forward = \"proxy\"` or `forward = \"fullnat\"`: each connection to a server "
                "begins with the client's address, in this version of the PROXY protocol. The servers must expect it.",
         .example = R"("v2")"}),
    of_proxy<&ProxySettings::proxy_protocol_from>(
        {.key = "proxy_protocol_from",
         .min = 1,
         .max = 64,
         .doc = "Only with `routes` or `forward = \"proxy\"`: the addresses of balancers in front of lvsd. Their "
                "connections must begin with a header of the PROXY protocol, version 1 or 2, and the address in it "
                "counts as the client.",
         .example = R"(["192.0.2.128/28"])"}),
    of_proxy<&ProxySettings::forwarded>({.key = "forwarded",
                                         .doc = "Only with `routes`: requests also get the header `Forwarded` (RFC "
                                                "7239). They always get `X-Forwarded-For` and `X-Forwarded-Proto`.",
                                         .example = "true"}),
    of_proxy<&ProxySettings::transparent>(
        {.key = "transparent",
         .doc = "Only with `routes` or `forward = \"proxy\"`: connections to servers come from the client's own "
                "address. The servers must send their responses to the director, and it must deliver them locally; the "
                "guide layer7.md shows how.",
         .example = "true"}),
    of_proxy<&ProxySettings::max_header_size>(
        {.key = "max_header_size",
         .min = 1024,
         .max = 65536,
         .doc = "Only with `routes`: the maximum size of all headers of a request together, in bytes. A larger request "
                "gets status 431. A response may always have 65536 bytes of headers.",
         .example = "32768"}),
    of_proxy<&ProxySettings::max_headers>(
        {.key = "max_headers",
         .min = 10,
         .max = 1000,
         .doc = "Only with `routes`: the maximum number of headers of a request. A request with more gets status 431. "
                "A response may always have 1000.",
         .example = "200"}),
    of_proxy<&ProxySettings::header_timeout>(
        {.key = "header_timeout",
         .min = kSecond,
         .max = kDay,
         .doc =
             "Only with `routes` or `forward = \"proxy\"`: how long a client may take to send all headers of a "
             "request, or the first message of TLS. Without `routes` it limits the TLS handshake and the PROXY header.",
         .example = R"("10s")",
         .former = "head_timeout"}),
    of_proxy<&ProxySettings::idle_timeout>(
        {.key = "idle_timeout",
         .min = kSecond,
         .max = kDay,
         .doc = "Only with `routes`: how long a client's connection stays open without a request.",
         .example = R"("5m")"}),
    of_proxy<&ProxySettings::connect_timeout>(
        {.key = "connect_timeout",
         .min = kSecond,
         .max = kDay,
         .doc = "Only with `routes` or `forward = \"proxy\"`: the connect timeout. If a server does not accept the "
                "connection within this time, the request or connection goes to another server.",
         .example = R"("1s")",
         .former = "server_timeout"}),
    of_proxy<&ProxySettings::queue_timeout>(
        {.key = "queue_timeout",
         .min = kSecond,
         .max = kDay,
         .doc = "Only with `routes` or `forward = \"proxy\"`: how long a client waits while all its servers are at "
                "their `upper_threshold`. Then it gets status 503, or a reset.",
         .example = R"("2s")"}),
    inherited("\"1h\" with `routes`; no limit with `forward = \"proxy\"`",
              of_proxy<&ProxySettings::stream_timeout>(
                  {.key = "stream_timeout",
                   .min = 0,
                   .max = kDay,
                   .doc = "Only with `routes` or `forward = \"proxy\"`: how long both sides of a WebSocket, of TLS "
                          "that is passed through, or of a TCP connection may be silent. \"0s\" means no limit.",
                   .example = R"("8h")"})),
    of_proxy<&ProxySettings::maintenance_page>({.key = "maintenance_page",
                                                .min = 1,
                                                .max = 60000,
                                                .doc = "Only with `routes`: the HTML text of the response with status "
                                                       "503, which a client gets when no server is left.",
                                                .example = R"("<h1>We will be back soon</h1>")"}),
};

constexpr std::array kHttpRoute{
    member<&HttpRoute::host>(
        {.key = "host",
         .min = 1,
         .max = 253,
         .doc = "The host that the client names. `*.example.org` is every host below example.org. Default: any host.",
         .example = R"("www.example.org")"}),
    member<&HttpRoute::path>({.key = "path",
                              .min = 1,
                              .max = 4096,
                              .doc = "The path of the URL. A path that ends with a slash is a prefix: it matches every "
                                     "path below it. Any other "
                                     "path must match exactly. Default: any path.",
                              .example = R"("/api/")"}),
    member<&HttpRoute::sni>(
        {.key = "sni",
         .min = 1,
         .max = 253,
         .doc = "Instead of `host`: lvsd-proxy passes TLS through to the servers, which have the certificate. It reads "
                "only the name in the first message. All routes of the service must then have `sni`. The route with "
                "`*` gets every other name, and clients that send none.",
         .example = R"("www.example.org")"}),
    brief(member<&HttpRoute::redirect>(
        {.key = "redirect",
         .doc = "With `https`, the response sends the client to the same URL with https. Such a route has no servers.",
         .example = R"("https")"})),
    of_route<&RouteSettings::webroot>(
        {.key = "webroot",
         .min = 1,
         .max = 1024,
         .doc =
             "Instead of servers: the response is the file at this directory plus the path of the request, as `certbot "
             "--webroot` writes it. `path` must end with a slash. lvsd serves up to 256 files directly below it. "
             "Each must be readable by everybody and have at most 4096 bytes, and no part of its path may be a "
             "symbolic link.",
         .example = R"("/var/lib/acme")",
         .former = "folder"}),
    of_route<&RouteSettings::server_protocol>(
        {.key = "server_protocol",
         .doc = "The version of HTTP that the servers speak, without TLS. gRPC needs `http2`.",
         .example = R"("http2")"}),
    of_route<&RouteSettings::timeout>({.key = "timeout",
                                       .min = kSecond,
                                       .max = kDay,
                                       .doc = "How long client and server may both be silent during a request. Then "
                                              "the client gets status 504, or 408 if its request is not complete.",
                                       .example = R"("10m")"}),
    of_route<&RouteSettings::max_body>(
        {.key = "max_body",
         .min = 0,
         .max = std::int64_t{1} << 50U,
         .doc = "The maximum size of the body of a request, in bytes. A larger one gets status 413. 0 means no limit.",
         .example = "1048576"}),
    of_route<&RouteSettings::sticky_cookie>(
        {.key = "sticky_cookie",
         .min = 1,
         .max = kMaxName,
         .doc =
             "The name of a cookie that keeps a browser with its server, for as long as that server gets new requests "
             "or drains. "
             "All directors understand the same cookie. Routes with different servers need different names.",
         .example = R"("server")",
         .chars = kNameChars}),
    of_route<&RouteSettings::request, &HeaderRules::set>(
        {.key = "set_headers",
         .min = 1,
         .max = 16,
         .doc = "Headers for each request, as `Name: value`. They replace headers of the same name.",
         .example = R"(["X-Site: shop"])"}),
    of_route<&RouteSettings::request, &HeaderRules::add>(
        {.key = "add_headers",
         .min = 1,
         .max = 16,
         .doc = "Headers for each request, as `Name: value`. Headers of the same name stay.",
         .example = R"(["Via: 1.1 lvsd"])"}),
    of_route<&RouteSettings::request, &HeaderRules::remove>(
        {.key = "remove_headers",
         .min = 1,
         .max = 16,
         .doc = "The names of headers that are removed from each request.",
         .example = R"(["X-Debug"])"}),
    of_route<&RouteSettings::response, &HeaderRules::set>(
        {.key = "set_response_headers",
         .min = 1,
         .max = 16,
         .doc = "Headers for each response of a server, as `Name: value`. They replace headers of the same name.",
         .example = R"(["Strict-Transport-Security: max-age=31536000"])"}),
    of_route<&RouteSettings::response, &HeaderRules::add>(
        {.key = "add_response_headers",
         .min = 1,
         .max = 16,
         .doc = "Headers for each response of a server, as `Name: value`. Headers of the same name stay.",
         .example = R"(["Vary: Origin"])"}),
    of_route<&RouteSettings::response, &HeaderRules::remove>(
        {.key = "remove_response_headers",
         .min = 1,
         .max = 16,
         .doc = "The names of headers that are removed from each response of a server.",
         .example = R"(["Server"])"}),
    plain_key({.key = "group",
               .type = ValueType::string,
               .min = 1,
               .max = kMaxName,
               .doc = "The name of a server group. Its servers are added to `servers`.",
               .example = R"("web")",
               .chars = kNameChars}),
    plain_key({.key = "servers",
               .type = ValueType::servers,
               .min = 0,
               .max = 16384,
               .doc = "The servers of this route. A server can be in several routes if it is written the same in each.",
               .example = R"(["10.0.0.21:8080", { address = "10.0.0.22:8080", weight = 2 }])"}),
};

}  // namespace

std::span<const Member> proxy_rows() {
    return kProxy;
}

const Members& http_route_members() {
    return members_of<HttpRoute, kHttpRoute>();
}

}  // namespace lvs::model
