// SPDX-License-Identifier: GPL-2.0-or-later
//
// Validates a service for its data plane, and for the one that it gets on a host without our IPVS module. The rows say
// where each key applies; PlaneRules has the rules for values.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/config/model/late_binding.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

bool may_skip(const GivenKey& key) {
    return key.is_inherited && key.scope->is_skippable;
}

// Ends a clause such as "`tunnel` has no effect".
struct PlanePhrase {
    std::string operator()(const IpvsPlane& /*plane*/) const { return "in IPVS"; }
    std::string operator()(const TlsPlane& /*plane*/) const { return "on routes with `sni`"; }
    std::string operator()(const HttpPlane& /*plane*/) const { return "on a service with `routes`"; }
    std::string operator()(const TcpPlane& plane) const {
        if (plane.fallback == Fallback::none) return "with `forward = \"proxy\"`";
        if (plane.fallback == Fallback::stock_module)
            return "in lvsd-proxy, which serves this service without lvsd's IPVS module";
        return fmt::format("in lvsd-proxy, which serves this service because {}", reason_of(plane.fallback));
    }
};

std::string misplaced_key(const GivenKey& key, const DataPlane& plane) {
    const auto& scope = *key.scope;
    const auto advice = scope.advice.empty() ? "" : fmt::format(" ({})", scope.advice);
    if (!scope.is_strict)
        return fmt::format("`{}` has no effect {}{}; remove it", key.name, std::visit(PlanePhrase{}, plane), advice);

    if (!intersect(scope.planes, Planes::layer7))
        return fmt::format("`{}` and `routes` cannot be used together{}; remove one of them", key.name, advice);
    if (kind_of(plane) == Planes::tls)
        return fmt::format(
            "`{}` and routes with `sni` cannot be used together, because lvsd-proxy does not see the requests in "
            "TLS{}; remove one of them",
            key.name, advice);
    if (intersect(scope.planes, Planes::tcp))
        return fmt::format("`{}` needs `routes` or `forward = \"proxy\"`{}; add one of them, or remove it", key.name,
                           advice);
    return fmt::format("`{}` needs `routes`{}; add a route, or remove it", key.name, advice);
}

void check_scopes(const std::vector<GivenKey>& keys, const VirtualService& service, Report& report) {
    for (const auto& key : keys) {
        if (key.scope->includes(service)) continue;
        // A fallback is not what the file has asked for, so there a default gets its warning, too.
        if (!key.scope->is_strict && may_skip(key) && fallback_of(service.plane) == Fallback::none) continue;

        if (key.scope->is_strict && key.is_inherited)
            report.add(key.place, fmt::format("[virtual_service.{}] inherits `{}`, which does not work {}; move it "
                                              "into the services that need it",
                                              service.name, key.name, std::visit(PlanePhrase{}, service.plane)));
        else if (key.scope->is_strict)
            report.add(key.place, misplaced_key(key, service.plane));
        else if (!report.has_error_at(key.place))
            report.warn(key.place, misplaced_key(key, service.plane));
    }
}

// `service` is that of the draft, on one of its planes.
void check_scopes(const ServiceDraft& draft, const VirtualService& service, Report& report) {
    check_scopes(plane_keys(model::service_members(), draft.fields), service, report);
    for (const auto& server : draft.servers)
        check_scopes(server.keys, service, report);
    if (draft.sorry_server) check_scopes(draft.sorry_server->keys, service, report);
    check_scopes(draft.added_servers.keys, service, report);

    for (std::size_t i = 0; i < draft.routes.size(); ++i) {
        const auto& route = draft.routes[i];
        const bool is_like_first = service.routes[i].match.passes_tls() == service.routes.front().match.passes_tls();
        if (is_like_first && !route.is_wrong("sni"))
            check_scopes(plane_keys(model::http_route_members(), route), service, report);
    }
}

class PlaneRules {
public:
    PlaneRules(const ServiceDraft& draft, const DataPlane& plane, Report& report)
        : draft_(draft), report_(report), here_(std::visit(PlanePhrase{}, plane)) {}

