// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/late_binding.hpp"

#include "lvsd/config/model/keys.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::model {
namespace {

bool has_nat_servers(const VirtualService& service) {
    const auto fits = [&service](const RealServer& server) {
        return is_nat(server.forward) && server.address.address.family() == service.family;
    };
    return std::ranges::all_of(service.servers, fits) && (!service.sorry_server || fits(*service.sorry_server));
}

// Later requests of a bound connection would get past the rules. The address of a TLS client never changes.
std::string_view blocker_in(const VirtualService& service, const Rules& rules) {
    if (!rules.rate_limit.rate.empty()) return "`rate_limit`";
    if (rules.basic_auth.is_given()) return "`basic_auth`";
    const bool is_per_request = !service.runs_on(Planes::tls) && &rules != &service.proxy.rules;
    return rules.filters_clients() && is_per_request ? "`allow` or `deny` in a route" : "";
}

}  // namespace

bool decides_once(const VirtualService& service) {
    return service.late_binding == LateBindingMode::on && service.runs_on(Planes::layer7);
}

std::string late_binding_blocker(const VirtualService& service) {
    const auto& rows = service_members();
    for (const auto& key : rows.keys()) {
        const auto& access = rows.access(key);
        if (access.scope.blocks_late_binding && access.get(&service) != access.get(rows.defaults()))
            return '`' + std::string(key.key) + '`';
    }

    const auto has_limit = [](const RealServer& server) { return server.upper_threshold != 0; };
    if (has_wildcard(service)) return "\"*\" as its address";
    if (service.is_dual_stack()) return "addresses of both IP versions";
    if (std::ranges::any_of(service.servers, has_limit)) return "`upper_threshold`";
    if (const auto key = blocker_in(service, service.proxy.rules); !key.empty()) return std::string(key);

    for (const auto& route : service.routes) {
        if (const auto key = blocker_in(service, route.rules); !key.empty()) return std::string(key);
        if (fixed_status(route.action) >= 400) return "`respond`";
        if (!route.match.servers_up.empty()) return "`servers_up`";
        if (route.settings.proxy_protocol.value_or(ProxyProtocol::off) != ProxyProtocol::off) return "`proxy_protocol`";
    }

    for (const auto& pool : service.pools) {
        if (pool.group.persistence) return "`persistence`";
        if (pool.scheduler.ends_with("lc")) return "a `scheduler` that counts connections";
    }
    return has_nat_servers(service) ? "" : "a server without NAT or of another IP version";
}

bool may_bind_late(const VirtualService& service) {
    return decides_once(service) && late_binding_blocker(service).empty();
}

}  // namespace lvs::model
