// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/proxied_services.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "lvsd/config/model/late_binding.hpp"
#include "lvsd/config/model/pools.hpp"

namespace lvs::director {
namespace {

// Adds the proxy's counters. With late binding, `out` already has the kernel's counters.
void add_traffic(status::Traffic& out, const proxy::StatsTable::Total& total) {
    out.connections += total.flow.opened;
    out.in_bytes += total.flow.in_bytes;
    out.out_bytes += total.flow.out_bytes;
    out.connection_rate += total.rate.opened;
    out.in_byte_rate += total.rate.in_bytes;
    out.out_byte_rate += total.rate.out_bytes;
}

status::NamedCounters by_status(const proxy::Counts& counts) {
    status::NamedCounters out;
    for (std::size_t i = 1; i < counts.responses.size(); ++i)
        out.emplace_back(std::to_string(i) + "xx", counts.responses[i]);
    out.emplace_back("none", counts.responses[0]);
    return out;
}

status::HttpRoute shown_route(const model::VirtualService& config, const model::HttpRoute& route,
                              const proxy::Counts& counts) {
    const auto& action = route.action;
    status::HttpRoute shown;
    shown.name = name_of(route);
    shown.host = host_patterns(route.match).front();
    shown.path = route.match.paths.empty() ? "" : route.match.paths.front();
    shown.action = action_key(action);
    shown.scheduler = config.scheduler;
    if (const auto* pool = pool_of(config, route)) {
        shown.action = route.match.passes_tls() ? "tls" : "http";
        shown.pool = pool->name;
        shown.is_persistent = pool->group.persistence || config.persistence;
        shown.scheduler = pool->scheduler;
        shown.servers.assign(pool->servers.begin(), pool->servers.end());
    }

    shown.sticky_cookie = sticky_cookie(action);
    shown.match = route.match;
    shown.match.clients.sorted.clear();
    std::ranges::fill(shown.match.headers, kHidden);
    std::ranges::fill(shown.match.query, kHidden);
    if (std::holds_alternative<model::Redirect>(action)) shown.redirect = kHidden;
    if (!route.path.rewrite.empty()) shown.rewrite = kHidden;

    shown.strips_prefix = route.path.strips_prefix;
    shown.respond = fixed_status(action);
    shown.monitor = monitored_servers(action);
    shown.access = status::access_of(route.rules);

    shown.requests = by_status(counts);
    shown.duration = counts.duration;
    return shown;
}

// A scheduler that only IPVS has acts as wlc. lvsd/config warns of that.
proxy::Scheduling::Method method_of(const std::string& name) {
    using enum proxy::Scheduling::Method;
    if (name == "rr") return rr;
    if (name == "wrr") return wrr;
    if (name == "lc") return lc;
    if (name == "fo") return fo;
    return name == "sh" || name == "mh" ? hash : wlc;
}

// Without the servers.
proxy::PoolConfig pool_config(const model::VirtualService& config, const model::Pool& pool) {
    using enum proxy::Scheduling::Method;
    const auto& group = pool.group;
    const auto first = *config.first_address();

    proxy::PoolConfig configured;
    configured.part = proxy::pool_key(pool.name);
    configured.id = configured.part;
    configured.group = group.name;
    configured.queue_timeout = group.queue_timeout.value_or(config.proxy.queue_timeout);

    auto& how = configured.scheduling;
    how.method = method_of(pool.scheduler);
    how.persistence = group.persistence.value_or(config.persistence.value_or(Duration{}));
    how.persistence_zone =
        group.persistence ? hash_of(group.name) : proxy::pool_key(persistence_name(pool)) ^ proxy::stats_key(first);
    how.persistence_network = {first.address, std::min(config.persistence_prefix, first.address.max_prefix_length())};
    how.shares_turns = how.persistence != Duration{} || how.method == lc || how.method == wlc;
    return configured;
}

proxy::Member member_of(const model::RealServer& config, const engine::ServerStatus& status, std::int32_t weight) {
    return {.address = status.address,
            .weight = static_cast<std::uint32_t>(weight),
            .limit = config.upper_threshold,
            .name = config.name,
            .host = config.host,
            .cookie = config.cookie};
}

// The effective weights of the servers of a pool, whether it uses them or not.
std::vector<std::uint32_t> weights_in(const engine::ServiceStatus& status, std::size_t pool) {
    std::vector<std::uint32_t> out;
    for (const auto position : status.pool_servers[pool]) {
        const auto& server = status.servers[position];
        const auto& use = status.config->pools[pool].servers[out.size()];
        out.push_back(static_cast<std::uint32_t>(engine::weight_in_pool(use, server, server.effective_weight)));
    }
    return out;
}

// The servers of a pool that are ejected, if another one can serve.
std::set<Endpoint> ejected_from(const engine::ServiceStatus& status, std::size_t pool, const Outliers& outliers) {
    const auto& config = *status.config;
    if (!config.passive_check) return {};

    const auto key = proxy::pool_key(config.pools[pool].name);
    std::set<Endpoint> ejected;
    bool has_others = false;
    const auto weights = weights_in(status, pool);
    for (std::size_t i = 0; i < weights.size(); ++i) {
        const auto& server = status.servers[status.pool_servers[pool][i]];
        if (outliers.is_ejected(config.name, proxy::stats_key(key, proxy::stats_key(server.address))))
            ejected.insert(server.address);
        else
            has_others |= weights[i] != 0 && status.uses(pool, server);
    }
    return has_others ? ejected : std::set<Endpoint>();
}

std::vector<proxy::Member> pool_members(const engine::ServiceStatus& status, std::size_t pool,
                                        const Outliers& outliers) {
    const auto& config = *status.config;
    const auto ejected = ejected_from(status, pool, outliers);

    std::vector<proxy::Member> members;
    bool is_served = false;
    for (const auto position : status.pool_servers[pool]) {
        const auto& server = status.servers[position];
        const auto& use = config.pools[pool].servers[members.size()];
        const bool is_used = status.uses(pool, server) && !ejected.contains(server.address);
        const auto weight = is_used ? engine::weight_in_pool(use, server, server.effective_weight) : 0;

        auto& member = members.emplace_back(member_of(config.servers[position], server, weight));
        member.limit = use.upper_threshold.value_or(member.limit);
        member.has_own_count = use.upper_threshold || config.proxy.separates_limits;
        member.is_last_resort =
            weight != 0 && (server.state != engine::ServerState::up || server.failed_pools.contains(pool));
        member.has_sessions =
            server.has_sessions && status.sticky_pools.contains(pool) && !server.failed_pools.contains(pool);
        is_served |= weight != 0;
    }

    if (!config.sorry_server) return members;
    const auto& sorry = status.servers.at(config.servers.size());
    const bool can_serve = sorry.state == engine::ServerState::sorry || sorry.state == engine::ServerState::standby;
    members.push_back(
        {.address = sorry.address, .weight = can_serve && !is_served ? 1U : 0U, .host = config.sorry_server->host});
    members.back().is_last_resort = true;
    return members;
}

// After a reload, the number of a route may mean another one. Its waiting requests must not get that one's servers.
std::uint64_t id_with_secrets(std::uint64_t id, const model::RouteMatch& match) {
    for (const auto* list : {&match.headers, &match.query})
        for (const auto& condition : *list)
            id = mixed(id + hash_of(condition));
    return id;
}

void add_routes(proxy::Service& out, const engine::ServiceStatus& status, const Outliers& outliers) {
    const auto& config = *status.config;
    out.mode = config.runs_on(model::Planes::tls) ? proxy::Mode::tls : proxy::Mode::http;

    for (std::size_t i = 0; i < config.pools.size(); ++i) {
        auto& pool = out.pools.emplace_back(pool_config(config, config.pools[i]));
        pool.servers = pool_members(status, i, outliers);
        if (pool.group.empty() && std::ranges::any_of(pool.servers, &proxy::Member::has_own_count))
            pool.group = config.name + '/' + config.pools[i].name;
        out.parts.insert(pool.part);
        for (const auto& server : std::span(pool.servers).first(config.pools[i].servers.size())) {
            const auto key = proxy::stats_key(server.address);
            out.parts.insert(proxy::stats_key(pool.part, key));
            if (pool.scheduling.shares_turns || server.limit != 0) out.deadlines.emplace(key, Time::max());
        }
    }

    for (const auto& route : config.routes) {
        out.routes.push_back({route.match, route.action, route.path, route.rules, route.settings, name_of(route)});
        out.parts.insert(out.routes.back().key());
        const auto* to = std::get_if<model::ToPool>(&route.action);
        if (to != nullptr && route.number != 0 && config.pools[to->pool].name == name_of(route))
            out.pools[to->pool].id = id_with_secrets(out.pools[to->pool].id, route.match);
    }
}

Time deadline_of(const engine::ServerStatus& server) {
    if (!server.may_have_connections) return Time{};
    return server.is_leaving && server.drain ? server.drain->deadline.value_or(Time::max()) : Time::max();
}

// A server that has left the configuration has the defaults.
const model::RealServer& settings_of(const model::VirtualService& config, const engine::ServerStatus& server,
                                     std::size_t index) {
    static const model::RealServer kDefaults;
    if (server.is_leaving) return kDefaults;
    return server.is_sorry ? *config.sorry_server : config.servers.at(index);
}

// The servers of a service with `forward = "proxy"`.
void set_tcp_servers(proxy::Service& out, const engine::ServiceStatus& status) {
    const auto& config = *status.config;
    auto& members = out.pools.front().servers;
    members.clear();
    out.deadlines.clear();

    for (std::size_t i = 0; i < status.servers.size(); ++i) {
        const auto& server = status.servers[i];
        auto& deadline = out.deadlines[proxy::stats_key(server.address)];
        deadline = std::max(deadline, deadline_of(server));

        // As in IPVS, a server keeps its sessions as long as it keeps its connections and has not failed.
        const bool has_sessions = !status.sticky_pools.empty() && server.may_have_connections && server.is_healthy;
        if (server.is_leaving && !has_sessions) continue;

        auto& member = members.emplace_back(member_of(settings_of(config, server, i), server, server.effective_weight));
        member.follows_port = server.follows_port;
        member.closed_ports.assign(server.closed_ports.begin(), server.closed_ports.end());
        member.has_sessions = has_sessions && member.weight == 0;
    }
}

void add_tcp_pool(proxy::Service& out, const engine::ServiceStatus& status) {
    const auto& config = *status.config;
    const auto is_port_flag = [](const std::string& flag) { return flag == "flag-2" || flag.ends_with("-port"); };
    out.mode = proxy::Mode::tcp;
    out.routes.emplace_back().settings = config.route_settings;
    auto& pool = out.pools.emplace_back(pool_config(config, {.group = config.group, .scheduler = config.scheduler}));
    pool.scheduling.hashes_port = std::ranges::any_of(config.scheduler_flags, is_port_flag);
    pool.scheduling.shares_turns = true;
    pool.scheduling.retries = config.retry;
    out.parts.insert(pool.part);
    set_tcp_servers(out, status);
}

void set_pools_and_routes(proxy::Service& out, const engine::ServiceStatus& status, const Outliers& outliers) {
    out.routes.clear();
    out.pools.clear();
    out.deadlines.clear();
    out.parts = {proxy::kWholeService};
    for (const auto& server : status.servers)
        out.parts.insert(proxy::stats_key(server.address));

    if (status.config->runs_on(model::Planes::layer7))
        add_routes(out, status, outliers);
    else
        add_tcp_pool(out, status);
}

bool is_for_workers(const engine::ServiceStatus& status) {
    const auto& config = *status.config;
    return config.runs_on(status.is_leaving ? model::Planes::tcp : model::Planes::proxy);
}

bool awaits_first_server(const engine::ServiceStatus& status) {
    const auto has = [&status](engine::ServerState state) {
        return std::ranges::find(status.servers, state, &engine::ServerStatus::state) != status.servers.end();
    };
    return !has(engine::ServerState::up) && has(engine::ServerState::starting);
}

void show_queue(const std::string& pool, bool has_limit, const proxy::StatsTable::Total& total, status::Service& out) {
    if (!has_limit && total.flow.opened == 0) return;
    out.queues.push_back({pool, total.active, total.flow.opened, total.failures[proxy::RequestFailure::no_server],
                          total.failures[proxy::RequestFailure::client_abort]});
}

std::string_view describe(proxy::RequestFailure failure) {
    using enum proxy::RequestFailure;
    switch (failure) {
        case client_abort:
            return "its clients give up before the servers respond";
        case no_server:
            return "no server was free: all were at their limit or out of use";
        case connect:
            return "the servers refuse or ignore connections, or fail in TLS";
        case connection_lost:
            return "the servers close connections without a response";
        case invalid_response:
            return "the servers send invalid responses";
        case timeout:
            return "the servers do not respond within `timeout`";
        case server_error:
            break;
    }
    return "the servers respond with status 5xx";
}

// Says how most of the recent requests of a failing route have failed.
std::string_view failure_of(const status::Service& service, const status::HttpRoute& route, const Outliers& outliers) {
    const auto part = proxy::stats_key(route.name);
    if (outliers.find(service.name, part)->hangs) return "the servers take requests, and do not respond";
    return describe(outliers.recent(service.name, part).failures.most_frequent());
}

// Returns the servers that get requests only from other pools.
std::vector<Endpoint> show_pool(const engine::ServiceStatus& status, std::size_t pool, const ProxyTotals& total_of,
                                const Outliers& outliers, status::Service& out) {
    const auto& config = *status.config;
    const auto& name = config.pools[pool].name;
    const auto key = proxy::pool_key(name);
    const auto ejected = ejected_from(status, pool, outliers);

    std::vector<Endpoint> standby;
    bool has_limit = false;
    const auto weights = weights_in(status, pool);
    for (std::size_t i = 0; i < weights.size(); ++i) {
        const auto position = status.pool_servers[pool][i];
        const auto& server = status.servers[position];
        has_limit |= config.servers[position].upper_threshold != 0;
        const bool is_ejected = ejected.contains(server.address);
        if (server.effective_weight != 0 && (is_ejected || weights[i] == 0 || !status.uses(pool, server)))
            standby.push_back(server.address);

        const auto part = proxy::stats_key(key, proxy::stats_key(server.address));
        const auto counts = total_of(config.name, part);
        const auto fault = server.failed_pools.find(pool);
        const bool is_down = server.state == engine::ServerState::up && fault != server.failed_pools.end() &&
                             fault->second.health == model::Health::down;
        if (counts.duration.count() == 0 && !is_down) continue;

        const auto* outlier = outliers.find(config.name, part);
        auto& own = out.servers.at(position);
        const auto& added = own.pools.emplace_back(status::ServerInPool{
            name, outliers.responses(config.name, part, counts, false), is_down ? fault->second.reason : "",
            outlier != nullptr ? outlier->fault : "", is_ejected, by_status(counts), counts.duration});
        own.responses.add(added.responses);
        if (!added.outlier.empty())
            own.reason +=
                fmt::format("; {} pool {}: {}", is_ejected ? "ejected from" : "an outlier in", name, added.outlier);
    }

    show_queue(name, has_limit, total_of(config.name, key), out);
    return standby;
}

}  // namespace

std::vector<proxy::Service> proxied_services(const engine::Engine& engine, const CertificateFiles& certificates,
                                             const Outliers& outliers) {
    std::vector<proxy::Service> services;
    for (const auto* status : engine.service_list()) {
        const auto& config = *status->config;
        if (!is_for_workers(*status)) continue;

        auto& service = services.emplace_back();
        service.name = config.name;
        for (const auto& key : status->keys)
            service.addresses.push_back(std::get<ipvs::AddressKey>(key).address);
        service.is_leaving = status->is_leaving;
        service.drain_timeout = engine::outlives_removal(config) ? config.drain_timeout : Duration{};
        service.is_starting = awaits_first_server(*status);

        service.binds_late = status->late == engine::Late::open;
        service.settings = config.proxy;
        // A client can make the module hand its connection to lvsd-proxy. That must not change the address that the
        // server sees.
        service.settings.transparent |= service.binds_late && forward_of(config) != model::Forward::fullnat;

        service.is_encrypted = config.ends_tls();
        service.tls = {config.tls, certificates.texts(config)};
        set_pools_and_routes(service, *status, outliers);
    }
    return services;
}

std::optional<std::vector<std::size_t>> replace_servers(std::vector<proxy::Service>& services,
                                                        const std::vector<const engine::ServiceStatus*>& updated,
                                                        const Outliers& outliers) {
    const auto has_group = [](const proxy::PoolConfig& pool) { return !pool.group.empty(); };
    std::vector<std::size_t> positions;
    for (const auto* status : updated) {
        if (!is_for_workers(*status)) continue;

        const auto service = std::ranges::find(services, status->config->name, &proxy::Service::name);
        const bool had_group = std::ranges::any_of(service->pools, has_group);
        set_pools_and_routes(*service, *status, outliers);
        if (had_group || std::ranges::any_of(service->pools, has_group)) return std::nullopt;
        if (service->is_starting != awaits_first_server(*status)) return std::nullopt;
        positions.push_back(static_cast<std::size_t>(service - services.begin()));
    }
    return positions;
}

std::optional<proxy::PoolChanges> update_pools(std::vector<proxy::Service>& services,
                                               const std::vector<engine::ChangedPools>& changed,
                                               const Outliers& outliers) {
    proxy::PoolChanges changes;
    std::size_t next = 0;
    for (const auto& [status, pools] : changed) {
        if (!is_for_workers(*status)) continue;
        const auto position = next++;
        auto& service = services.at(position);
        if (service.name != status->config->name || service.binds_late != (status->late == engine::Late::open))
            return std::nullopt;
        if (pools.empty()) continue;
        if (service.is_starting != awaits_first_server(*status)) return std::nullopt;

        if (service.mode == proxy::Mode::tcp) {
            const auto former_size = service.pools.front().servers.size();
            set_tcp_servers(service, *status);
            const bool has_lost_leaving_server = service.pools.front().servers.size() != former_size;
            if (has_lost_leaving_server) return std::nullopt;
        } else {
            for (const auto pool : pools)
                service.pools.at(pool).servers = pool_members(*status, pool, outliers);
        }
        changes.emplace(position, pools);
    }

    if (next < services.size() && services[next].is_leaving) return std::nullopt;  // it has drained
    return changes;
}

void show_routes(const engine::ServiceStatus& status, const ProxyTotals& total_of, status::Service& out,
                 const Outliers& outliers) {
    const auto& config = *status.config;
    const auto whole = total_of(config.name, proxy::kWholeService);
    add_traffic(out.traffic, whole);
    const bool is_http = config.runs_on(model::Planes::http);
    if (!is_http)
        out.responses = outliers.responses(config.name, proxy::kWholeService, connections_as_requests(whole), true);
    if (outliers.is_failing(config.name, proxy::kWholeService))
        out.failure = "the servers refuse or ignore its connections";

    std::uint64_t to_servers = 0;  // with the connections of former processes
    for (auto& server : out.servers) {
        const auto total = total_of(config.name, proxy::stats_key(server.address));
        add_traffic(server.traffic, total);
        server.active_connections += static_cast<std::uint32_t>(total.active);
        server.sessions += total.sessions;
        if (server.unanswered == 0) server.unanswered = outliers.unanswered(config.name, server.address);
        out.sessions += total.sessions;
        to_servers += total.active;
    }

    if (config.runs_on(model::Planes::tcp)) {
        out.active_connections += to_servers;
        for (std::size_t i = 0; i < config.servers.size(); ++i)
            out.servers.at(i).upper_threshold = config.servers[i].upper_threshold;
        const auto has_limit = [](const model::RealServer& server) { return server.upper_threshold != 0; };
        const bool limits_sorry = config.sorry_server && has_limit(*config.sorry_server);
        if (limits_sorry) out.servers.at(config.servers.size()).upper_threshold = config.sorry_server->upper_threshold;
        show_queue(config.group.name, limits_sorry || std::ranges::any_of(config.servers, has_limit),
                   total_of(config.name, proxy::pool_key("")), out);
        return;
    }

    out.active_connections += whole.active;
    out.merges_slashes = config.proxy.merges_slashes;
    out.trusted_proxies = config.proxy.trusted_proxies.written;
    std::vector<std::vector<Endpoint>> standby(config.pools.size());
    for (std::size_t i = 0; i < status.pools.size(); ++i)
        standby[i] = show_pool(status, i, total_of, outliers, out);

    out.routes.reserve(config.routes.size());
    for (const auto& route : config.routes) {
        const auto key = proxy::stats_key(name_of(route));
        const auto total = total_of(config.name, key);
        auto& shown = out.routes.emplace_back(shown_route(config, route, total));
        shown.responses = outliers.responses(config.name, key, total, true);
        shown.is_failing = outliers.is_failing(config.name, key);
        if (shown.is_failing) shown.failure = failure_of(out, shown, outliers);

        auto share = shown.responses;
        if (!takes_servers(route) || shown.monitor != 0) share.errors = share.recent_errors = 0;
        if (is_http) out.responses.add(share);

        const auto* to = std::get_if<model::ToPool>(&route.action);
        if (to == nullptr || to->pool >= status.pools.size()) continue;
        shown.standby = standby[to->pool];
        const auto has_weight = [](const model::PoolServer& each) { return each.weight.has_value(); };
        if (std::ranges::any_of(config.pools[to->pool].servers, has_weight))
            shown.weights = weights_in(status, to->pool);
    }
}

engine::LateBindingSupport LateBinding::support(Family family) const {
    using enum engine::LateBindingSupport;
    if (!is_known) return none;
    if (!is_forwarding.at(family == Family::ipv4 ? 0 : 1) || has_early_demux) return existing_only;
    return all;
}

std::optional<status::LateBindingStatus> LateBinding::shown(const engine::ServiceStatus& status) const {
    using Blocker = status::LateBindingBlocker;
    const auto unused = [](Blocker blocker, const std::string& why) {
        return status::LateBindingStatus{false, blocker, "not used, " + why};
    };
    const auto& config = *status.config;
    if (status.late == engine::Late::open) return status::LateBindingStatus{.is_used = true, .summary = "used"};
    if (!model::decides_once(config)) return std::nullopt;

    if (const auto blocker = model::late_binding_blocker(config); !blocker.empty())
        return unused(Blocker::setting, "the service has " + blocker);
    if (extension == 0) return unused(Blocker::no_module, "lvsd's IPVS module is not loaded");
    if (!is_known) return unused(Blocker::old_module, "lvsd's IPVS module is too old");
    if (has_early_demux) return unused(Blocker::early_demux, "lvsd cannot set net.ipv4.tcp_early_demux to 0");
    if (support(config.family) == engine::LateBindingSupport::existing_only)
        return unused(Blocker::forwarding_off, "the director does not forward packets");
    return unused(Blocker::no_return_path, "full NAT has no route to a server, or is not in the module");
}

}  // namespace lvs::director
