// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/model/data_plane.hpp"

#include "lvsd/model/model.hpp"

namespace lvs::model {

DataPlane resolve_plane(const VirtualService& service, bool has_other_family) {
    if (!service.routes.empty()) {
        if (service.routes.front().match.passes_tls()) return TlsPlane{};
        return HttpPlane{};
    }
    if (service.forward == Forward::proxy) return TcpPlane{};
    if (service.forward != Forward::fullnat) return IpvsPlane{};
    if (has_other_family) return TcpPlane{Fallback::other_family};
    const auto header = service.proxy.proxy_protocol;
    if (header != ProxyProtocol::off && !service.proxy_protocol_in_kernel) return TcpPlane{Fallback::proxy_protocol};
    return IpvsPlane{header};
}

DataPlane with_stock_module(const DataPlane& plane) {
    if (kernel_header_of(plane) == ProxyProtocol::off) return plane;
    return TcpPlane{Fallback::stock_module};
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
        case Fallback::none:
            break;
    }
    return {};
}

}  // namespace lvs::model
