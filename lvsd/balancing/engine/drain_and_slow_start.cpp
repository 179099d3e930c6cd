// SPDX-License-Identifier: GPL-2.0-or-later
//
// Changes of servers over time: drains end, and weights rise during slow start.
#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "ipvs/sync.hpp"
#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

void sooner(std::optional<Time>& due, Time time) {
    due = due ? std::min(*due, time) : time;
}

// With TCP and SCTP, a drain need not wait for inactive connections: they are closing.
bool is_connection_oriented(const Service& service) {
    const auto& config = *service.status.config;
    return !config.fwmark && !config.has(model::Protocol::udp);
}

// Whether the master may have sessions that this director cannot take once their server has left the table.
bool may_refuse_copies(const model::Config& config, const ServiceStatus& service) {
    return ipvs::wants_sync(config) && service.uses_ipvs() && service.removes_failed();
}

struct Count {
    std::uint32_t active = 0, all = 0, sessions = 0;
    std::uint64_t total = 0;  // all connections that have ever begun
    bool is_quiet = true;     // takes no new ones: weight 0, or not in the table
};

void add_count(Count& count, const ipvs::Table& table, const ipvs::ServiceKey& key, const ServerStatus& server) {
    const auto service = table.find(key);
    if (service == table.end()) return;
    const auto dest = service->second.dests.find(dest_key(key, server));
    if (dest == service->second.dests.end()) return;
    count.active += dest->second.active_connections;
    count.all += dest->second.active_connections + dest->second.inactive_connections;
    count.sessions += dest->second.persistent_connections;
    count.total += dest->second.counters.connections;
    count.is_quiet = count.is_quiet && dest->second.settings.weight == 0;
}

// Takes a new count of a draining server. Nobody can count the sessions of a cookie, so only their silence ends them.
void update_sessions(Time now, Service& service, std::size_t index, const Engine::RequestCount& count) {
    const auto& config = *service.status.config;
    auto& sessions = service.servers[index].sessions;
    if (sessions.requests != count.total || count.active != 0) sessions.last_request = now;
    sessions.requests = count.total;

    const auto has_cookie = [](const model::HttpRoute& route) { return !sticky_cookie(route.action).empty(); };
    const bool are_gone = count.sessions == 0 && std::ranges::none_of(config.routes, has_cookie);
    const bool are_silent = now - sessions.last_request >= config.drain_timeout;
    const bool have_ended = are_gone || (are_silent && !service.status.servers[index].drain->deadline);
    const bool may_return = service.servers[index].drains_on_master;
    sessions.have_ended = have_ended || (sessions.have_ended && !may_return);
}

// A removed server that followed the service's ports can share one of its entries with a configured server.
bool is_replaced(const Service& service, const ipvs::ServiceKey& key, const ServerStatus& server) {
    if (!server.is_leaving) return false;
    const auto& host = server.address.address;
    return std::any_of(service.index.lower_bound({host, 0}), service.index.upper_bound({host, UINT16_MAX}),
                       [&](const auto& entry) {
                           const auto& other = service.status.servers[entry.second];
                           return !other.is_sorry && dest_key(key, other) == dest_key(key, server);
                       });
}

}  // namespace

ipvs::DestKey dest_key(const ipvs::ServiceKey& key, const ServerStatus& server) {
    if (!server.follows_port) return {server.address};

    const auto* of = std::get_if<ipvs::AddressKey>(&key);
    return {{server.address.address, of != nullptr ? of->address.port : std::uint16_t{0}}};
}

bool is_same_dest(const ServiceStatus& service, const ServerStatus& one, const ServerStatus& other) {
    const auto has_one_key = [&](const ipvs::ServiceKey& key) { return dest_key(key, one) == dest_key(key, other); };
    return service.config->runs_on(model::Planes::ipvs) && std::ranges::all_of(service.keys, has_one_key);
}

void begin_drain(Time now, ServerStatus& status, Server& server, std::optional<Time> deadline) {
    status.drain = DrainStatus{now, deadline, std::nullopt};
    server.sessions = {.last_request = now};
    server.drained = false;
    server.quiet_since.reset();
}

void end_drain(ServerStatus& status, Server& server) {
    status.drain.reset();
    server.drained = false;
    server.drains_on_master = false;
    server.quiet_since.reset();
}

