// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/proxied_check.hpp"

#include <algorithm>
#include <array>

#include "lvsd/config/model/pools.hpp"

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

ProxiedConnections::ProxiedConnections(const VirtualService& service) : service_(service) {
    std::vector<bool> is_seen(service.pools.size());
    for (const auto& route : service.routes) {
        const auto* pool = pool_of(service, route);
        if (pool == nullptr) continue;

        auto seen = is_seen[static_cast<std::size_t>(pool - service.pools.data())];
        if (seen) continue;
        seen = true;

        for (const auto& server : pool->servers)
            by_server_.emplace(server.endpoint(), &route.settings);
    }
}

Check ProxiedConnections::adapt(Check check, const RealServer& server) const {
    const bool goes_elsewhere = check.address.value_or(server.address.address) != server.address.address ||
                                check.port.value_or(server.address.port) != server.address.port;
    if (goes_elsewhere || !service_.runs_on(Planes::tcp | Planes::http)) return check;

    const auto found = by_server_.find(server.address);
    const auto& settings = found == by_server_.end() ? service_.route_settings : *found->second;

    if (speaks_http(check) && service_.runs_on(Planes::http)) {
        check.params.emplace(kIsProxied, true);
        if (settings.server_protocol == ServerProtocol::http2) check.params.emplace("http", std::string("2"));
    }
    if (settings.tls.is_on && may_be_encrypted(check)) inherit_tls(check.params, settings.tls, server);
    return check;
}

}  // namespace lvs::model
