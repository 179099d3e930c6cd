// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules for a service with routes or with `forward = "proxy"`. lvsd-proxy serves it, so many settings of IPVS have no
// effect on it.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <tuple>

#include "lvsd/config/value.hpp"
#include "lvsd/model/late_binding.hpp"
#include "lvsd/model/tcp_proxy.hpp"

namespace lvs::config {
namespace {

constexpr std::array<std::string_view, 20> kOfIpvs{
    "scheduler",          "scheduler_flags", "fallback",    "forward",     "on_failure",      "retry",
    "passive_check",      "fast_path",       "persistence", "helper",      "one_packet",      "active",
    "persistence_prefix", "router",          "tunnel",      "tunnel_port", "tunnel_checksum", "lower_threshold",
    "persistence_engine", "drain_timeout"};

constexpr std::array<std::string_view, 8> kNotOfTcpProxy{"fallback",        "passive_check",     "fast_path",
                                                         "tunnel",          "tunnel_port",       "tunnel_checksum",
                                                         "lower_threshold", "persistence_engine"};
constexpr std::array<std::string_view, 7> kOnlyOfRoutes{
    "acme", "late_binding", "forwarded", "idle_timeout", "maintenance_page", "max_header_size", "max_headers"};
constexpr std::array<std::string_view, 6> kSchedulersOfProxy{"rr", "wrr", "lc", "wlc", "sh", "mh"};

std::string_view hint_without_routes(std::string_view key) {
    if (key == "late_binding") return ", and clients that speak first, unlike those of SMTP or MySQL";
    if (key == "idle_timeout") return " (`stream_timeout` limits the silence of a TCP connection)";
    return key == "connect_timeout" ? " (that of keepalived is `timeout` of the check here)" : "";
}

std::vector<Check> checks_of(const ServerDraft& server) {
    std::vector<Check> out;
    if (server.checks)
        for (const auto& draft : *server.checks)
            out.push_back(draft.check);
    return out;
}

bool is_same(const ServerDraft& a, const ServerDraft& b) {
    return a.server == b.server && a.checks.has_value() == b.checks.has_value() && checks_of(a) == checks_of(b);
}

// lvsd-proxy writes these headers itself, because they say where a message ends.
constexpr std::array<std::string_view, 7> kFraming{"connection", "content-length",    "keep-alive", "proxy-connection",
                                                   "te",         "transfer-encoding", "upgrade"};

// The error in one item of a header rule; empty: the item is valid.
std::string_view header_fault(std::string_view text, bool has_value, bool may_be_host) {
    constexpr std::size_t kMaxHeader = 2048;
    std::string name(text.substr(0, text.find(':')));
    for (char& c : name)
        c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    const bool is_name =
        !name.empty() && name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == name.npos;
    if (!is_name || text.contains(':') != has_value)
        return has_value ? "expected \"Name: value\"" : "expected the name of a header";
    if (text.size() > kMaxHeader || std::ranges::any_of(text, [](unsigned char c) { return c < 0x20 || c == 0x7f; }))
        return "expected one line of at most 2048 bytes";
    if (std::ranges::count(kFraming, name) != 0 || (name == "host" && !may_be_host))
        return "but lvsd-proxy writes this header itself; remove it";
    return {};
}

class RouteRules {
public:
    RouteRules(const ServiceDraft& draft, Report& report) : draft_(draft), report_(report) {}

    void check() {
        check_service();
        for (std::size_t i = 0; i < draft_.routes.size(); ++i)
            check_route(draft_.service.routes[i], draft_.routes[i]);
    }

