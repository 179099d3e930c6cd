// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules for a service with routes or with `forward = "proxy"`. lvsd-proxy serves it, so many settings of IPVS have no
// effect on it.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/config/value.hpp"
#include "lvsd/model/late_binding.hpp"
#include "lvsd/model/tcp_proxy.hpp"

namespace lvs::config {
namespace {

constexpr std::array<std::string_view, 16> kOfIpvs{
    "active",       "router",      "scheduler_flags", "fallback",        "forward",
    "on_failure",   "retry",       "fast_path",       "helper",          "one_packet",
    "tunnel",       "tunnel_port", "tunnel_checksum", "lower_threshold", "persistence_engine",
    "drain_timeout"};

constexpr std::array<std::string_view, 8> kNotOfTcpProxy{"fallback",        "passive_check",     "fast_path",
                                                         "tunnel",          "tunnel_port",       "tunnel_checksum",
                                                         "lower_threshold", "persistence_engine"};
constexpr std::array<std::string_view, 8> kOnlyOfRoutes{"acme",         "late_binding",     "forwarded",
                                                        "idle_timeout", "maintenance_page", "max_header_size",
                                                        "max_headers",  "hash_by"};
// These keys need routes without `sni`.
constexpr std::array<std::string_view, 15> kOnlyOfHttp{"x_forwarded",
                                                       "trusted_proxies",
                                                       "merge_slashes",
                                                       "server_protocol",
                                                       "timeout",
                                                       "max_body",
                                                       "set_headers",
                                                       "add_headers",
                                                       "remove_headers",
                                                       "set_response_headers",
                                                       "add_response_headers",
                                                       "remove_response_headers",
                                                       "error_pages",
                                                       "require_client_certificate",
                                                       "rate_limit_by"};
constexpr std::array<std::string_view, 7> kSchedulersOfProxy{"rr", "wrr", "lc", "wlc", "sh", "mh", "fo"};

std::string_view hint_without_routes(std::string_view key) {
    if (key == "late_binding") return ", and clients that speak first, unlike those of SMTP or MySQL";
    if (key == "idle_timeout" || key == "timeout") return " (`stream_timeout` limits the silence of a TCP connection)";
    return key == "connect_timeout" ? " (that of keepalived is `timeout` of the check here)" : "";
}

class RouteRules {
public:
    RouteRules(const ServiceDraft& draft, Report& report) : draft_(draft), report_(report) {}

    void check() {
        check_service();
        validate_route_keys(draft_, report_);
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
        validate_route_keys(draft_, report_);
        check_direct(draft_.checks);
        for (const auto& server : draft_.servers)
            check_tcp_server(server);
        if (draft_.sorry_server) check_tcp_server(*draft_.sorry_server);
    }

    // These settings are valid for full NAT, but lvsd-proxy has no use for them.
    void check_header_by_proxy() {
        const auto warn = [this](std::string_view key) {
            if (draft_.fields.given(key))
                report_.warn(draft_.fields.place_of(key),
                             fmt::format("this `{}` has no effect, because lvsd-proxy serves `proxy_protocol`; remove "
                                         "it, or see `proxy_protocol_in_kernel`",
                                         key));
        };
        std::ranges::for_each(kNotOfTcpProxy, warn);
        warn("source_addresses");
        if (std::ranges::count(kSchedulersOfProxy, draft_.service.scheduler) == 0) warn("scheduler");
    }

    // The director may give a service with full NAT to lvsd-proxy.
    void check_fallback() {
        const auto& service = draft_.service;
        const auto is_other = [&service](const ServerDraft& each) {
            return each.address_known && each.server.address.address.family() != service.family;
        };
        const bool is_mixed =
            std::ranges::any_of(draft_.servers, is_other) || (draft_.sorry_server && is_other(*draft_.sorry_server));
        if (!is_mixed && !service.proxy_protocol_in_kernel) return;
        if (std::ranges::count(kSchedulersOfProxy, service.scheduler) != 0) return;
        report_.warn(draft_.fields.place_of("scheduler"),
                     fmt::format("`scheduler` {} acts as \"wlc\" in lvsd-proxy, which serves {}; choose one of {}",
                                 in_quotes(service.scheduler),
                                 is_mixed ? "servers of another IP version" : "this service without lvsd's IPVS module",
                                 listed(kSchedulersOfProxy, '"')));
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
            draft_.service.routes, [](const HttpRoute& route) { return !sticky_cookie(route.action).empty(); });
        for (const auto key : kOfIpvs)
            if (fields.given(key) && !(is_late && is_of_late(key)) && !(is_sticky && key == "drain_timeout"))
                report_.warn(fields.place_of(key),
                             fmt::format("`{}` has no effect on a service with `routes`; remove it", key));
        if (fields.given("passive_check") && draft_.service.passes_tls())
            report_.warn(fields.place_of("passive_check"),
                         "`passive_check` has no effect on routes with `sni`; remove it");
        if (std::ranges::count(kSchedulersOfProxy, draft_.service.scheduler) == 0)
            report_.warn(fields.place_of("scheduler"),
                         fmt::format("`scheduler` {} acts as \"wlc\" with `routes`; choose one of {}",
                                     in_quotes(draft_.service.scheduler), listed(kSchedulersOfProxy, '"')));
        for (const auto& [key, place, value] : *fields.table)
            if (draft_.service.passes_tls() &&
                (key == "server_tls" || key == "hash_by" || std::ranges::count(kOnlyOfHttp, key) != 0))
                report_.add(value.place, fmt::format("`{}` and routes with `sni` cannot be used together, because "
                                                     "lvsd-proxy does not see the requests in TLS; remove one of them",
                                                     key));
        check_tls();
        if (draft_.service.late_binding == model::LateBindingMode::on) check_once();
        check_proxy(draft_.service.proxy);
        const auto is_via = [](const Check& each) { return each.via == Via::service; };
        const auto has_via = [&is_via](const Pool& each) {
            return each.checks && std::ranges::any_of(*each.checks, is_via);
        };
        if (std::ranges::any_of(draft_.checks, is_via, &CheckDraft::check) ||
            std::ranges::any_of(draft_.service.pools, has_via))
            report_.add(fields.place_of("check"),
                        "`via = \"service\"` goes through IPVS, but lvsd-proxy serves a service with "
                        "`routes`; remove `via`");
    }

