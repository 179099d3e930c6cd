// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/hidden_clients.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <vector>

namespace lvs::preflight {
namespace {

struct TrustingProtocol {
    std::set<std::uint16_t> ports;
    bool needs_tcp = false;
    std::string_view check_kind{};
    std::string_view danger;
};

const std::array kTrustingProtocols{
    TrustingProtocol{.ports = {25, 465, 587},
                     .needs_tcp = true,
                     .check_kind = "smtp",
                     .danger = "a mail server that trusts this address is an open relay"},
    TrustingProtocol{
        .ports = {53, 853}, .check_kind = "dns", .danger = "a DNS server that trusts this address is an open resolver"},
    TrustingProtocol{.ports = {5060, 5061}, .danger = "a SIP server that trusts this address relays anybody's calls"}};

// True if any client can reach a server, and neither a header nor `transparent` gives the server its address.
bool admits_anonymous_clients(const model::VirtualService& service) {
    const auto& proxy = service.proxy;
    if (service.runs_on(model::Planes::http) || proxy.transparent || proxy.rules.allow.is_given()) return false;
    if (service.runs_on(model::Planes::layer4)) return proxy.proxy_protocol == model::ProxyProtocol::off;

    return std::ranges::any_of(service.routes, [&proxy](const model::HttpRoute& route) {
        const auto header = route.settings.proxy_protocol.value_or(proxy.proxy_protocol);
        return takes_servers(route) && !route.rules.allow.is_given() && header == model::ProxyProtocol::off;
    });
}

// Returns the servers to which the director connects from an address of its own.
std::vector<const model::RealServer*> servers_behind_source_nat(const model::VirtualService& service) {
    std::vector<const model::RealServer*> servers;
    const auto add = [&](const model::RealServer& server) {
        if (service.runs_on(model::Planes::proxy) || server.forward == model::Forward::fullnat)
            servers.push_back(&server);
    };

    std::ranges::for_each(service.servers, add);
    if (service.sorry_server) add(*service.sorry_server);
    if (service.added_servers) add(*service.added_servers);
    return servers;
}

bool carries(const model::VirtualService& service, const std::vector<const model::RealServer*>& servers,
             const TrustingProtocol& protocol) {
    if (protocol.needs_tcp && !service.fwmark && !service.has(model::Protocol::tcp)) return false;

    // A service with port 0 takes all ports.
    for (const auto& own : service.ports) {
        const auto is_own = [&own](std::uint16_t port) {
            return own.contains(own.protocol, {own.first.address, port});
        };
        if (own.first.port == 0 || std::ranges::any_of(protocol.ports, is_own)) return true;
    }

    return std::ranges::any_of(servers, [&protocol](const model::RealServer* server) {
        return protocol.ports.contains(server->address.port) ||
               std::ranges::count(server->checks, protocol.check_kind, &model::Check::kind) != 0;
    });
}

}  // namespace

std::optional<std::string> hidden_clients_warning(const model::VirtualService& service) {
    const auto servers = servers_behind_source_nat(service);
    if (servers.empty() || !admits_anonymous_clients(service)) return std::nullopt;

    std::vector<std::string_view> dangers;
    for (const auto& protocol : kTrustingProtocols)
        if (carries(service, servers, protocol)) dangers.push_back(protocol.danger);
    if (dangers.empty()) return std::nullopt;

    const bool can_send_header = suits_proxy(service);
    return fmt::format(
        "[virtual_service.{}]: the servers see the director's address for all clients, and {}; "
        "{}, or name the clients in `allow`; see forwarding.md",
        service.name, fmt::join(dangers, ", and "),
        can_send_header ? "set `proxy_protocol` and let the servers read it" : "set `forward` to \"dr\" or \"nat\"");
}

}  // namespace lvs::preflight
