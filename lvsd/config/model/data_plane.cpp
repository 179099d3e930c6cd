// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/data_plane.hpp"

#include "lvsd/config/model/keys.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::model {
namespace {

// IPVS has no wildcard, and passes no client of a loopback address to another host.
bool has_local_address(const VirtualService& service) {
    return std::ranges::any_of(addresses_of(service), [](const Endpoint& each) {
        return each.address.is_unspecified() || each.address.is_loopback();
    });
}

bool has_loopback_server(const VirtualService& service) {
    const auto is_loopback = [](const RealServer& server) { return server.address.address.is_loopback(); };
    return std::ranges::any_of(service.servers, is_loopback) ||
           (service.sorry_server && is_loopback(*service.sorry_server));
}

// Returns why the kernel of this host cannot do full NAT for the service, or Fallback::none if it can.
Fallback full_nat_blocker(const VirtualService& service, IpvsModule module, const HostAbilities& host) {
    if (module == IpvsModule::unknown) return Fallback::no_ipvs;
    if (!host.may_use_ipvs) return Fallback::no_privilege;
    if (service.proxy.rules.filters_clients() && !host.has_nftables) return Fallback::no_nftables;
    if (module == IpvsModule::ours) return Fallback::none;

    // The kernel's module does only NAT. nftables replaces the source, and the responses are forwarded.
    if (has_loopback_server(service)) return Fallback::loopback_server;
    if (!host.has_nftables) return Fallback::no_nftables;
    const bool forwards =
        (host.forwards4 || !service.has(Family::ipv4)) && (host.forwards6 || !service.has(Family::ipv6));
    return forwards ? Fallback::none : Fallback::no_forwarding;
}

}  // namespace

DataPlane resolve_plane(const VirtualService& service, ServerTraits servers) {
    if (!service.routes.empty()) {
        if (service.routes.front().match.passes_tls()) return TlsPlane{};
        return HttpPlane{};
    }
    if (service.forward == Forward::proxy) return TcpPlane{};
    if (forward_of(service) != Forward::fullnat) return IpvsPlane{};

    const bool is_optional = !service.forward && !servers.has_other_method && suits_proxy(service);
    if (is_optional && has_local_address(service)) return TcpPlane{Fallback::local_address};
    if (servers.has_other_family) return TcpPlane{Fallback::other_family};

    const auto header = service.proxy.proxy_protocol;
    if (header != ProxyProtocol::off && !service.proxy_protocol_in_kernel) return TcpPlane{Fallback::proxy_protocol};
    return IpvsPlane{.header = header, .is_optional = is_optional};
}

DataPlane plane_on_host(const VirtualService& service, IpvsModule module, const HostAbilities& host) {
    const auto plane = module == IpvsModule::stock ? with_stock_module(service.plane) : service.plane;
    if (!is_ipvs_optional(plane)) return plane;

    const auto blocker = full_nat_blocker(service, module, host);
    if (blocker == Fallback::none) return plane;
    return TcpPlane{blocker};
}

DataPlane with_stock_module(const DataPlane& plane) {
    if (kernel_header_of(plane) == ProxyProtocol::off) return plane;
    return TcpPlane{Fallback::stock_module};
}

bool suits_proxy(const VirtualService& service) {
    return service.has_only(Protocol::tcp) && std::ranges::none_of(service.ports, &VirtualPorts::is_all_ports) &&
           count_ports(service) <= kMaxEntries;
}

std::vector<std::string_view> ignored_ipvs_keys(const VirtualService& service) {
    if (service.runs_on(Planes::ipvs)) return {};

    std::vector<std::string_view> keys;
    const auto& rows = service_members();
    for (const auto& key : rows.keys()) {
        const auto& access = rows.access(key);
        const bool is_ignored = intersect(access.scope.planes, Planes::ipvs) && !access.scope.includes(service);
        if (is_ignored && access.get != nullptr && access.get(&service) != access.get(rows.defaults()))
            keys.push_back(key.key);
    }

    const auto is_checked_via_ipvs = [](const RealServer& server) {
        return std::ranges::count(server.checks, Via::service, &Check::via) != 0;
    };
    if (std::ranges::any_of(service.servers, is_checked_via_ipvs)) keys.emplace_back("via");
    if (std::ranges::count(kProxySchedulers, service.scheduler) == 0) keys.emplace_back("scheduler");
    return keys;
}

bool is_ipvs_optional(const DataPlane& plane) {
    const auto* kernel = std::get_if<IpvsPlane>(&plane);
    return kernel != nullptr && kernel->is_optional;
}

Planes kind_of(const DataPlane& plane) {
    return std::visit([]<class Plane>(const Plane&) { return Plane::kPlane; }, plane);
}

Fallback fallback_of(const DataPlane& plane) {
    const auto* tcp = std::get_if<TcpPlane>(&plane);
    return tcp != nullptr ? tcp->fallback : Fallback::none;
}

ProxyProtocol kernel_header_of(const DataPlane& plane) {
    const auto* kernel = std::get_if<IpvsPlane>(&plane);
    return kernel != nullptr ? kernel->header : ProxyProtocol::off;
}

std::string_view reason_of(Fallback fallback) {
    switch (fallback) {
        case Fallback::other_family:
            return "a server has another IP version";
        case Fallback::proxy_protocol:
            return "it has `proxy_protocol`";
        case Fallback::stock_module:
            return "only lvsd's IPVS module can send the PROXY header";
        case Fallback::local_address:
            return "it has a wildcard or loopback address";
        case Fallback::no_ipvs:
            return "the kernel has no IPVS module loaded";
        case Fallback::no_privilege:
            return "lvsd runs without the privilege to use IPVS";
        case Fallback::no_nftables:
            return "nftables is not installed";
        case Fallback::no_forwarding:
            return "the kernel's IPVS module needs IP forwarding, which is off";
        case Fallback::loopback_server:
            return "the kernel's IPVS module cannot reach a server on a loopback address";
        case Fallback::already_proxied:
            return "IPVS could not do so earlier (to move it there, set `forward = \"fullnat\"`)";
        case Fallback::none:
            break;
    }
    return {};
}

}  // namespace lvs::model