bool is_draining(const ServerStatus& status, const Server& server) {
    return status.drain && !server.drained;
}

bool has_sessions(const Service& service, std::size_t index) {
    const auto& server = service.servers[index];
    if (!is_draining(service.status.servers[index], server)) return false;
    if (server.sessions.have_ended || server.health == Health::down) return false;
    if (service.status.config->runs_on(model::Planes::layer4))
        return !service.status.sticky_pools.empty() && !service.status.servers[index].is_displaced;
    return std::ranges::any_of(pools_of(service, index),
                               [&service](std::size_t pool) { return service.status.sticky_pools.contains(pool); });
}

bool drain_is_over(Time now, const Service& service, std::size_t index) {
    const auto& status = service.status.servers[index];
    const auto& server = service.servers[index];
    if (!is_draining(status, server) || server.drains_on_master) return false;
    if (status.drain->deadline && now >= *status.drain->deadline) return true;
    if (has_sessions(service, index)) return false;  // a session can be without a connection for a while
    if (status.drain->connections == 0U) return true;
    return server.quiet_since && now - *server.quiet_since >= kQuietTime;
}

std::string connections_left(const ServerStatus& status) {
    if (!status.drain || !status.drain->connections) return "";
    return fmt::format(", {} connections left", *status.drain->connections);
}

std::int32_t wanted_weight(const ServerStatus& status) {
    return status.overrides.weight ? status.overrides.weight->weight.value() : status.weight;
}

std::int32_t ramped(Time now, const Server& server, Duration over, std::int32_t weight) {
    if (!server.ramp_since || weight <= 1) return weight;
    const auto step = (now - *server.ramp_since) * kRampSteps / over;
    if (step >= kRampSteps) return weight;
    return static_cast<std::int32_t>(
        std::max<std::int64_t>(1, std::int64_t{weight} * std::max<std::int64_t>(step, 1) / kRampSteps));
}

std::optional<Time> next_due(Time now, const Service& service) {
    std::optional<Time> due;
    for (std::size_t i = 0; i < service.servers.size(); ++i) {
        const auto& status = service.status.servers[i];
        const auto& server = service.servers[i];
        if (is_draining(status, server) && !server.drains_on_master) {
            if (status.drain->deadline) sooner(due, *status.drain->deadline);
            if (server.quiet_since && !has_sessions(service, i)) sooner(due, *server.quiet_since + kQuietTime);
        }

        if (!server.ramp_since) continue;
        const auto over = service.status.config->slow_start;
        if (over <= Duration{}) continue;
        const auto step = (now - *server.ramp_since) * kRampSteps / over;
        if (step < kRampSteps) sooner(due, *server.ramp_since + over * (step + 1) / kRampSteps + Duration(1));
    }
    return due;
}

// ---- connection counts of draining servers ----------------------------------------------------------------

void Engine::Impl::on_kernel(Time now, const ipvs::Table& table, Changes& out, const ipvs::Scope& fresh) {
    const auto is_fresh = [&fresh](const ipvs::ServiceKey& each) { return !fresh || fresh->contains(each); };
    const std::vector<Service*> services_now(draining.begin(), draining.end());
    for (auto* service : services_now) {
        if (!service->status.uses_ipvs() || !std::ranges::all_of(service->status.keys, is_fresh)) continue;

        for (std::size_t i = 0; i < service->servers.size(); ++i) {
            auto& status = service->status.servers[i];
            auto& server = service->servers[i];
            if (!is_draining(status, server)) continue;

            Count count;
            for (const auto& key : service->status.keys)
                add_count(count, table, key, status);
            if (!count.is_quiet) continue;  // read before the weight was written

            // The master's youngest sessions may still be on their way.
            const bool is_young = now - status.drain->since < kSyncDelay;
            if (is_young && count.all + count.sessions == 0 && may_refuse_copies(config, service->status)) continue;

            if (service->status.config->runs_on(model::Planes::ipvs)) {
                server.proxied = 0;  // a reload may have removed the routes

                // A backup sees a short connection only as one more entry.
                const bool has_new_entry = count.all > status.drain->connections.value_or(count.all);
                const auto open = is_connection_oriented(*service) && !has_new_entry ? count.active : count.all;
                update_sessions(now, *service, i, {.active = open, .total = count.total, .sessions = count.sessions});
            }
            status.drain->connections = count.all + server.proxied;

            const bool quiet = is_connection_oriented(*service) && count.active + server.proxied == 0;
            if (!quiet) server.quiet_since.reset();
            if (quiet && !server.quiet_since) server.quiet_since = now;
        }
        release_superseded(*service, table);
        reselect(now, *service, out);
    }
}

