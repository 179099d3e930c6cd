// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/proxy/proxied_services.hpp"

#include <fmt/core.h>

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

// Adds the proxy's counters. With late binding, `out` already has the kernel's counters.
void add_traffic(state::Traffic& out, const proxy::StatsTable::Total& total) {
    out.connections += total.flow.opened;
    out.in_bytes += total.flow.in_bytes;
    out.out_bytes += total.flow.out_bytes;
    out.connection_rate += total.rate.opened;
    out.in_byte_rate += total.rate.in_bytes;
    out.out_byte_rate += total.rate.out_bytes;
}

state::NamedCounters by_status(const proxy::Counts& counts) {
    state::NamedCounters out;
    for (std::size_t i = 1; i < counts.responses.size(); ++i)
        out.emplace_back(std::to_string(i) + "xx", counts.responses[i]);
    out.emplace_back("none", counts.responses[0]);
    return out;
}

state::HttpRoute shown_route(const model::HttpRoute& route, const proxy::Counts& counts) {
    const auto& action = route.action;
    state::HttpRoute out;
    out.name = name_of(route);
    out.host = host_patterns(route.match).front();
    out.path = route.match.paths.empty() ? "" : route.match.paths.front();
    out.action = !action.redirect.empty()   ? "redirect"
                 : action.respond != 0      ? "respond"
                 : !action.webroot.empty()  ? "webroot"
                 : route.match.passes_tls() ? "tls"
                                            : "http";
    out.sticky_cookie = action.sticky_cookie;
    out.servers.assign(route.servers.begin(), route.servers.end());
    out.match = route.match;
    out.match.clients.sorted.clear();
    out.scheduler = route.scheduler;
    out.secrets = {route.match.headers, route.match.query, action.redirect, action.rewrite};
    std::ranges::fill(out.match.headers, kHidden);
    std::ranges::fill(out.match.query, kHidden);
    if (!action.redirect.empty()) out.redirect = kHidden;
    if (!action.rewrite.empty()) out.rewrite = kHidden;
    out.strips_prefix = action.strips_prefix;
    out.respond = action.respond;
    out.access = state::access_of(route.rules);
    out.requests = by_status(counts);
    out.duration = counts.duration;
    return out;
}

// A scheduler that only IPVS has acts as wlc.
proxy::Scheduling scheduling_of(const model::VirtualService& config, const std::string& name) {
    using enum proxy::Scheduling::Method;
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

proxy::Member member_of(const model::RealServer& config, const engine::ServerStatus& status, std::int32_t weight) {
    return {.address = status.address,
            .weight = static_cast<std::uint32_t>(weight),
            .limit = config.upper_threshold,
            .name = config.name,
            .host = config.host,
            .cookie = config.cookie};
}

// The servers of a route that are ejected, if another one can serve.
std::set<Endpoint> ejected_from(const engine::ServiceStatus& status, std::size_t index, const Servers& servers,
                                const Outliers& outliers) {
    const auto& config = *status.config;
    if (!config.passive_check) return {};
    const auto route = proxy::stats_key(name_of(config.routes[index]));
    std::set<Endpoint> out;
    bool has_others = false;
    for (const auto& address : config.routes[index].servers) {
        const auto& server = status.servers[servers.at(address)];
        if (outliers.is_ejected(config.name, proxy::stats_key(route, proxy::stats_key(address))))
            out.insert(address);
        else
            has_others |= server.effective_weight != 0 && status.uses(index, server);
    }
    return has_others ? out : std::set<Endpoint>();
}

proxy::Route route_of(const engine::ServiceStatus& status, std::size_t index, const Servers& servers,
                      const Endpoint* sorry, const std::set<Endpoint>& ejected) {
    const auto& route = status.config->routes[index];
    proxy::Route out{
        route.match,   {}, route.action, route.rules, route.settings, scheduling_of(*status.config, route.scheduler),
        name_of(route)};
    out.scheduling.retries = true;
    out.scheduling.hashes_port = false;
    out.scheduling.persistence_route = out.key();
    bool is_served = !takes_servers(route);
    for (const auto& address : route.servers) {
        const auto position = servers.at(address);
        const auto& server = status.servers[position];
        const auto weight = status.uses(index, server) && !ejected.contains(address) ? server.effective_weight : 0;
        const bool has_sessions =
            server.has_sessions && !route.action.sticky_cookie.empty() && !server.failed_routes.contains(index);
        if (weight != 0 || has_sessions)
            out.servers.push_back(member_of(status.config->servers[position], server, weight));
        is_served |= weight != 0;
    }
    if (!is_served && sorry != nullptr)
        out.servers.push_back({.address = *sorry, .host = status.config->sorry_server->host});
    return out;
}

void add_routes(proxy::Service& out, const engine::ServiceStatus& status, const Outliers& outliers) {
    const auto& config = *status.config;
    out.mode = config.passes_tls() ? proxy::Mode::tls : proxy::Mode::http;
    const auto servers = servers_of(status);
    const auto* sorry = sorry_of(status);
    for (std::size_t i = 0; i < config.routes.size(); ++i) {
        const auto& route =
            out.routes.emplace_back(route_of(status, i, servers, sorry, ejected_from(status, i, servers, outliers)));
        const auto key = route.key();
        const auto method = route.scheduling.method;
        const bool needs_slots =
            config.persistence || method == proxy::Scheduling::Method::lc || method == proxy::Scheduling::Method::wlc;
        out.parts.insert(key);
        for (const auto& server : config.routes[i].servers) {
            out.parts.insert(proxy::stats_key(key, proxy::stats_key(server)));
            if (needs_slots) out.deadlines.emplace(proxy::stats_key(server), Time::max());
        }
    }
    for (const auto& server : config.servers)
        if (server.upper_threshold != 0) out.deadlines.emplace(proxy::stats_key(server.address), Time::max());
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
    route.scheduling = scheduling_of(config, config.scheduler);
    route.settings = config.route_settings;
    for (std::size_t i = 0; i < status.servers.size(); ++i) {
        const auto& server = status.servers[i];
        auto& deadline = out.deadlines[proxy::stats_key(server.address)];
        deadline = std::max(deadline, deadline_of(server));
        if (server.effective_weight == 0) continue;
        const auto& of = server.is_sorry ? *config.sorry_server : config.servers.at(i);
        route.servers.emplace_back(member_of(of, server, server.effective_weight)).follows_port = server.follows_port;
    }
}

void show_route(const engine::ServiceStatus& status, std::size_t index, const Servers& servers,
                const ProxyTotals& total_of, const Outliers& outliers, state::Service& out) {
    const auto& config = *status.config;
    const auto& route = config.routes[index];
    const auto key = proxy::stats_key(name_of(route));
    const auto total = total_of(config.name, key);
    auto& shown = out.routes.emplace_back(shown_route(route, total));
    shown.responses = outliers.responses(config.name, key, total, true);
    if (status.is_leaving) return;
    const auto ejected = ejected_from(status, index, servers, outliers);
    for (const auto& address : route.servers) {
        const auto& server = status.servers[servers.at(address)];
        const bool is_ejected = ejected.contains(address);
        if (server.effective_weight != 0 && (is_ejected || !status.uses(index, server)))
            shown.standby.push_back(address);
        const auto part = proxy::stats_key(key, proxy::stats_key(address));
        const auto counts = total.duration.count() == 0 ? proxy::StatsTable::Total() : total_of(config.name, part);
        const auto fault = server.failed_routes.find(index);
        const bool is_down = server.state == engine::ServerState::up && fault != server.failed_routes.end() &&
                             fault->second.health == model::Health::down;
        if (counts.duration.count() == 0 && !is_down) continue;
        const auto* outlier = outliers.find(config.name, part);
        auto& own = out.servers.at(servers.at(address));
        const auto& added = own.routes.emplace_back(state::ServerInRoute{
            shown.name, outliers.responses(config.name, part, counts, false), is_down ? fault->second.reason : "",
            outlier != nullptr ? outlier->fault : "", is_ejected, by_status(counts), counts.duration});
        own.responses.add(added.responses);
        if (!added.outlier.empty())
            own.reason += fmt::format("; {} route {}: {}", is_ejected ? "ejected from" : "an outlier in", shown.name,
                                      added.outlier);
    }
}

}  // namespace

