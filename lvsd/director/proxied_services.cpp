// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/proxied_services.hpp"

#include <algorithm>
#include <map>

#include "lvsd/model/late_binding.hpp"
#include "lvsd/model/tcp_proxy.hpp"

namespace lvs::director {
namespace {

using Servers = std::map<Endpoint, std::size_t>;  // positions in the status and in the configuration

Servers servers_of(const engine::ServiceStatus& status) {
    Servers out;
    for (std::size_t i = 0; i < status.config->servers.size(); ++i)
        out.emplace(status.servers[i].address, i);
    return out;
}

// The sorry server, if it can serve.
const Endpoint* sorry_of(const engine::ServiceStatus& status) {
    using enum engine::ServerState;
    for (const auto& server : status.servers)
        if (server.is_sorry && (server.state == sorry || server.state == standby)) return &server.address;
    return nullptr;
}

proxy::Match match_of(const model::HttpRoute& route) {
    return {route.sni.empty() || route.sni == "*" ? route.host : route.sni, route.path};
}

// Adds the proxy's counters. With late binding, `out` already has the kernel's counters.
void add_traffic(state::Traffic& out, const proxy::StatsTable::Total& total) {
    out.connections += total.flow.opened;
    out.in_bytes += total.flow.in_bytes;
    out.out_bytes += total.flow.out_bytes;
    out.connection_rate += total.rate.opened;
    out.in_byte_rate += total.rate.in_bytes;
    out.out_byte_rate += total.rate.out_bytes;
}

state::HttpRoute shown_route(const model::HttpRoute& route, const proxy::Counts& counts) {
    state::HttpRoute out{match_of(route).host, route.path, route.sni.empty() ? "http" : "tls",
                         route.settings.sticky_cookie, route.servers};
    if (route.redirect != model::Redirect::none) out.action = "redirect";
    if (!route.settings.webroot.empty()) out.action = "folder";
    for (std::size_t i = 1; i < counts.responses.size(); ++i)
        out.requests.emplace_back(std::to_string(i) + "xx", counts.responses[i]);
    out.requests.emplace_back("none", counts.responses[0]);
    out.duration = counts.duration;
    return out;
}

proxy::Route route_of(const engine::ServiceStatus& status, std::size_t index, const Servers& servers,
                      const Endpoint* sorry) {
    const auto& route = status.config->routes[index];
    proxy::Route out;
    out.match = match_of(route);
    out.settings = route.settings;
    out.redirects = route.redirect == model::Redirect::https;
    bool is_served = out.redirects;
    for (const auto& address : route.servers) {
        const auto position = servers.at(address);
        const auto& server = status.servers[position];
        const auto weight = status.uses_tier(index, server.tier) ? server.effective_weight : 0;
        if (weight != 0 || (server.has_sessions && !route.settings.sticky_cookie.empty()))
            out.servers.push_back(
                {address, static_cast<std::uint32_t>(weight), status.config->servers[position].upper_threshold});
        is_served |= weight != 0;
    }
    if (!is_served && sorry != nullptr) out.servers.push_back({*sorry, 1});
    return out;
}

void add_routes(proxy::Service& out, const engine::ServiceStatus& status) {
    const auto& config = *status.config;
    out.mode = config.routes.front().sni.empty() ? proxy::Mode::http : proxy::Mode::tls;
    const auto servers = servers_of(status);
    const auto* sorry = sorry_of(status);
    for (std::size_t i = 0; i < config.routes.size(); ++i)
        out.parts.insert(proxy::stats_key(out.routes.emplace_back(route_of(status, i, servers, sorry)).match));
    for (const auto& server : config.servers)
        if (server.upper_threshold != 0) out.deadlines.emplace(proxy::stats_key(server.address), Time::max());
}

// A scheduler that only IPVS has acts as wlc.
proxy::Scheduling scheduling_of(const model::VirtualService& config) {
    using enum proxy::Scheduling::Method;
    const auto& name = config.scheduler;
    const auto is_port_flag = [](const std::string& flag) { return flag == "flag-2" || flag.ends_with("-port"); };
    const auto first = addresses_of(config).at(0);
    return {.method = name == "rr"                   ? rr
                      : name == "wrr"                ? wrr
                      : name == "lc"                 ? lc
                      : name == "sh" || name == "mh" ? hash
                                                     : wlc,
            .hashes_port = std::ranges::any_of(config.scheduler_flags, is_port_flag),
            .retries = config.retry,
            .persistence = config.persistence.value_or(Duration{}),
            .persistence_key = {first.address, std::min(config.persistence_prefix, first.address.max_prefix_length())},
            .persistence_port = first.port};
}

Time deadline_of(const engine::ServerStatus& server) {
    if (!server.may_have_connections) return Time{};
    return server.is_leaving && server.drain ? server.drain->deadline.value_or(Time::max()) : Time::max();
}

// The servers of a service with `forward = "proxy"`.
void add_servers(proxy::Service& out, const engine::ServiceStatus& status) {
    const auto& config = *status.config;
    out.mode = proxy::Mode::tcp;
    auto& route = out.routes.emplace_back();
    route.scheduling = scheduling_of(config);
    for (std::size_t i = 0; i < status.servers.size(); ++i) {
        const auto& server = status.servers[i];
        auto& deadline = out.deadlines[proxy::stats_key(server.address)];
        deadline = std::max(deadline, deadline_of(server));
        if (server.effective_weight == 0) continue;
        route.servers.push_back(
            {.address = server.address,
             .weight = static_cast<std::uint32_t>(server.effective_weight),
             .limit = (server.is_sorry ? *config.sorry_server : config.servers.at(i)).upper_threshold,
             .follows_port = server.follows_port});
    }
}

}  // namespace

std::vector<proxy::Service> proxied_services(const engine::Engine& engine, const CertificateFiles& certificates) {
    std::vector<proxy::Service> out;
    for (const auto* status : engine.service_list()) {
        const auto& config = *status->config;
        if (!config.is_proxied() || (status->is_leaving && config.has_routes())) continue;
        if (!std::holds_alternative<Endpoint>(config.match) || config.protocol != model::Protocol::tcp) continue;
        auto& service = out.emplace_back();
        service.name = config.name;
        for (const auto& key : status->keys)
            service.addresses.push_back(std::get<ipvs::AddressKey>(key).address);
        service.is_leaving = status->is_leaving;
        service.drain_timeout = engine::outlives_removal(config) ? config.drain_timeout : Duration{};
        const auto has = [status](engine::ServerState state) {
            return std::ranges::count(status->servers, state, &engine::ServerStatus::state) != 0;
        };
        service.is_starting = has(engine::ServerState::starting) && !has(engine::ServerState::up);
        service.binds_late = status->late == engine::Late::open;
        service.settings = config.proxy;
        // A client can make the module hand its connection to lvsd-proxy. That must not change the address that the
        // server sees.
        service.settings.transparent |= service.binds_late && config.forward != model::Forward::fullnat;
        for (const auto& server : status->servers)
            service.parts.insert(proxy::stats_key(server.address));
        service.is_encrypted = config.ends_tls();
        service.tls = {config.tls, certificates.texts(config)};
        config.has_routes() ? add_routes(service, *status) : add_servers(service, *status);
    }
    return out;
}

void show_routes(const engine::ServiceStatus& status, const ProxyTotals& total_of, state::Service& out) {
    const auto& config = *status.config;
    const auto whole = total_of(config.name, proxy::kWholeService);
    add_traffic(out.traffic, whole);
    if (config.has_routes()) out.active_connections += whole.active;
    for (auto& server : out.servers) {
        const auto total = total_of(config.name, proxy::stats_key(server.address));
        add_traffic(server.traffic, total);
        server.active_connections += static_cast<std::uint32_t>(total.active);
        if (!config.has_routes()) out.active_connections += total.active;  // with those of former processes
    }
    for (std::size_t i = 0; i < config.servers.size() && !config.has_routes(); ++i)
        out.servers.at(i).upper_threshold = config.servers[i].upper_threshold;
    if (!config.has_routes()) return;
    const auto servers = servers_of(status);
    for (std::size_t i = 0; i < config.routes.size(); ++i) {
        const auto& route = config.routes[i];
        auto& shown =
            out.routes.emplace_back(shown_route(route, total_of(config.name, proxy::stats_key(match_of(route)))));
        if (status.is_leaving) continue;
        for (const auto& address : route.servers)
            if (const auto& server = status.servers[servers.at(address)];
                server.effective_weight != 0 && !status.uses_tier(i, server.tier))
                shown.standby.push_back(address);
    }
}

engine::LateBindingSupport LateBinding::support(Family family) const {
    using enum engine::LateBindingSupport;
    if (!is_known) return none;
    if (!is_forwarding.at(family == Family::ipv4 ? 0 : 1) || has_early_demux) return existing_only;
    return is_tracked ? when_asked : all;
}

std::string LateBinding::shown(const engine::ServiceStatus& status) const {
    const auto& config = *status.config;
    if (status.late == engine::Late::open) return "used";
    if (!model::decides_once(config)) return "";
    if (const auto obstacle = model::late_obstacle(config); !obstacle.empty())
        return "not used, the service has " + std::string(obstacle);
    if (extension == 0) return "not used, lvsd's IPVS module is not loaded";
    if (!is_known) return "not used, lvsd's IPVS module is too old";
    if (has_early_demux) return "not used, lvsd cannot set net.ipv4.tcp_early_demux to 0";
    if (support(config.family) == engine::LateBindingSupport::existing_only)
        return "not used, the director does not forward packets";
    if (is_tracked) return "not used, a firewall tracks connections; see the guide late-binding.md";
    return "not used, the director is not the gateway of the servers, and full NAT has no route or is not in the "
           "module";
}

}  // namespace lvs::director
