// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/proxied_check.hpp"

#include <algorithm>
#include <array>

namespace lvs::model {
namespace {

// These kinds have no TCP connection, or one that begins in plain text by their protocol.
constexpr std::array<std::string_view, 7> kNeverEncrypted{"udp", "icmp", "dns", "script", "file", "mysql", "postgres"};

bool speaks_http(const Check& check) {
    return check.kind == "http" || check.kind == "https";
}

bool may_be_encrypted(const Check& check) {
    if (std::ranges::count(kNeverEncrypted, check.kind) != 0 || check.params.contains("starttls")) return false;
    const auto* tls = param<bool>(check.params, "tls");
    return tls == nullptr || *tls;
}

// With "${host}" each client chooses the name, so only the check's own `host` can stand for one.
void inherit_name(Params& params, const ServerTls& tls, const RealServer& server) {
    if (tls.name == "${host}") {
        if (!params.contains("host")) params.emplace(kAnyName, true);
    } else if (!tls.name.empty()) {
        params.emplace("server_name", tls.name);
    } else {
        params.emplace("server_name", server.host.empty() ? to_string(server.address.address) : server.host);
    }
}

// If the route has only one host, "${host}" is that name. `route` may be null.
ServerTls with_known_host(ServerTls tls, const HttpRoute* route) {
    if (tls.name != "${host}" || route == nullptr) return tls;

    const auto hosts = host_patterns(route->match);
    const bool is_one_name = hosts.size() == 1 && !hosts.front().empty() && !hosts.front().starts_with('*');
    if (is_one_name) tls.name = hosts.front();
    return tls;
}

void inherit_tls(Params& params, const ServerTls& tls, const RealServer& server) {
    params.emplace("tls", true);
    params.emplace(kIsProxied, true);

    if (tls.certificate.text && !params.contains("certificate")) {
        params.emplace("certificate", tls.certificate);
        if (tls.key.text) params.emplace("key", tls.key);
    }
    if (tls.ca.text) params.emplace("ca", tls.ca);

    // A check with `verify` asks a question of its own, and so has its own default for the name.
    if (params.contains("verify")) return;
    params.emplace("verify", tls.verify != Verify::none);

    if (params.contains("server_name")) return;
    if (tls.verify == Verify::ca) params.emplace(kAnyName, true);
    inherit_name(params, tls, server);
}

}  // namespace

ProxiedConnections::ProxiedConnections(const VirtualService& service)
    : service_(service), first_routes_(service.pools.size()) {
    for (const auto& route : service.routes) {
        const auto* to = std::get_if<ToPool>(&route.action);
        if (to != nullptr && first_routes_.at(to->pool) == nullptr) first_routes_[to->pool] = &route;
    }
}

Check ProxiedConnections::adapt(Check check, const RealServer& server, std::optional<std::size_t> pool) const {
    const bool goes_elsewhere = check.address.value_or(server.address.address) != server.address.address ||
                                check.port.value_or(server.address.port) != server.address.port;
    if (goes_elsewhere || !service_.runs_on(Planes::tcp | Planes::http)) return check;

    const auto* route = pool ? first_routes_.at(*pool) : nullptr;
    const auto& settings = route == nullptr ? service_.route_settings : route->settings;

    if (speaks_http(check) && service_.runs_on(Planes::http)) {
        check.params.emplace(kIsProxied, true);
        if (settings.server_protocol == ServerProtocol::http2) check.params.emplace("http", std::string("2"));
    }
    if (settings.tls.is_on && may_be_encrypted(check))
        inherit_tls(check.params, with_known_host(settings.tls, route), server);
    return check;
}

}  // namespace lvs::model