    void check_once() {
        auto service = draft_.service;
        for (const auto& each : draft_.servers)
            if (each.address_known) service.servers.push_back(each.server);
        if (const auto blocker = model::late_binding_blocker(service); !blocker.empty())
            report_.add(draft_.fields.place_of("late_binding"),
                        fmt::format("`late_binding = \"on\"` does not work with {}, because lvsd-proxy sees only the "
                                    "first bytes; remove one of them",
                                    blocker));
    }

    void check_tls() {
        const auto& service = draft_.service;
        const auto place = draft_.fields.place_of("certificates");
        if (service.passes_tls() && !service.certificates.empty())
            report_.add(place,
                        "`certificates` and routes with `sni` cannot be used together: either TLS ends here, or it is "
                        "passed through; remove one of them");
        for (const auto key : {"tls_min_version", "ciphers"})
            if (draft_.fields.given(key) && !service.ends_tls())
                report_.warn(draft_.fields.place_of(key),
                             fmt::format("`{}` has no effect without `certificates` or `acme`; remove it", key));
        if (draft_.fields.given("client_ca") && !service.ends_tls())
            report_.add(draft_.fields.place_of("client_ca"),
                        "`client_ca` needs `certificates` or `acme`; add one of them, or remove it");
        if (draft_.fields.given("client_certificate") && !draft_.fields.given("client_ca"))
            report_.add(draft_.fields.place_of("client_certificate"),
                        "`client_certificate` needs `client_ca`; add that, or remove it");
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

    const ServiceDraft& draft_;
    Report& report_;
    std::vector<Endpoint> addresses_ = addresses_of(draft_.service);
};

}  // namespace

void validate_routes(const ServiceDraft& draft, Report& report) {
    if (draft.fields.given("routes")) return RouteRules(draft, report).check();
    const auto forward = draft.service.forward;
    if (forward == Forward::proxy) RouteRules(draft, report).check_tcp_proxy();
    if (model::leaves_header_to_proxy(draft.service))
        RouteRules(draft, report).check_header_by_proxy();
    else if (forward == Forward::fullnat)
        RouteRules(draft, report).check_fallback();
    for (const auto& row : model::proxy_rows()) {
        const auto key = row.key.key;
        if (!draft.fields.given(key) || key == "allow" || key == "deny") continue;
        const auto place = draft.fields.place_of(key);
        if (key == "idle_timeout" && forward != Forward::proxy) {
            if (draft.service.proxy.idle_timeout.value_or(Duration{}) % std::chrono::seconds(1) != Duration{})
                report.add(place, "`idle_timeout` needs whole seconds in a service without `routes`; round it");
            continue;
        }
        const auto hint = hint_without_routes(key);
        const bool is_of_fullnat = key == "proxy_protocol";
        if (std::ranges::count(kOnlyOfRoutes, key) + std::ranges::count(kOnlyOfHttp, key) != 0)
            report.add(place, fmt::format("`{}` needs `routes`{}; add a route, or remove it", key, hint));
        else if (forward != Forward::proxy && !(is_of_fullnat && forward == Forward::fullnat) &&
                 !draft.fields.is_wrong("forward"))
            report.add(place,
                       fmt::format("`{}` needs `routes`{} or `forward = \"proxy\"`{}; add one of them, or remove it",
                                   key, is_of_fullnat ? ", `forward = \"fullnat\"`" : "", hint));
    }
}

}  // namespace lvs::config