std::vector<proxy::Service> proxied_services(const engine::Engine& engine, const CertificateFiles& certificates,
                                             const Outliers& outliers) {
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
        config.has_routes() ? add_routes(service, *status, outliers) : add_servers(service, *status);
    }
    return out;
}

void show_routes(const engine::ServiceStatus& status, const ProxyTotals& total_of, state::Service& out,
                 const Outliers& outliers) {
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
    out.merges_slashes = config.proxy.merges_slashes;
    out.trusted_proxies = config.proxy.trusted_proxies.written;
    const auto servers = servers_of(status);
    for (std::size_t i = 0; i < config.routes.size(); ++i)
        show_route(status, i, servers, total_of, outliers, out);
}

engine::LateBindingSupport LateBinding::support(Family family) const {
    using enum engine::LateBindingSupport;
    if (!is_known) return none;
    if (!is_forwarding.at(family == Family::ipv4 ? 0 : 1) || has_early_demux) return existing_only;
    return is_tracked ? when_asked : all;
}

std::optional<state::LateBindingStatus> LateBinding::shown(const engine::ServiceStatus& status) const {
    using Blocker = state::LateBindingBlocker;
    const auto unused = [](Blocker blocker, const std::string& why) {
        return state::LateBindingStatus{false, blocker, "not used, " + why};
    };
    const auto& config = *status.config;
    if (status.late == engine::Late::open) return state::LateBindingStatus{.is_used = true, .summary = "used"};
    if (!model::decides_once(config)) return std::nullopt;
    if (const auto blocker = model::late_binding_blocker(config); !blocker.empty())
        return unused(Blocker::setting, "the service has " + std::string(blocker));
    if (extension == 0) return unused(Blocker::no_module, "lvsd's IPVS module is not loaded");
    if (!is_known) return unused(Blocker::old_module, "lvsd's IPVS module is too old");
    if (has_early_demux) return unused(Blocker::early_demux, "lvsd cannot set net.ipv4.tcp_early_demux to 0");
    if (support(config.family) == engine::LateBindingSupport::existing_only)
        return unused(Blocker::forwarding_off, "the director does not forward packets");
    if (is_tracked) return unused(Blocker::conntrack, "a firewall tracks connections; see the guide late-binding.md");
    return unused(Blocker::no_return_path,
                  "the director is not the gateway of the servers, and full NAT has no route or is not in the module");
}

}  // namespace lvs::director
