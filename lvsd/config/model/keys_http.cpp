// SPDX-License-Identifier: GPL-2.0-or-later
//
// The keys of a virtual service that lvsd-proxy serves.
#include "lvsd/config/model/keys.hpp"

namespace lvs::model {
namespace {

template <auto Setting>
constexpr Member of_proxy(KeySpec key) {
    return brief(member<&VirtualService::proxy, Setting>(key));
}

bool has_full_nat(const VirtualService& service) {
    return forward_of(service) == Forward::fullnat;
}
bool is_fallback(const VirtualService& service) {
    return fallback_of(service.plane) != Fallback::none;
}

constexpr std::array kProxy{
    KeyRow(
        only_on(Planes::tcp | Planes::http).never_skipped().no_late_binding(), Audience::everybody, Impact::visible,
        brief(member<&VirtualService::certificates>(
            {.key = "certificates",
             .min = 1,
             .max = 64,
             .doc =
                 "Clients speak TLS to lvsd-proxy. The servers get plain HTTP, or with `forward = \"proxy\"` and no "
                 "routes plain TCP. Absolute paths of PEM files, which can be patterns. Each file has a certificate, "
                 "the rest of its chain, and the private key. The key of a.pem can also be in a.pem.key or a.key, and "
                 "that of fullchain.pem in privkey.pem. The client's server name chooses the certificate, ECDSA before "
                 "RSA if the client can use both; the first one is for clients that match none. lvsd reads a file "
                 "again when it changes. In a cluster with a key, one director with the file is enough. A reload fails "
                 "if the service would lose its last usable certificate, or is new and has none.",
             .example = R"(["/etc/lvsd/tls/*.pem"])"}))),
    KeyRow(only_on(Planes::http).never_skipped().no_late_binding(), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::acme>(
               {.key = "acme",
                .doc = "Clients speak HTTPS to lvsd-proxy, and lvsd gets and renews a certificate for each `host` of "
                       "the service or its routes that has none in `certificates`. It needs [acme] and the program "
                       "uacme. Unless another service has port 80 of its addresses, lvsd-proxy listens there, answers "
                       "the certificate authority and redirects clients to https.",
                .example = "true"}))),
    KeyRow(only_on(Planes::tcp | Planes::http), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::tls, &TlsSettings::min_version>(
               {.key = "tls_min_version",
                .doc = "Only with `certificates` or `acme`: the oldest version of TLS that clients may use.",
                .example = R"("1.3")"}))),
    KeyRow(only_on(Planes::tcp | Planes::http), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::tls, &TlsSettings::ciphers>(
               {.key = "ciphers",
                .min = 1,
                .max = 4096,
                .doc = "Only with `certificates` or `acme`: the ciphers of TLS 1.2, as a list of openssl-ciphers(1). "
                       "The client gets the first one that it supports. The default has only ciphers with forward "
                       "secrecy and authenticated encryption, as TLS 1.3 always has.",
                .example = R"("ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES")"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).never_skipped(), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::tls, &TlsSettings::client_ca>(
               {.key = "client_ca",
                .doc = "Only with `certificates` or `acme`: clients need a certificate from an authority in this PEM "
                       "file. If the file also has revocation lists, the issuer of the certificate needs a valid one. "
                       "lvsd reads the file at each reload.",
                .example = R"("/etc/lvsd/clients-ca.pem")"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).never_skipped(), Audience::everybody, Impact::visible,
           brief(member<&VirtualService::tls, &TlsSettings::client_certificate>(
               {.key = "client_certificate",
                .doc = "Only with `client_ca`. With `optional`, a client may send no certificate, but still no invalid "
                       "one. A route can then have `require_client_certificate`.",
                .example = R"("optional")"}))),
    KeyRow(only_on(Planes::layer7).hint("it also needs clients that speak first, unlike those of SMTP or MySQL"),
           Audience::everybody, Impact::visible,
           brief(member<&VirtualService::late_binding>(
               {.key = "late_binding",
                .doc = "Only with `routes`. With `on`, the first request or the TLS server name chooses the server for "
                       "the whole connection, and lvsd's IPVS module forwards the rest. It uses full NAT, unless "
                       "`forward` is "
                       "\"nat\". With `off`, or without the module, lvsd-proxy serves every connection.",
                .example = R"("on")"}))),
    KeyRow(
        only_on(Planes::proxy), Audience::everybody, Impact::visible,
        of_proxy<&ProxySettings::access_log>({.key = "access_log",
                                              .doc = "Only with `routes` or `forward = \"proxy\"`: one line in the log "
                                                     "for each request or passed connection, as `text` or `json`.",
                                              .example = R"("text")"})),
    KeyRow(only_on(Planes::proxy), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::access_log_file>(
               {.key = "access_log_file",
                .min = 1,
                .max = 1024,
                .doc = "Only with `routes` or `forward = \"proxy\"`: the absolute path of a file for `access_log`, "
                       "instead of access.log or access-json.log in /var/log/lvsd. Under systemd it must be below "
                       "/var/log/lvsd. After the file is "
                       "renamed, lvsd makes a new one within a few seconds.",
                .example = R"("/var/log/lvsd/site.log")"})),
    KeyRow(
        only_on(Planes::proxy).or_if(has_full_nat).no_late_binding().hint("`forward = \"fullnat\"` has it, too"),
        Audience::everybody, Impact::visible,
        of_proxy<&ProxySettings::proxy_protocol>(
            {.key = "proxy_protocol",
             .doc = "Only with `routes`, `forward = \"proxy\"` or `forward = \"fullnat\"`: each connection to a server "
                    "begins with the client's address, in this version of the PROXY protocol. The servers must expect "
                    "it. With full NAT, lvsd-proxy then serves the service, unless it has `proxy_protocol_in_kernel`.",
             .example = R"("v2")"})),
    KeyRow(only_on(Planes::proxy).never_skipped().no_late_binding(), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::proxy_protocol_from>(
               {.key = "proxy_protocol_from",
                .min = 1,
                .max = 64,
                .doc = "Only with `routes` or `forward = \"proxy\"`: the addresses of balancers in front of lvsd. "
                       "Their connections must begin with a header of the PROXY protocol, version 1 or 2, and the "
                       "address in it counts as the client.",
                .example = R"(["192.0.2.128/28"])"})),
    KeyRow(only_on(Planes::http).no_late_binding(), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::forwarded>(
               {.key = "forwarded",
                .doc = "Only with `routes`: requests also get the header `Forwarded` (RFC 7239).",
                .example = "true"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::x_forwarded>(
               {.key = "x_forwarded",
                .doc = "Only with `routes`: requests get `X-Forwarded-For` and `X-Forwarded-Proto`, and lose every "
                       "`X-Forwarded-*` and `Forwarded` that does not come from `trusted_proxies`. With `false`, these "
                       "headers reach the servers as any client has written them.",
                .example = "false"})),
    KeyRow(only_on(Planes::http).no_late_binding(), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::trusted_proxies>(
               {.key = "trusted_proxies",
                .min = 1,
                .max = 4096,
                .doc = "Only with `routes`: the proxies in front of lvsd, written as in `allow`. Their `X-Forwarded-*` "
                       "headers stay. The last address in `X-Forwarded-For` that is no such proxy counts as the "
                       "client: in the log, for `client`, `allow` and `deny`, and for limits and hashes.",
                .example = R"(["192.0.2.128/28"])",
                .may_be_single = true})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::merges_slashes>(
               {.key = "merge_slashes",
                .doc = "Only with `routes`: repeated slashes become one in the normal form of a path, which routes "
                       "match and `strip_prefix` and `rewrite` change. The rules of the route for the merged path "
                       "still apply.",
                .example = "false"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::speaks_http2>(
               {.key = "http2",
                .doc = "Only with `routes`: clients may speak HTTP/2. A change applies to new connections.",
                .example = "false"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::http2_max_streams>(
               {.key = "http2_max_streams",
                .min = 1,
                .max = 10'000,
                .doc = "Only with `routes`: how many requests a client may have at a time on one HTTP/2 connection. "
                       "A change applies to new connections.",
                .example = "1000"})),
    KeyRow(only_on(Planes::layer7), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::separates_limits>(
               {.key = "separate_limits",
                .doc = "Only with `routes`: each pool counts only its own requests against the `upper_threshold` of "
                       "a server, as backends do in HAProxy. That is always so for a server whose pools give it "
                       "different limits.",
                .example = "true"})),
    KeyRow(only_on(Planes::proxy).never_skipped().no_late_binding(), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::max_connections>(
               {.key = "max_connections",
                .min = 0,
                .max = 10'000'000,
                .doc = "Only with `routes` or `forward = \"proxy\"`: how many connections all clients together may "
                       "have at a time on one director. Further ones wait in the accept queue. 0 means no limit.",
                .example = "2000"})),
    KeyRow(only_on(Planes::proxy).never_skipped().no_late_binding(), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::max_client_connections>(
               {.key = "max_client_connections",
                .min = 0,
                .max = 1'000'000,
                .doc = "Only with `routes` or `forward = \"proxy\"`: how many connections one client may have at a "
                       "time. Further ones get a reset. An IPv6 client is a /64. `trusted_proxies` and "
                       "`rate_limit_except` have no limit. 0 means no limit.",
                .example = "100"})),
    KeyRow(only_on(Planes::proxy).no_late_binding(), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::transparent>(
               {.key = "transparent",
                .doc = "Only with `routes` or `forward = \"proxy\"`: connections to servers come from the client's own "
                       "address. The servers must send their responses to the director, and it must deliver them "
                       "locally; the guide layer7.md shows how.",
                .example = "true"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::max_header_size>(
               {.key = "max_header_size",
                .min = 1024,
                .max = 65536,
                .doc = "Only with `routes`: the maximum size of all headers of a request together, in bytes. A larger "
                       "request gets status 431. A response may always have 65536 bytes of headers.",
                .example = "32768"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::max_headers>(
               {.key = "max_headers",
                .min = 10,
                .max = 1000,
                .doc = "Only with `routes`: the maximum number of headers of a request. A request with more gets "
                       "status 431. A response may always have 1000.",
                .example = "200"})),
    KeyRow(only_on(Planes::proxy), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::header_timeout>(
               {.key = "header_timeout",
                .min = kSecond,
                .max = kDay,
                .doc = "Only with `routes` or `forward = \"proxy\"`: how long a client may take to send all headers of "
                       "a request, or the first message of TLS. Without `routes` it limits the TLS handshake and the "
                       "PROXY header.",
                .example = R"("10s")"})),
    KeyRow(only_on(Planes::ipvs | Planes::http)
               .or_if(is_fallback)
               .hint("`stream_timeout` limits the silence of a TCP connection"),
           Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::idle_timeout>(
               {.key = "idle_timeout",
                .min = kSecond,
                .max = kDay,
                .doc = "With `routes`: how long a client's connection stays open without a request. In a service of "
                       "IPVS: how long a UDP flow or an established connection may be silent, in whole seconds. That "
                       "needs lvsd's IPVS module; with the kernel's, it only frees the UDP ports of full NAT.",
                .example = R"("5m")",
                .otherwise =
                    "\"1m\" with `routes`; \"15s\" for UDP on port 53 or 123; else the timeouts of `ipvsadm --set`"})),
    KeyRow(only_on(Planes::proxy).hint("that of keepalived is `timeout` of the check here"), Audience::everybody,
           Impact::visible,
           of_proxy<&ProxySettings::connect_timeout>(
               {.key = "connect_timeout",
                .min = kSecond,
                .max = kDay,
                .doc = "Only with `routes` or `forward = \"proxy\"`: the connect timeout. If a server does not accept "
                       "the connection within this time, the request or connection goes to another server.",
                .example = R"("1s")"})),
    KeyRow(only_on(Planes::proxy), Audience::everybody, Impact::visible,
           of_proxy<&ProxySettings::queue_timeout>(
               {.key = "queue_timeout",
                .min = kSecond,
                .max = kDay,
                .doc = "Only with `routes` or `forward = \"proxy\"`: how long a client waits while all its servers are "
                       "at their `upper_threshold`, or while none is up or accepts it. Then it gets status 503, or a "
                       "reset. After this time without a server, new clients are refused at once.",
                .example = R"("2s")"})),
    KeyRow(
        only_on(Planes::proxy), Audience::everybody, Impact::visible,
        inherited("\"1h\" with `routes`; no limit with `forward = \"proxy\"`",
                  of_proxy<&ProxySettings::stream_timeout>(
                      {.key = "stream_timeout",
                       .min = 0,
                       .max = kDay,
                       .doc = "Only with `routes` or `forward = \"proxy\"`: how long both sides of a WebSocket, of TLS "
                              "that is passed through, or of a TCP connection may be silent. \"0s\" means no limit.",
                       .example = R"("8h")"}))),
    KeyRow(only_on(Planes::http), Audience::admins, Impact::visible,
           of_proxy<&ProxySettings::maintenance_page>({.key = "maintenance_page",
                                                       .min = 1,
                                                       .max = 60000,
                                                       .doc = "Only with `routes`: the HTML text of the response with "
                                                              "status 503, which a client gets when no server is left.",
                                                       .example = R"("<h1>We will be back soon</h1>")"})),
};

}  // namespace

std::span<const Member> proxy_rows() {
    static const auto rows = [] {
        auto all = join_rows({kProxy});
        std::ranges::copy(service_rows_of_routes(), std::back_inserter(all));
        return all;
    }();
    return rows;
}

}  // namespace lvs::model