    void check_tcp_proxy() {
        const auto& fields = draft_.fields;
        const auto& service = draft_.service;
        if (fields.given("fwmark"))
            report_.add(fields.place_of("fwmark"),
                        "`forward = \"proxy\"` needs `address` instead of `fwmark`, because clients connect to "
                        "lvsd-proxy itself");
        if (service.protocol != Protocol::tcp)
            report_.add(fields.place_of("protocol"),
                        "`forward = \"proxy\"` works with `protocol = \"tcp\"` only; choose another `forward`");
        if (std::ranges::count(kSchedulersOfProxy, service.scheduler) == 0)
            report_.add(fields.place_of("scheduler"),
                        fmt::format("`scheduler` is {}, expected one of {} with `forward = \"proxy\"`",
                                    in_quotes(service.scheduler), listed(kSchedulersOfProxy, '"')));
        for (const auto key : kNotOfTcpProxy)
            if (fields.given(key))
                report_.warn(fields.place_of(key),
                             fmt::format("`{}` has no effect with `forward = \"proxy\"`; remove it", key));
        check_tls();
        check_proxy(service.proxy);
        check_direct(draft_.checks);
        for (const auto& server : draft_.servers)
            check_tcp_server(server);
        if (draft_.sorry_server) check_tcp_server(*draft_.sorry_server);
    }

private:
    void check_direct(const std::vector<CheckDraft>& checks) {
        for (const auto& each : checks)
            if (each.check.via == Via::service)
                report_.add(
                    each.place,
                    "`via = \"service\"` goes through IPVS, which `forward = \"proxy\"` does not use; remove `via`");
    }

    void check_tcp_server(const ServerDraft& draft) {
        const auto& server = draft.server;
        if (draft.forward_known && server.forward != Forward::proxy)
            report_.add(draft.place,
                        fmt::format("a server cannot have `forward = \"{}\"` in a service with `forward = \"proxy\"`; "
                                    "remove it",
                                    to_string(server.forward)));
        if (draft.checks) check_direct(*draft.checks);
        if (!draft.address_known || addresses_.empty()) return;
        if (server.address.port == 0 && addresses_.front().port != 0)
            report_.add(draft.place, "a server cannot have port 0, expected a port from 1 to 65535 or none");
        const auto is_itself = [&server](const Endpoint& own) {
            const auto& address = server.address.address;
            return model::overlap(own, {address, server.follows_port ? own.port : server.address.port}) &&
                   (own.address == address || address.is_loopback());
        };
        if (server.host.empty() && std::ranges::any_of(addresses_, is_itself))
            report_.add(draft.place, fmt::format("server {} is this service itself; give one of them another port",
                                                 written_address(server)));
    }

    void check_service() {
        const auto& fields = draft_.fields;
        if (fields.given("fwmark"))
            report_.add(fields.place_of("fwmark"),
                        "`routes` needs `address` instead of `fwmark`, because clients connect to "
                        "lvsd-proxy itself");
        if (draft_.service.protocol != Protocol::tcp)
            report_.add(fields.place_of("protocol"),
                        "`routes` works with `protocol = \"tcp\"` only; remove `protocol`");
        for (const auto key : {"servers", "groups"})
            if (fields.given(key))
                report_.add(
                    fields.place_of(key),
                    fmt::format("`{}` and `routes` cannot be used together; add a route without `host`, with these "
                                "servers",
                                key));
        const bool is_late = model::decides_once(draft_.service);
        const auto is_of_late = [this](std::string_view key) {
            return key == "fast_path" || key == "drain_timeout" || key == "on_failure" ||
                   (key == "forward" && draft_.service.forward == Forward::fullnat);
        };
        const bool is_sticky = std::ranges::any_of(
            draft_.service.routes, [](const HttpRoute& route) { return !route.settings.sticky_cookie.empty(); });
        for (const auto key : kOfIpvs)
            if (fields.given(key) && !(is_late && is_of_late(key)) && !(is_sticky && key == "drain_timeout"))
                report_.warn(fields.place_of(key),
                             fmt::format("`{}` has no effect on a service with `routes`; remove it", key));
        check_tls();
        if (draft_.service.late_binding == model::LateBindingMode::on) check_once();
        check_proxy(draft_.service.proxy);
        const auto by_via = [](const CheckDraft& each) { return each.check.via == Via::service; };
        if (std::ranges::any_of(draft_.checks, by_via))
            report_.add(fields.place_of("check"),
                        "`via = \"service\"` goes through IPVS, but lvsd-proxy serves a service with "
                        "`routes`; remove `via`");
    }