    void operator()(const IpvsPlane& plane) {
        check_tunnels();
        if (plane.is_optional) check_tcp_servers();
        if (draft_.service.proxy.idle_timeout.value_or(Duration{}) % std::chrono::seconds(1) != Duration{})
            report_.add(draft_.fields.place_of("idle_timeout"),
                        "`idle_timeout` needs whole seconds in a service without `routes`; round it");
    }

    void operator()(const TcpPlane& plane) {
        const auto& fields = draft_.fields;
        const bool is_asked = plane.fallback == Fallback::none;
        const bool is_certain = plane.fallback != Fallback::stock_module;
        check_scheduler(is_certain);
        check_via(is_asked);
        if (!is_certain) return;  // the service has passed the rules of IPVS

        if (is_asked) check_listener("`forward = \"proxy\"`");  // validate_full_nat() does it for a fallback
        if (!is_asked && fields.given("idle_timeout") && fields.given("stream_timeout"))
            report_.add(fields.place_of("idle_timeout"),
                        fmt::format("`idle_timeout` means `stream_timeout` {}; remove one of them", here_));
        check_settings();
        check_tcp_servers();
    }

    void operator()(const TlsPlane& /*plane*/) { check_routes(); }
    void operator()(const HttpPlane& /*plane*/) { check_routes(); }

private:
    [[nodiscard]] bool is_inherited(std::string_view key) const {
        const auto* entry = find(*draft_.fields.table, key);
        return entry != nullptr && entry->is_inherited;
    }

    void check_tunnels() {
        const std::string message =
            "the keys of a tunnel have no effect without `forward = \"tun\"`; add that, or remove them";
        const auto& service = draft_.service;
        bool is_used = service.forward == Forward::tun;
        const auto check = [&](const ServerDraft& each) {
            const auto& tunnel = each.server.tunnel;
            if (each.server.forward == Forward::tun)
                is_used = true;
            else if (each.forward_known && tunnel != service.tunnel && tunnel != Tunnel{})
                report_.warn(each.place, message);
        };

        std::ranges::for_each(draft_.servers, check);
        if (draft_.sorry_server) check(*draft_.sorry_server);
        is_used |= draft_.added_servers.server.forward == Forward::tun;
        if (!is_used && service.tunnel != Tunnel{}) report_.warn(draft_.fields.place_of("tunnel"), message);
    }

    void check_routes() {
        check_listener("`routes`");
        check_scheduler(false);
        check_via(true);
        if (draft_.service.late_binding == model::LateBindingMode::on) check_once();
        check_settings();
    }

    void check_settings() {
        check_tls();
        check_proxy(draft_.service.proxy);
        validate_route_keys(draft_, report_);
    }

    void check_listener(std::string_view setting) {
        const auto& fields = draft_.fields;
        if (fields.given("fwmark"))
            report_.add(
                fields.place_of("fwmark"),
                fmt::format("{} needs `address` instead of `fwmark`, because clients connect to lvsd-proxy itself",
                            setting));
        const auto& service = draft_.service;
        const bool is_default_tcp = service.default_protocol == Protocol::tcp;
        if (service.ports.empty() ? !is_default_tcp : !service.has_only(Protocol::tcp))
            report_.add(fields.place_of(is_default_tcp ? "addresses" : "protocol"),
                        fmt::format("{} works with `protocol = \"tcp\"` only; remove one of them", setting));
    }

    void check_scheduler(bool is_strict) {
        if (std::ranges::count(kProxySchedulers, draft_.service.scheduler) != 0) return;

        const auto place = draft_.fields.place_of("scheduler");
        const auto name = in_quotes(draft_.service.scheduler);
        const auto known = listed(kProxySchedulers, '"');
        if (is_strict && is_inherited("scheduler"))
            report_.add(place, fmt::format("[virtual_service.{}] inherits `scheduler` {}, which does not work {}; give "
                                           "that service its own `scheduler`, one of {}",
                                           draft_.service.name, name, here_, known));
        else if (is_strict)
            report_.add(place, fmt::format("`scheduler` is {}, expected one of {} {}", name, known, here_));
        else
            report_.warn(place, fmt::format("`scheduler` {} acts as \"wlc\" {}; choose one of {}", name, here_, known));
    }

