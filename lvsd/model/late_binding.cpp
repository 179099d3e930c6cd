// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/model/late_binding.hpp"

#include "lvsd/model/tcp_proxy.hpp"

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
    const bool is_per_request = !service.passes_tls() && &rules != &service.proxy.rules;
    return rules.filters_clients() && is_per_request ? "`allow` or `deny` in a route" : "";
}

}  // namespace

bool decides_once(const VirtualService& service) {
    if (!service.has_routes()) return false;
    return service.late_binding == LateBindingMode::automatic ? service.passes_tls()
                                                              : service.late_binding == LateBindingMode::on;
}

std::string_view late_binding_blocker(const VirtualService& service) {
    const auto has_limit = [](const RealServer& server) { return server.upper_threshold != 0; };
    if (!service.certificates.empty()) return "`certificates`";
    if (service.acme) return "`acme`";
    if (service.proxy.proxy_protocol != ProxyProtocol::off) return "`proxy_protocol`";
    if (!service.proxy.proxy_protocol_from.empty()) return "`proxy_protocol_from`";
    if (has_wildcard(service)) return "\"*\" as its address";
    if (service.proxy.forwarded) return "`forwarded`";
    if (service.proxy.transparent) return "`transparent`";
    if (std::ranges::any_of(service.servers, has_limit)) return "`upper_threshold`";
    if (service.proxy.max_client_connections != 0) return "`max_client_connections`";
    if (service.proxy.trusted_proxies.is_given()) return "`trusted_proxies`";
    if (service.persistence) return "`persistence`";
    if (const auto key = blocker_in(service, service.proxy.rules); !key.empty()) return key;
    for (const auto& route : service.routes) {
        if (const auto key = blocker_in(service, route.rules); !key.empty()) return key;
        if (fixed_status(route.action) >= 400) return "`respond`";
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

bool is_likely_gateway(const Config& config, const VirtualService& service, std::span<const Prefix> own) {
    const auto is_gateway = [&service](const Prefix& network) {
        return !contains(network, std::get<Endpoint>(service.match).address) &&
               std::ranges::any_of(service.servers, [&network](const RealServer& server) {
                   return contains(network, server.address.address);
               });
    };
    const auto has_gateway = [&](const VirtualRouter& router) {
        return std::ranges::any_of(router.addresses, is_gateway);
    };
    const bool is_in_cluster = !config.routers.empty() || service.announce != Announce::never;
    return is_in_cluster ? std::ranges::any_of(config.routers, has_gateway) : std::ranges::any_of(own, is_gateway);
}

}  // namespace lvs::model