    void check_once() {
        auto service = draft_.service;
        for (const auto& each : draft_.servers)
            if (each.address_known) service.servers.push_back(each.server);
        if (const auto obstacle = model::late_obstacle(service); !obstacle.empty())
            report_.add(draft_.fields.place_of("late_binding"),
                        fmt::format("`late_binding = \"on\"` does not work with {}, because lvsd-proxy sees only the "
                                    "first bytes; remove one of them",
                                    obstacle));
    }

    void check_tls() {
        const auto& service = draft_.service;
        const bool passes = !service.routes.empty() && !service.routes.front().sni.empty();
        const auto place = draft_.fields.place_of("certificates");
        if (passes && !service.certificates.empty())
            report_.add(place,
                        "`certificates` and routes with `sni` cannot be used together: either TLS ends here, or it is "
                        "passed through; remove one of them");
        for (const auto key : {"tls_min_version", "ciphers"})
            if (draft_.fields.given(key) && !service.ends_tls())
                report_.warn(draft_.fields.place_of(key),
                             fmt::format("`{}` has no effect without `certificates` or `acme`; remove it", key));
        for (const auto& file : service.certificates)
            if (!file.starts_with('/'))
                report_.add(place,
                            fmt::format("`certificates` contains {}, expected an absolute path", in_quotes(file)));
    }

    void check_proxy(const model::ProxySettings& proxy) {
        const auto& file = proxy.access_log_file;
        const auto place = draft_.fields.place_of("access_log_file");
        if (!file.empty() && !file.starts_with('/'))
            report_.add(place, fmt::format("`access_log_file` is {}, expected an absolute path", in_quotes(file)));
        if (!file.empty() && proxy.access_log == model::AccessLog::off)
            report_.add(place, "`access_log_file` needs `access_log`; add `access_log = \"text\"`");
        const auto is_other = [this](const Endpoint& each) { return each.address.family() != draft_.service.family; };
        if (proxy.transparent && std::ranges::any_of(addresses_, is_other))
            report_.add(
                draft_.fields.place_of("transparent"),
                "`transparent` needs addresses of one IP version; write \"0.0.0.0\" or \"[::]\" instead of \"*\"");
        for (const auto& each : draft_.servers)
            if (proxy.transparent && each.address_known &&
                each.server.address.address.family() != draft_.service.family)
                report_.add(each.place, "`transparent` needs servers of the service's IP version; change the server");
    }

    void check_headers(const model::HeaderRules& rules, std::string_view suffix, const Place& place) {
        for (const auto& [verb, list] : {std::pair("set", &rules.set), {"add", &rules.add}, {"remove", &rules.remove}})
            for (const auto& text : *list)
                if (const auto fault = header_fault(text, list != &rules.remove, list == &rules.set); !fault.empty())
                    report_.add(place, fmt::format("`{}_{}` contains {}, {}", verb, suffix, in_quotes(text), fault));
    }

    void check_settings(const HttpRoute& route, const RoutePlace& at) {
        auto rest = route.settings;
        check_headers(rest.request, "headers", at.place);
        check_headers(rest.response, "response_headers", at.place);
        if (const auto webroot = std::exchange(rest.webroot, {}); !webroot.empty()) {
            if (!webroot.starts_with('/'))
                report_.add(at.place, fmt::format("`webroot` is {}, expected an absolute path", in_quotes(webroot)));
            if (!route.path.ends_with('/'))
                report_.add(
                    at.place,
                    "`webroot` needs a `path` that ends with a slash, such as \"/.well-known/acme-challenge/\"");
            if (at.has_servers || route.redirect != Redirect::none)
                report_.add(at.place,
                            "`webroot` cannot be used together with servers or `redirect`; remove one of them");
        }
        if (rest != model::RouteSettings{} && (!route.sni.empty() || !at.has_servers))
            report_.add(at.place,
                        "this route passes no HTTP to servers; remove its keys for headers, cookie, body, timeout and "
                        "protocol");
    }