bool Engine::on_proxy(Time now, const Requests& requests, Changes& out) {
    constexpr Duration kReported = std::chrono::seconds(2);  // by then the last request is in the count
    std::vector<Service*> services(impl_->draining.begin(), impl_->draining.end());
    std::erase_if(services, [](const Service* each) { return each->status.config->runs_on(model::Planes::ipvs); });

    for (auto* service : services) {
        for (std::size_t i = 0; i < service->servers.size(); ++i) {
            auto& status = service->status.servers[i];
            auto& server = service->servers[i];
            if (!is_draining(status, server)) continue;

            const auto count = requests(service->status.config->name, status.address);
            server.proxied = count.active;
            if (now - status.drain->since < kReported) continue;

            update_sessions(now, *service, i, count);
            if (!service->status.uses_ipvs()) status.drain->connections = server.proxied;
        }
        impl_->reselect(now, *service, out);
    }
    return !services.empty();
}

// ---- the drains of the master -----------------------------------------------------------------------------

Drains Engine::drains() const {
    Drains drains;
    for (const auto* service : impl_->draining) {
        if (service->status.is_leaving || !service->status.uses_ipvs()) continue;

        for (const auto& [status, server] : std::views::zip(service->status.servers, service->servers))
            if (is_draining(status, server))
                drains[service->status.config->name][status.address] = {status.forward, status.follows_port,
                                                                        status.drain->deadline};
    }
    return drains;
}

void Engine::follow_drains(Time now, const Drains& drains, Changes& out) {
    auto by_service = drains;
    for (const auto* service : impl_->draining)
        by_service.try_emplace(service->status.config->name);

    for (auto& [name, of_service] : by_service) {
        const auto service = impl_->by_name.find(name);
        if (service != impl_->by_name.end()) impl_->follow_drains(now, *service->second, std::move(of_service), out);
    }
}

void Engine::Impl::follow_drains(Time now, Service& service, std::map<Endpoint, Drain> drains, Changes& out) {
    if (!service.status.uses_ipvs()) drains.clear();

    bool has_changed = false;
    for (auto [status, server] : std::views::zip(service.status.servers, service.servers)) {
        const auto reported = drains.extract(status.address);
        const bool follows = reported && status.drain;

        // A backup usually reloads first, so its own deadline would cut the drain short after a failover.
        if (follows && status.is_leaving && reported.mapped().deadline)
            status.drain->deadline = reported.mapped().deadline;
        if (server.drains_on_master == follows) continue;

        if (follows && server.drained) begin_drain(now, status, server, status.drain->deadline);
        server.drains_on_master = follows;
        has_changed = true;
    }

    const auto& of_unknown_servers = drains;
    for (const auto& [address, drain] : of_unknown_servers)
        adopt_leaving(now, service, address, drain);
    if (has_changed || !of_unknown_servers.empty()) reselect(now, service, out);
}

// ---- time -------------------------------------------------------------------------------------------------

void Engine::Impl::advance(Time now, Changes& out) {
    expire_overrides(now, out);
    while (!timers.empty() && timers.begin()->first.first <= now)
        reselect(now, *timers.begin()->second, out);
}

std::vector<ServerTimer> Engine::timers() const {
    std::vector<ServerTimer> running;
    for (const auto& [due, service] : impl_->timers)
        for (std::size_t i = 0; i < service->servers.size(); ++i) {
            const auto& status = service->status.servers[i];
            const auto& server = service->servers[i];
            for (const auto& key : service->status.keys) {
                if (is_replaced(*service, key, status)) continue;

                const auto address = dest_key(key, status).address;
                if (server.serves && server.ramp_since) running.push_back({key, address, false, *server.ramp_since});
                if (!server.serves && is_draining(status, server) && status.drain->deadline && !status.overrides.admin)
                    running.push_back({key, address, true, *status.drain->deadline});
            }
        }
    return running;
}

