// SPDX-License-Identifier: GPL-2.0-or-later
//
// The keys of a route and of a server group. A service has some of them, too.
#include "lvsd/config/model/keys.hpp"
#include "lvsd/config/model/pools.hpp"

namespace lvs::model {
namespace {

constexpr std::int64_t kMaxItems = 4096;

constexpr KeySpec one_or_more(KeySpec key) {
    key.min = 1;
    key.max = key.max == 0 ? kMaxItems : key.max;
    key.may_be_single = true;
    return key;
}
template <auto Part>
constexpr Member of_match(KeySpec key) {
    return brief(member<&RouteEntry::route, &HttpRoute::match, Part>(key));
}
template <auto Part>
constexpr Member of_path(KeySpec key) {
    return brief(member<&RouteEntry::route, &HttpRoute::path, Part>(key));
}

// A key of one action. Reading it gives the route that action; lvsd/config refuses the keys of two.
template <auto Part>
constexpr Member of_action(KeySpec key) {
    using Action = typename detail::OwnerOf<decltype(Part)>::type;
    using Value = std::remove_cvref_t<decltype(std::declval<Action&>().*Part)>;
    static_assert(!std::same_as<Value, FileText> && !std::same_as<Value, Networks>, "an action cannot name files");

    auto row = brief(member<Part>(key));
    row.access.set = [](void* entry, const ParamValue& value) {
        RouteAction& action = static_cast<RouteEntry*>(entry)->route.action;
        if (!std::holds_alternative<Action>(action)) action = Action();
        Written<Value>::set(std::get<Action>(action).*Part, value);
    };
    row.access.get = [](const void* entry) -> std::optional<ParamValue> {
        const auto* action = std::get_if<Action>(&static_cast<const RouteEntry*>(entry)->route.action);
        if (action == nullptr) return std::nullopt;
        return Written<Value>::get(action->*Part);
    };
    return row;
}

constexpr std::array kMatchRows{
    KeyRow(only_on(Planes::layer7), Audience::everybody, Impact::none,
           brief(member<&RouteEntry::route, &HttpRoute::name>(
               {.key = "name",
                .min = 1,
                .max = kMaxName,
                .doc = "The name of the route in screens and metrics. Routes that differ only in `header` or `query` "
                       "get numbers.",
                .example = R"("api")",
                .chars = kNameChars,
                .otherwise = "its host, its path and its other conditions"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::hosts>(
               one_or_more({.key = "host",
                            .doc = "The host that the client names. `*.example.org` is every host below example.org.",
                            .example = R"(["example.org", "www.example.org"])",
                            .otherwise = "any host"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::exact_host>(
               {.key = "exact_host",
                .doc = "The port and a final dot in the header Host count, as in HAProxy. `host` can then have a port. "
                       "The default port of the scheme does not count in HTTP/2, or in an absolute URL.",
                .example = "true"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::paths>(
               one_or_more({.key = "path",
                            .doc = "The path of the URL, after it was normalised. A path that ends with a slash is a "
                                   "prefix: it matches every path below it. Any other path must match exactly.",
                            .example = R"("/api/")",
                            .otherwise = "any path"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::exact_paths>(
               one_or_more({.key = "path_exact",
                            .doc = "Like `path`, but it must match exactly even if it ends with a slash.",
                            .example = R"("/")"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::prefixes>(
               one_or_more({.key = "path_prefix",
                            .doc = "Like `path`, but it is always a prefix: \"/api\" also matches \"/apiv2\".",
                            .example = R"("/api")"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::suffixes>(one_or_more(
               {.key = "path_suffix", .doc = "The path must also end with this.", .example = R"(".php")"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::regex>({.key = "path_regex",
                                         .min = 1,
                                         .max = 1024,
                                         .doc = "A regular expression (PCRE2) that must also match in the path. A "
                                                "request for which the search is too costly gets status 400.",
                                         .example = R"('^/users/([0-9]+)$')"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::ignores_case>({.key = "ignore_case",
                                                .doc = "Case does not count in the path. Rules for servers that ignore "
                                                       "it, such as Express and IIS, need this.",
                                                .example = "true"})),
    KeyRow(only_on(Planes::tls), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::snis>(one_or_more(
               {.key = "sni",
                .doc = "Instead of `host`: lvsd-proxy passes TLS through to the servers, which have the certificate. "
                       "It reads only the name in the first message. All routes of the service must then have `sni`. "
                       "The route with `*` gets every other name, and clients that send none.",
                .example = R"("www.example.org")"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::methods>(
               one_or_more({.key = "method", .doc = "The method of the request.", .example = R"(["GET", "HEAD"])"}))),
    KeyRow(
        only_on(Planes::http), Audience::admins, Impact::visible,
        of_match<&RouteMatch::headers>(one_or_more(
            {.key = "header",
             .max = 16,
             .doc = "The request must have all these headers: `Name`, `Name: value`, or `Name ~ regular expression`.",
             .example = R"("X-Canary: yes")"}))),
    KeyRow(only_on(Planes::http), Audience::admins, Impact::visible,
           of_match<&RouteMatch::query>(
               one_or_more({.key = "query",
                            .max = 16,
                            .doc = "The query must have all these parameters: `name`, `name=value`, or `name ~ regular "
                                   "expression`. They are compared after decoding.",
                            .example = R"("version=2")"}))),
    KeyRow(only_on(Planes::layer7), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::clients>(one_or_more(
               {.key = "client",
                .doc = "The route is only for these clients, written as in `allow`. Others take another route.",
                .example = R"("10.0.0.0/8")"}))),
    KeyRow(only_on(Planes::layer7), Audience::everybody, Impact::visible,
           of_match<&RouteMatch::servers_up>(one_or_more(
               {.key = "servers_up",
                .doc = "The route matches only while all these conditions hold: `ROUTE < NUMBER` or `ROUTE >= "
                       "NUMBER`. They count the servers that get requests from the route with this `name`.",
                .example = R"("main < 2")"}))),
    KeyRow(
        only_on(Planes::layer7), Audience::everybody, Impact::visible,
        of_match<&RouteMatch::priority>({.key = "priority",
                                         .min = -1'000'000,
                                         .max = 1'000'000,
                                         .doc = "A route with a higher priority wins, however specific the others are.",
                                         .example = "10"})),
    KeyRow(only_on(Planes::http), Audience::admins, Impact::visible,
           of_action<&Redirect::url>({.key = "redirect",
                                      .min = 1,
                                      .max = 2048,
                                      .doc = "Instead of servers: the response sends the client to this URL, which can "
                                             "have variables. `https` means the same URL with https.",
                                      .example = R"("https://www.example.org${path}${query}")"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           inherited("302; with `https` 301, or 308 for other methods than GET and HEAD",
                     of_action<&Redirect::status>({.key = "redirect_status",
                                                   .min = 301,
                                                   .max = 308,
                                                   .doc = "The status of `redirect`: 301, 302, 303, 307 or 308.",
                                                   .example = "301"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           inherited("none",
                     of_action<&Respond::status>({.key = "respond",
                                                  .min = 200,
                                                  .max = 599,
                                                  .doc = "Instead of servers: lvsd-proxy responds with this status.",
                                                  .example = "404"}))),
    KeyRow(only_on(Planes::http), Audience::nobody, Impact::visible,
           of_action<&Respond::body>({.key = "body",
                                      .min = 1,
                                      .max = 60000,
                                      .doc = "Only with `respond`: the text of the response. It is text/plain unless "
                                             "`set_response_headers` has a Content-Type.",
                                      .example = R"("User-agent: *\nDisallow: /\n")",
                                      .otherwise = "from status 400 on the error page, and otherwise nothing"})),
    KeyRow(
        only_on(Planes::http), Audience::everybody, Impact::visible,
        of_action<&Webroot::directory>(
            {.key = "webroot",
             .min = 1,
             .max = 1024,
             .doc = "Instead of servers: the response is the file at this directory plus the path of the request, "
                    "as `certbot --webroot` writes it. `path` must end with a slash. lvsd serves up to 256 files "
                    "directly below it. Each must be readable by everybody and have at most 4096 bytes, and must not "
                    "be a symbolic link.",
             .example = R"("/var/lib/acme")"})),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           of_path<&PathChange::strips_prefix>({.key = "strip_prefix",
                                                .doc = "The servers get the path without the part that has matched: "
                                                       "with `path = \"/api/\"`, \"/api/x\" becomes \"/x\".",
                                                .example = "true"})),
    KeyRow(only_on(Planes::http), Audience::admins, Impact::visible,
           of_path<&PathChange::rewrite>(
               {.key = "rewrite",
                .min = 1,
                .max = 2048,
                .doc = "Replaces the part of the path that has matched. With `path_regex` or `${path}` it replaces the "
                       "whole path, and `${1}` to `${9}` are the groups of the expression. The query stays.",
                .example = R"("/v2/")"})),
};

// The pointers lead from a route or a service to its RouteSettings.
template <auto... To>
constexpr std::array kSettingRows{
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::server_protocol>(
               {.key = "server_protocol",
                .doc = "The version of HTTP that the servers of a route speak. gRPC needs `http2`.",
                .example = R"("http2")"}))),
    KeyRow(
        only_on(Planes::http).needing(Needs::servers).hint("`stream_timeout` limits the silence of a TCP connection"),
        Audience::everybody, Impact::visible,
        brief(member<To..., &RouteSettings::timeout>(
            {.key = "timeout",
             .min = kSecond,
             .max = kDay,
             .doc = "How long client and server may both be silent during a request. Then the client gets status 504, "
                    "or 408 if its request is not complete.",
             .example = R"("10m")"}))),
    KeyRow(
        only_on(Planes::http).never_skipped().needing(Needs::servers), Audience::everybody, Impact::visible,
        brief(member<To..., &RouteSettings::max_body>(
            {.key = "max_body",
             .min = 0,
             .max = std::int64_t{1} << 50U,
             .doc =
                 "The maximum size of the body of a request, in bytes. A larger one gets status 413. 0 means no limit.",
             .example = "1048576"}))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::hash_by>(
               {.key = "hash_by",
                .min = 1,
                .max = 128,
                .doc = "The part of a request that the schedulers `sh` and `mh` hash in a route: `client`, `path`, "
                       "`header NAME`, `cookie NAME` or `query NAME`. For a request without it, the client counts.",
                .example = R"("cookie session")"}))),
    KeyRow(only_on(Planes::proxy).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::retries>(
               {.key = "retries",
                .min = 0,
                .max = 100,
                .doc = "How often lvsd-proxy tries again after a server has failed. Other servers come first. If no "
                       "server has accepted the connection, it tries the same ones again after a second.",
                .example = "3",
                .otherwise = "up to three servers, and again each second until `queue_timeout` if none has read it"}))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::compression, &Compression::is_on>(
               {.key = "compress",
                .doc = "lvsd-proxy compresses the responses of servers with gzip, for clients that accept it.",
                .example = "true"}))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::compression, &Compression::types>(one_or_more(
               {.key = "compress_types",
                .doc = "Only with `compress`: the Content-Type must begin with one of these. `*` means any.",
                .example = R"(["text/", "application/json"])",
                .otherwise = "text, JSON, JavaScript, XML, SVG and WebAssembly"})))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::compression, &Compression::level>(
               {.key = "compress_level",
                .min = 1,
                .max = 9,
                .doc = "Only with `compress`: the level of zlib. 1 is the fastest, and 9 the smallest.",
                .example = "6"}))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::compression, &Compression::min_size>(
               {.key = "compress_min_size",
                .min = 0,
                .max = 1'000'000'000,
                .doc = "Only with `compress`: a response with a smaller Content-Length stays as it is, in bytes.",
                .example = "1024"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).never_skipped().needing(Needs::servers), Audience::everybody,
           Impact::visible,
           brief(member<To..., &RouteSettings::tls, &ServerTls::is_on>(
               {.key = "server_tls",
                .doc = "lvsd-proxy speaks TLS to the servers. Checks have their own keys for that.",
                .example = "true"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).needing(Needs::server_tls), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::tls, &ServerTls::verify>(
               {.key = "server_verify",
                .doc = "Only with `server_tls`: lvsd-proxy verifies the authority and the name of a server's "
                       "certificate (`full`), only its authority (`ca`), or nothing.",
                .example = R"("ca")"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).needing(Needs::server_tls), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::tls, &ServerTls::name>(
               {.key = "server_name",
                .min = 1,
                .max = 253,
                .doc = "Only with `server_tls`: the name that lvsd-proxy sends and that the certificate must have. "
                       "`${host}` is the host of the request.",
                .example = R"("app.internal.example.org")",
                .otherwise = "the host name of the server, or else its address"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).needing(Needs::server_tls), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::tls, &ServerTls::ca>(
               {.key = "server_ca",
                .doc = "Only with `server_tls`: a PEM file with the authorities of the servers.",
                .example = R"("/etc/lvsd/servers-ca.pem")",
                .otherwise = "those of the system"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).needing(Needs::server_tls), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::tls, &ServerTls::certificate>(
               {.key = "server_client_certificate",
                .doc = "Only with `server_tls`: a PEM file with the client certificate that lvsd-proxy shows to the "
                       "servers, and its chain. lvsd reads it at each reload.",
                .example = R"("/etc/lvsd/director.pem")"}))),
    KeyRow(only_on(Planes::tcp | Planes::http).needing(Needs::server_tls), Audience::everybody, Impact::visible,
           brief(member<To..., &RouteSettings::tls, &ServerTls::key>(
               {.key = "server_client_key",
                .doc = "A PEM file with the private key of `server_client_certificate`.",
                .example = R"("/etc/lvsd/director.key")",
                .otherwise = "the key is in that file"}))),
};

// The pointers lead from a route or a service to its Rules.
template <auto... To>
constexpr std::array kHeaderRows{
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::request, &HeaderRules::set>(
               {.key = "set_headers",
                .min = 1,
                .max = 32,
                .doc = "Headers for each request, as `Name: value`. They replace headers of the same name. A value can "
                       "have the variables ${client}, ${client_port}, ${client_subject}, ${scheme}, ${host}, "
                       "${authority}, ${port}, ${path}, ${query} and ${request_id}. ${header:NAME} is a header as the "
                       "client has sent it, and ${header_last:NAME} the last item of its list. The header rules of a "
                       "route apply after those of its service.",
                .example = R"(["X-Real-IP: ${client}"])"}))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::request, &HeaderRules::add>(
               {.key = "add_headers",
                .min = 1,
                .max = 32,
                .doc = "Like `set_headers`, but headers of the same name stay.",
                .example = R"(["Via: 1.1 lvsd"])"}))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::request, &HeaderRules::remove>(
               {.key = "remove_headers",
                .min = 1,
                .max = 32,
                .doc = "The names of headers that are removed from each request.",
                .example = R"(["X-Debug"])"}))),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::request, &HeaderRules::replace>(
               {.key = "replace_headers",
                .min = 1,
                .max = 32,
                .doc = "Changes headers of each request: `Name ~ regular expression => value`. A line in which the "
                       "expression matches gets the value, with `${1}` to `${9}` for the groups and the variables of"
                       " `set_headers`.",
                .example = "['Host ~ ^www[.](.*) => ${1}']"}))),
    KeyRow(only_on(Planes::http), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::response, &HeaderRules::set>(
               {.key = "set_response_headers",
                .min = 1,
                .max = 32,
                .doc = "Like `set_headers`, for each response of a server and of lvsd-proxy itself. ${server} "
                       "is the name or the address of the server, and ${response_header:NAME} one of its headers.",
                .example = R"(["Strict-Transport-Security: max-age=31536000"])"}))),
    KeyRow(only_on(Planes::http), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::response, &HeaderRules::add>(
               {.key = "add_response_headers",
                .min = 1,
                .max = 32,
                .doc = "Like `set_response_headers`, but headers of the same name stay.",
                .example = R"(["Vary: Origin"])"}))),
    KeyRow(only_on(Planes::http), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::response, &HeaderRules::remove>(
               {.key = "remove_response_headers",
                .min = 1,
                .max = 32,
                .doc = "The names of headers that are removed from each response.",
                .example = R"(["Server"])"}))),
    KeyRow(only_on(Planes::http), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::response, &HeaderRules::replace>(
               {.key = "replace_response_headers",
                .min = 1,
                .max = 32,
                .doc = "Like `replace_headers`, for each response.",
                .example = "['Location ~ ^http://(.*) => https://${1}']"}))),
    KeyRow(only_on(Planes::http), Audience::admins, Impact::visible,
           with_content<To...>(brief(member<To..., &Rules::error_pages>(
               {.key = "error_pages",
                .min = 1,
                .max = 32,
                .doc = "Pages for the errors of lvsd-proxy itself, as `STATUS: /path/of/file` or `STATUS: text`. A "
                       "file is HTML unless its name ends with .json or .txt, or it is a whole response as HAProxy has "
                       "them. It has at most 32768 bytes. The page of a route counts before that of its service.",
                .example = R"(["503: /etc/lvsd/503.html", "429: Slow down."])"})))),
};

template <auto... To>
constexpr std::array kGuardRows{
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::allow>(
               one_or_more({.key = "allow",
                            .doc = "Only these clients are served: addresses, networks, and the absolute paths of "
                                   "files that have one on each line. lvsd reads the files at each reload. A client "
                                   "must pass the rules of the service and those of the route. Other clients get "
                                   "status 403 from routes, a reset from a proxy, and no answer from IPVS.",
                            .example = R"(["10.0.0.0/8", "2001:db8::/32"])"})))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::deny>(one_or_more(
               {.key = "deny",
                .doc = "These clients are not served, even if they are in `allow`. It is written like `allow`.",
                .example = R"(["10.66.0.0/16"])"})))),
    KeyRow(only_on(Planes::http).never_skipped(), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::needs_client_certificate>(
               {.key = "require_client_certificate",
                .doc = "Only with `client_ca`: a request of a client without a certificate gets status 403.",
                .example = "true"}))),
    KeyRow(only_on(Planes::http).never_skipped(), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::basic_auth, &BasicAuth::file>(
               {.key = "basic_auth",
                .doc = "A request needs the name and the password of a user in this file, as `htpasswd -B` writes "
                       "it. Other requests get status 401. lvsd reads the file at each reload.",
                .example = R"("/etc/lvsd/htpasswd")"}))),
    KeyRow(only_on(Planes::http).never_skipped(), Audience::nobody, Impact::visible,
           brief(member<To..., &Rules::basic_auth, &BasicAuth::users>(
               {.key = "basic_auth_users",
                .min = 1,
                .max = kMaxItems,
                .doc = "Users beside or instead of those of `basic_auth`, as the lines that `htpasswd -nB` prints.",
                .example = R"(["ann:$2y$05$xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"])"}))),
    KeyRow(only_on(Planes::http), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::basic_auth, &BasicAuth::realm>(
               {.key = "basic_auth_realm",
                .min = 1,
                .max = 128,
                .doc = "The name under which browsers remember the password of `basic_auth`.",
                .example = R"("Staff")"}))),
    KeyRow(only_on(Planes::proxy).never_skipped(), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::rate_limit, &RateLimit::rate>(
               {.key = "rate_limit",
                .min = 1,
                .max = 32,
                .doc = "How many requests a client may send in a time. Further ones get status 429 with Retry-After, "
                       "and do not count. Where lvsd-proxy reads no HTTP, it limits new connections. An IPv6 client is "
                       "a /64. Each director counts for itself. The limits of a service and of its route both apply.",
                .example = R"("100/10s")"}))),
    KeyRow(only_on(Planes::http).never_skipped(), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::rate_limit, &RateLimit::by>(
               {.key = "rate_limit_by",
                .min = 1,
                .max = 128,
                .doc = "The part of a request by which `rate_limit` counts, written as in `hash_by`. A client can "
                       "choose all of them but `client`.",
                .example = R"("header X-Api-Key")"}))),
    KeyRow(only_on(Planes::proxy), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::rate_limit, &RateLimit::zone>(
               {.key = "rate_limit_zone",
                .min = 1,
                .max = kMaxName,
                .doc = "All services and routes with the same zone and the same time in `rate_limit` share one count.",
                .example = R"("logins")",
                .chars = kNameChars}))),
    KeyRow(only_on(Planes::proxy), Audience::everybody, Impact::visible,
           brief(member<To..., &Rules::rate_limit, &RateLimit::except>(
               one_or_more({.key = "rate_limit_except",
                            .doc = "Clients that have no limit, written as in `allow`.",
                            .example = R"(["10.0.0.0/8"])"})))),
};

constexpr std::array kChoiceRows{
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           of_action<&ToPool::sticky_cookie>(
               {.key = "sticky_cookie",
                .min = 1,
                .max = kMaxName,
                .doc = "The name of a cookie that keeps a browser with its server, for as long as that server gets new "
                       "requests or drains. All directors understand the same cookie. Routes with different servers "
                       "need different names.",
                .example = R"("server")",
                .chars = kNameChars})),
    KeyRow(only_on(Planes::http).needing(Needs::servers), Audience::everybody, Impact::visible,
           inherited(
               "none",
               of_action<&ToPool::monitor>(
                   {.key = "monitor",
                    .min = 1,
                    .max = 16384,
                    .doc = "The servers get no requests from this route. lvsd-proxy responds with status 200 while at "
                           "least so many of them are up, and otherwise with 503.",
                    .example = "1"}))),
    KeyRow(only_on(Planes::layer7).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(member<&RouteEntry::route, &HttpRoute::settings, &RouteSettings::proxy_protocol>(
               {.key = "proxy_protocol",
                .doc = "As in a service, for the servers of this route and for their checks.",
                .example = R"("v2")",
                .otherwise = "the setting of the service"}))),
    KeyRow(only_on(Planes::layer7).needing(Needs::servers), Audience::everybody, Impact::visible,
           brief(inherited(
               "the setting of the service",
               member<&RouteEntry::pool, &Pool::scheduler>(
                   {.key = "scheduler",
                    .choices = kProxySchedulers,
                    .doc = "`rr` and `wrr` take the servers in turn. `lc` and `wlc` take the one with the fewest "
                           "requests under way. `sh` and `mh` are the same consistent hash of `hash_by`. `rr` and `lc` "
                           "ignore weights. `fo` takes the one with the highest weight.",
                    .example = R"("wlc")"})))),
};

constexpr std::array kServerRows{
    KeyRow(only_on(Planes::layer7).needing(Needs::servers), Audience::everybody, Impact::computed,
           plain_key({.key = "check",
                      .type = ValueType::check,
                      .doc = "The health check for the servers of this route, instead of that of the service. A server "
                             "that fails it leaves only the routes that have this check.",
                      .example = R"({ kind = "http", path = "/api/health" })"})),
    KeyRow(only_on(Planes::layer7).needing(Needs::servers), Audience::everybody, Impact::visible,
           plain_key({.key = "checks",
                      .type = ValueType::checks,
                      .min = 0,
                      .max = 16,
                      .doc = "Instead of `check`: a list of checks. `[]` means no checks.",
                      .example = "[]"})),
    KeyRow(only_on(Planes::layer7), Audience::everybody, Impact::visible,
           plain_key({.key = "group",
                      .type = ValueType::string,
                      .min = 1,
                      .max = kMaxName,
                      .doc = "The name of a server group. Routes with the same group share one pool. Its servers are "
                             "added to `servers`.",
                      .example = R"("web")",
                      .chars = kNameChars})),
    KeyRow(only_on(Planes::layer7), Audience::everybody, Impact::computed,
           plain_key({.key = "servers",
                      .type = ValueType::servers,
                      .min = 0,
                      .max = 16384,
                      .doc = "The servers of this route. A server can be in several routes if only its checks, "
                             "its `weight` and its `upper_threshold` differ.",
                      .example = R"(["10.0.0.21:8080", { address = "10.0.0.22:8080", weight = 2 }])"})),
};

// lvsd/config copies the keys without a member into the routes and services that name the group.
constexpr std::array kGroupRows{
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::visible,
           plain_key({.key = "scheduler",
                      .type = ValueType::choice,
                      .choices = kProxySchedulers,
                      .doc = "As in a route. A `scheduler` beside `group` or `groups` counts first.",
                      .example = R"("wlc")"})),
    KeyRow(used_on(Planes::proxy), Audience::everybody, Impact::visible,
           inherited("the setting of each service",
                     member<&ServerGroup::persistence>({.key = "persistence",
                                                        .min = kSecond,
                                                        .max = 31 * kDay,
                                                        .doc = "As in a service, but a client has one server for all "
                                                               "routes and proxied services with this group.",
                                                        .example = R"("30m")"}))),
    KeyRow(
        used_on(Planes::proxy), Audience::everybody, Impact::visible,
        inherited("the setting of each service",
                  member<&ServerGroup::queue_timeout>(
                      {.key = "queue_timeout",
                       .min = kSecond,
                       .max = kDay,
                       .doc = "How long a request waits while all servers of the group are at their `upper_threshold`, "
                              "or while none is up or accepts it.",
                       .example = R"("2s")"}))),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "check",
                      .type = ValueType::check,
                      .doc = "The health check of the servers. A `check` beside `group` or `groups` counts first.",
                      .example = R"({ kind = "http", path = "/health" })"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "checks",
                      .type = ValueType::checks,
                      .min = 0,
                      .max = 16,
                      .doc = "Instead of `check`: a list of checks. `[]` means no checks.",
                      .example = "[]"})),
    KeyRow(used_on(Planes::any), Audience::everybody, Impact::computed,
           plain_key({.key = "servers",
                      .type = ValueType::servers,
                      .required = true,
                      .min = 0,
                      .max = 16384,
                      .doc = "The servers of the group, as in a service.",
                      .example = R"(["10.0.0.11", "10.0.0.12"])"})),
};

}  // namespace

std::vector<Member> service_rows_of_routes() {
    return join_rows({kSettingRows<&VirtualService::route_settings>,
                      kHeaderRows<&VirtualService::proxy, &ProxySettings::rules>,
                      kGuardRows<&VirtualService::proxy, &ProxySettings::rules>});
}

// Directors compare routes as texts, also with an older lvsd. So the keys must keep their order.
const Members& http_route_members() {
    static const auto rows = [] {
        auto all = join_rows({kMatchRows, kSettingRows<&RouteEntry::route, &HttpRoute::settings>, kChoiceRows,
                              kHeaderRows<&RouteEntry::route, &HttpRoute::rules>,
                              kGuardRows<&RouteEntry::route, &HttpRoute::rules>, kServerRows});
        for (auto& row :
             std::span(all).subspan(kMatchRows.size(), kSettingRows<&RouteEntry::route, &HttpRoute::settings>.size()))
            row = inherited("the setting of the service", row);
        return all;
    }();
    return members_of<RouteEntry, rows>();
}

const Members& group_members() {
    static const auto rows = join_rows({kGroupRows});
    return members_of<ServerGroup, rows, Impact::computed>();
}

}  // namespace lvs::model