    void check_route(const HttpRoute& route, const RoutePlace& at) {
        const bool passes = !route.sni.empty();
        if (passes && (!route.host.empty() || !route.path.empty() || route.redirect != Redirect::none))
            report_.add(at.place,
                        "`sni` cannot be used together with `host`, `path` and `redirect`, because lvsd-proxy does "
                        "not see the requests in TLS; remove one of them");
        else if (passes != !draft_.service.routes.front().sni.empty())
            report_.add(at.place,
                        "some routes of this service have `sni` and others have not; use another `address` for one "
                        "of the two kinds");
        check_settings(route, at);
        if (route.redirect == Redirect::none && !at.has_servers && route.settings.webroot.empty())
            report_.add(at.place, "this route needs one of `servers`, `group`, `redirect` and `webroot`");
        if (route.redirect != Redirect::none && at.has_servers)
            report_.add(at.place, "`redirect` and servers cannot be used together; remove one of them");
        const auto [found, is_new] = seen_.try_emplace({route.host, route.path, route.sni}, at.place);
        if (!is_new)
            report_.add(at.place,
                        fmt::format("the route on {} is for the same requests; put the servers into one route",
                                    report_.where(found->second, at.place)));
    }

    const ServiceDraft& draft_;
    Report& report_;
    std::vector<Endpoint> addresses_ = addresses_of(draft_.service);
    std::map<std::tuple<std::string, std::string, std::string>, Place> seen_;
};

}  // namespace

void validate_routes(const ServiceDraft& draft, Report& report) {
    if (draft.fields.given("routes")) return RouteRules(draft, report).check();
    const auto forward = draft.service.forward;
    if (forward == Forward::proxy) RouteRules(draft, report).check_tcp_proxy();
    for (const auto& row : model::proxy_rows()) {
        const auto key = row.key.key;
        if (!draft.fields.given(key)) continue;
        const auto place = draft.fields.place_of(key);
        const auto hint = hint_without_routes(key);
        const bool is_of_fullnat = key == "proxy_protocol";
        if (std::ranges::count(kOnlyOfRoutes, key) != 0)
            report.add(place, fmt::format("`{}` needs `routes`{}; add a route, or remove it", key, hint));
        else if (forward != Forward::proxy && !(is_of_fullnat && forward == Forward::fullnat) &&
                 !draft.fields.is_wrong("forward"))
            report.add(place,
                       fmt::format("`{}` needs `routes`{} or `forward = \"proxy\"`{}; add one of them, or remove it",
                                   key, is_of_fullnat ? ", `forward = \"fullnat\"`" : "", hint));
    }
}

void add_server(ServiceDraft& service, HttpRoute& route, ServerDraft&& server, Report& report) {
    const auto address = server.server.address;
    if (!server.server.host.empty())
        return report.add(server.place, "a server of a route cannot have a host name; write its address");
    if (server.address_known && address.port == 0)
        return report.add(server.place,
                          "a server of a route cannot have port 0, expected a port from 1 to 65535 or none");
    const auto [at, is_new] = service.route_servers.try_emplace(address, service.servers.size());
    if (is_new) {
        service.servers.push_back(std::move(server));
    } else {
        const auto& known = service.servers[at->second];
        if (std::ranges::find(route.servers, address) != route.servers.end())
            return report.add(server.place,
                              fmt::format("server {} is twice in this route; remove one", to_string(address)));
        if (!is_same(known, server))
            return report.add(server.place,
                              fmt::format("server {} has other settings on {}; write it the same in every route",
                                          to_string(address), report.where(known.place, server.place)));
    }
    route.servers.push_back(address);
}

}  // namespace lvs::config
