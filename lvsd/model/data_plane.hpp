// SPDX-License-Identifier: GPL-2.0-or-later
//
// The data plane of a service: the program that carries its connections, and how much of them it reads.
//
// lvsd/config resolves it from the file, and validates the service after that. One fact of the host can still change it:
// the IPVS module. So lvsd/config also validates the result of with_stock_module(), and a director chooses one of the two.
#pragma once

#include <cstdint>
#include <string_view>
#include <variant>

#include "lvsd/model/words.hpp"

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
[[nodiscard]] constexpr bool intersect(Planes a, Planes b) {
    return (static_cast<unsigned>(a) & static_cast<unsigned>(b)) != 0;
}

// Why lvsd-proxy serves a service with `forward = "fullnat"`.
enum class Fallback : std::uint8_t { none, other_family, proxy_protocol, stock_module };

struct IpvsPlane {
    static constexpr Planes kPlane = Planes::ipvs;
    ProxyProtocol header = ProxyProtocol::off;  // our module writes it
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

// The data plane that the file gives the service. `has_other_family`: a server has another IP version than the service.
[[nodiscard]] DataPlane resolve_plane(const VirtualService& service, bool has_other_family);
// The data plane on a host that has the kernel's own IPVS module.
[[nodiscard]] DataPlane with_stock_module(const DataPlane& plane);

[[nodiscard]] Planes kind_of(const DataPlane& plane);
[[nodiscard]] Fallback fallback_of(const DataPlane& plane);
[[nodiscard]] ProxyProtocol kernel_header_of(const DataPlane& plane);
[[nodiscard]] std::string_view reason_of(Fallback fallback);  // a clause that follows "because"

}  // namespace lvs::model
