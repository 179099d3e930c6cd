// SPDX-License-Identifier: GPL-2.0-or-later
//
// The data plane of a service: the program that carries its connections, and how much of them it reads.
//
// lvsd/config resolves it from the file with resolve_plane(), and validates the service after that. Each director then
// adapts it to its host with plane_on_host().
//
// A service without `forward` uses full NAT. If it is a TCP service, lvsd-proxy serves it wherever the kernel cannot do
// that as the host is now. Either way the servers need no change, and see an address of the director.
#pragma once

#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/config/model/words.hpp"

namespace lvs::model {

// A set of data planes.
enum class Planes : std::uint8_t {
    ipvs = 1,
    tcp = 2,
    tls = 4,
    http = 8,
    layer4 = ipvs | tcp,  // the service has one list of servers
    layer7 = tls | http,  // the service has routes
    proxy = tcp | layer7,
    any = ipvs | proxy,
};
[[nodiscard]] constexpr Planes operator|(Planes a, Planes b) {
    return static_cast<Planes>(static_cast<unsigned>(a) | static_cast<unsigned>(b));
}

// Whether the two sets have a data plane in common.
[[nodiscard]] constexpr bool intersect(Planes a, Planes b) {
    return (static_cast<unsigned>(a) & static_cast<unsigned>(b)) != 0;
}

// Why lvsd-proxy serves a service in place of full NAT.
enum class Fallback : std::uint8_t {
    none,
    other_family,
    proxy_protocol,
    stock_module,
    // The others apply only to a service without `forward`.
    local_address,
    no_ipvs,
    no_privilege,
    no_nftables,
    no_forwarding,
    loopback_server,
    already_proxied,
};

struct IpvsPlane {
    static constexpr Planes kPlane = Planes::ipvs;
    ProxyProtocol header = ProxyProtocol::off;  // our module writes it
    bool is_optional = false;                   // the file names no method, and lvsd-proxy can serve the service, too
    friend bool operator==(const IpvsPlane&, const IpvsPlane&) = default;
};
struct TcpPlane {  // lvsd-proxy passes each connection on, without reading it
    static constexpr Planes kPlane = Planes::tcp;
    Fallback fallback = Fallback::none;
    friend bool operator==(const TcpPlane&, const TcpPlane&) = default;
};
struct TlsPlane {  // lvsd-proxy reads the server name, and passes TLS through
    static constexpr Planes kPlane = Planes::tls;
    friend bool operator==(const TlsPlane&, const TlsPlane&) = default;
};
struct HttpPlane {
    static constexpr Planes kPlane = Planes::http;
    friend bool operator==(const HttpPlane&, const HttpPlane&) = default;
};
using DataPlane = std::variant<IpvsPlane, TcpPlane, TlsPlane, HttpPlane>;

struct VirtualService;

// The properties of a service's servers that decide its data plane.
struct ServerTraits {
    bool has_other_family = false;  // the servers do not have exactly the IP versions of the service
    bool has_other_method = false;  // a server has another `forward` than the service
};

// The IPVS module of a host. It is unknown until one has been loaded.
enum class IpvsModule : std::uint8_t { unknown, stock, ours };

// The things besides the module that full NAT may need from a host.
struct HostAbilities {
    bool may_use_ipvs = false;  // lvsd has CAP_NET_ADMIN, outside of any user namespace
    bool has_nftables = false;  // nft(8) is installed
    bool forwards4 = false;
    bool forwards6 = false;
    friend bool operator==(const HostAbilities&, const HostAbilities&) = default;
};

// Returns the data plane that the file gives the service. It does not read `service.servers`.
[[nodiscard]] DataPlane resolve_plane(const VirtualService& service, ServerTraits servers = {});

// Returns the data plane of the service on one host. `service.plane` must be the result of resolve_plane().
// That plane stays, unless the host cannot serve it and lvsd-proxy may: the result is then a TcpPlane with the reason.
[[nodiscard]] DataPlane plane_on_host(const VirtualService& service, IpvsModule module, const HostAbilities& host);

// Returns the data plane on a host that has the kernel's own IPVS module. That is `plane`, unless our module would
// write a PROXY header: then it is a TcpPlane with Fallback::stock_module.
[[nodiscard]] DataPlane with_stock_module(const DataPlane& plane);

// Whether lvsd-proxy could listen for the service: it has TCP, and addresses with a port.
[[nodiscard]] bool suits_proxy(const VirtualService& service);

// Returns the keys that the service sets and that act in IPVS, but not on its present data plane. The list is empty for
// a service in IPVS.
[[nodiscard]] std::vector<std::string_view> ignored_ipvs_keys(const VirtualService& service);

// Whether the service runs in IPVS, but may fall back to lvsd-proxy (IpvsPlane::is_optional).
[[nodiscard]] bool is_ipvs_optional(const DataPlane& plane);

// Returns the set that has only this data plane.
[[nodiscard]] Planes kind_of(const DataPlane& plane);

// Returns why lvsd-proxy serves the service in place of full NAT, or Fallback::none if it does not.
[[nodiscard]] Fallback fallback_of(const DataPlane& plane);

// Returns the version of the PROXY header that our IPVS module writes. It is `off` for a service in lvsd-proxy.
[[nodiscard]] ProxyProtocol kernel_header_of(const DataPlane& plane);

// Returns a clause that follows "because". It is empty for Fallback::none.
[[nodiscard]] std::string_view reason_of(Fallback fallback);

}  // namespace lvs::model