void Engine::resume(Time now, const std::vector<ServerTimer>& timers, Changes& out) {
    if (timers.empty()) return;

    std::map<std::pair<ipvs::ServiceKey, Endpoint>, const ServerTimer*> known;
    for (const auto& timer : timers)
        known.emplace(std::pair(timer.service, timer.server), &timer);

    // The latest timer, or null: an address that the service has gained may bring connections without one.
    const auto timer_of = [&known](const Service& service, const ServerStatus& server) -> const ServerTimer* {
        const ServerTimer* latest = nullptr;
        for (const auto& key : service.status.keys) {
            if (is_replaced(service, key, server)) continue;
            const auto found = known.find({key, dest_key(key, server).address});
            if (found == known.end() || (latest != nullptr && latest->is_drain != found->second->is_drain))
                return nullptr;
            if (latest == nullptr || latest->time < found->second->time) latest = found->second;
        }
        return latest;
    };

    std::set<Service*, BySerial> changed;
    for (const auto* list : {&impl_->services, &impl_->leaving})
        for (const auto& service : *list)
            for (std::size_t i = 0; i < service->servers.size(); ++i) {
                auto& status = service->status.servers[i];
                const auto* timer = timer_of(*service, status);
                if (timer == nullptr) continue;

                // After a crash a timer can be older than the server's last clients.
                const bool has_own_deadline = status.drain && status.drain->deadline && !status.overrides.admin;
                if (timer->is_drain && has_own_deadline && !service->servers[i].in_use)
                    status.drain->deadline = timer->time;

                // A server of lvsd-proxy serves only after its first check.
                if (!timer->is_drain && !status.is_leaving) service->servers[i].ramp_since = std::min(timer->time, now);
                changed.insert(service.get());
            }

    for (auto* service : changed)
        impl_->reselect(now, *service, out);
}

// This can destroy `service`.
void Engine::Impl::reselect(Time now, Service& service, Changes& out) {
    ++generation;
    finish_drains(now, service, out);
    selector().update_all(now, service, out);
    settle(now, service);

    if (!service.status.is_leaving || !service.servers.empty()) return;
    for (const auto& key : service.status.keys)
        selector().remove(key);
    forget(service);
    std::erase_if(leaving, [&service](const auto& each) { return each.get() == &service; });
}

// Erases removed servers that have drained. They are at the end of the list, so configured servers keep their indices.
void Engine::Impl::finish_drains(Time now, Service& service, Changes& out) {
    auto& statuses = service.status.servers;
    for (std::size_t i = service.servers.size(); i-- > 0;) {
        if (!drain_is_over(now, service, i)) continue;
        service.servers[i].drained = true;
        if (!statuses[i].is_leaving) continue;

        out.emplace_back(ServerChanged{service.status.config->name, statuses[i].address, false, ServerState::draining,
                                       ServerState::down,
                                       "removed from the configuration" + connections_left(statuses[i])});
        const auto checks = std::move(statuses[i].checks);
        service.servers.erase(service.servers.begin() + static_cast<std::ptrdiff_t>(i));
        statuses.erase(statuses.begin() + static_cast<std::ptrdiff_t>(i));
        release_checks(service, checks);
    }
}

void Engine::Impl::settle(Time now, Service& service) {
    if (service.due) timers.erase({*service.due, service.serial});
    service.due = next_due(now, service);
    if (service.due) timers.emplace(std::pair(*service.due, service.serial), &service);

    bool has_drain = !service.status.superseded.empty();
    for (std::size_t i = 0; i < service.servers.size(); ++i)
        has_drain = has_drain || is_draining(service.status.servers[i], service.servers[i]);
    if (has_drain)
        draining.insert(&service);
    else
        draining.erase(&service);
}

void Engine::Impl::time_ramps(Time now, Service& service) {
    if (service.due && *service.due <= now) return;  // advance() must still take this step for the other servers
    if (service.status.config->slow_start > Duration{}) settle(now, service);
}

void Engine::Impl::forget(Service& service) {
    if (service.due) timers.erase({*service.due, service.serial});
    service.due.reset();
    draining.erase(&service);
}

}  // namespace lvs::engine