    void check_via(bool is_strict) {
        const auto message =
            fmt::format("`via = \"service\"` goes through IPVS, so it has no effect {}; remove `via`", here_);
        const auto check = [&](const std::vector<CheckDraft>& checks) {
            for (const auto& each : checks) {
                if (each.check.via != Via::service) continue;
                if (is_strict)
                    report_.add(each.place, message);
                else
                    report_.warn(each.place, message);
            }
        };

        check(draft_.checks);
        for (const auto& server : draft_.servers)
            if (server.checks) check(*server.checks);
        if (draft_.sorry_server && draft_.sorry_server->checks) check(*draft_.sorry_server->checks);
        if (draft_.added_servers.checks) check(*draft_.added_servers.checks);

        const auto& service = draft_.service;
        for (std::size_t i = 0; i < draft_.routes.size(); ++i) {
            const auto* pool = pool_of(service, service.routes[i]);
            if (pool == nullptr || !pool->checks || !pool->servers.empty()) continue;  // its servers have its checks
            if (std::ranges::count(*pool->checks, Via::service, &Check::via) != 0)
                report_.add(draft_.routes[i].place, message);
        }
    }

    void check_tcp_servers() {
        for (const auto& server : draft_.servers)
            check_tcp_server(server);
        if (draft_.sorry_server) check_tcp_server(*draft_.sorry_server);
    }

    void check_tcp_server(const ServerDraft& draft) {
        const auto& server = draft.server;
        if (draft.forward_known && server.forward != forward_of(draft_.service))
            report_.add(draft.place, fmt::format("a server cannot have `forward = \"{}\"` {}; remove it",
                                                 to_string(server.forward), here_));

        if (!draft.address_known || addresses_.empty()) return;
        if (server.address.port == 0 && addresses_.front().port != 0)
            report_.add(draft.place, "a server cannot have port 0, expected a port from 1 to 65535 or none");

        // Only this name has an address that is known without a lookup (RFC 6761, 6.3).
        if (!server.host.empty() && server.host != "localhost") return;
        const auto loopback = IpAddress::parse(server.address.address.is_v4() ? "127.0.0.1" : "::1");
        const auto address = server.host.empty() ? server.address.address : *loopback;
        if (model::leads_back(addresses_, {address, server.address.port}, server.follows_port))
            report_.add(draft.place, fmt::format("server {} is this service itself; give one of them another port",
                                                 written_address(server)));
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
        for (const auto key : {"tls_min_version", "ciphers"})
            if (draft_.fields.given(key) && !is_inherited(key) && !service.ends_tls())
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
    std::string here_;  // from PlanePhrase
    std::vector<Endpoint> addresses_ = addresses_of(draft_.service);
};

}  // namespace

std::vector<GivenKey> plane_keys(const Members& members, const Fields& fields) {
    std::vector<GivenKey> out;
    for (const auto& entry : *fields.table) {
        const auto* row = members.find(entry.key);
        if (row == nullptr) continue;
        const auto& scope = members.access(*row).scope;
        if (scope.planes != Planes::any) out.push_back({row->key, &scope, entry.value.place, entry.is_inherited});
    }
    return out;
}

std::shared_ptr<const Value> without_foreign_defaults(const ServiceDraft& draft) {
    std::shared_ptr<Value> out;
    for (const auto& key : plane_keys(model::service_members(), draft.fields)) {
        if (!key.scope->is_strict || !may_skip(key) || key.scope->includes(draft.service)) continue;
        if (!out) out = std::make_shared<Value>(Value{draft.fields.place, *draft.fields.table});
        std::erase_if(std::get<Table>(out->data), [&key](const Entry& each) { return each.key == key.name; });
    }
    return out;
}

void validate_key_scopes(const ServiceDraft& draft, Report& report) {
    if (draft.fields.is_wrong("forward")) return;  // the plane is not known
    check_scopes(draft, draft.service, report);
    const auto other = with_stock_module(draft.service.plane);
    if (other == draft.service.plane) return;
    auto service = draft.service;
    service.plane = other;
    check_scopes(draft, service, report);
}

void validate_plane(const ServiceDraft& draft, Report& report) {
    const auto& plane = draft.service.plane;
    std::visit(PlaneRules(draft, plane, report), plane);
    const auto other = with_stock_module(plane);
    if (other != plane) std::visit(PlaneRules(draft, other, report), other);
}

}  // namespace lvs::config
