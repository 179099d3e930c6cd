// SPDX-License-Identifier: GPL-2.0-or-later
//
// The plan and the guard of drain, enable and weight.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/balancing/engine/impl.hpp"
#include "lvsd/balancing/engine/plan.hpp"
#include "lvsd/config/model/pools.hpp"

namespace lvs::engine {
namespace {

// The best that the clients of some servers can get. A server is doubtful before its first verdict, and in panic.
enum class Supply : std::uint8_t { none, sorry_server, doubtful_server, healthy_server };

// A standby counts, because it takes over. So a backup, which follows the master's choice, judges as the master does.
Supply supply_of(const ServiceStatus& service, const ServerStatus& server) {
    const bool awaits_checks = server.overrides.returned && server.effective_weight == 0;
    const bool is_out = server.is_leaving || server.overrides.admin || awaits_checks || server.is_fenced();
    if (is_out || wanted_weight(server) == 0 || server.asked_percent == 0) return Supply::none;
    if (server.is_sorry) return server.state == ServerState::down ? Supply::none : Supply::sorry_server;
    if (server.is_healthy || server.is_last_resort) return Supply::healthy_server;
    const bool may_serve = service.panics || server.effective_weight > 0 || server.state == ServerState::starting;
    return may_serve ? Supply::doubtful_server : Supply::none;
}

Supply service_supply(const ServiceStatus& service) {
    auto best = Supply::none;
    for (const auto& server : service.servers)
        best = std::max(best, supply_of(service, server));
    return best;
}

Supply pool_supply(const ServiceStatus& service, std::size_t pool) {
    auto best = Supply::none;
    for (const auto index : service.pool_servers[pool])
        if (const auto& server = service.servers[index]; !server.failed_pools.contains(pool))
            best = std::max(best, supply_of(service, server));
    return best;
}

// Describes the first loss of a last server or of a quorum, in the service or in a route. Empty: there is none.
std::string first_loss(const ServiceStatus& before, const ServiceStatus& after) {
    const auto& config = *before.config;
    if (service_supply(after) < service_supply(before)) return config.name + " would have no server for its clients";
    if (before.has_quorum && !after.has_quorum) return config.name + " would have no quorum";

    for (const auto& route : config.routes) {
        const auto* action = std::get_if<model::ToPool>(&route.action);
        if (action == nullptr) continue;
        const auto pool = action->pool;
        if (pool_supply(after, pool) < pool_supply(before, pool))
            return fmt::format("route {} of {} would have no server for its clients", name_of(route), config.name);
        if (before.pools[pool].has_quorum && !after.pools[pool].has_quorum)
            return fmt::format("route {} of {} would have no quorum", name_of(route), config.name);
    }
    return {};
}

}  // namespace

void plan_overrides(OverridePlan& plan, const ServiceStatus& before, const ServiceStatus& after) {
    const auto& service = before.config->name;
    const auto mode_text = [](const ServerStatus& server) {
        return to_string(server.overrides.admin ? ServerState::draining : server.state);
    };

    for (std::size_t i = 0; i < before.servers.size(); ++i) {
        const auto& was = before.servers[i];
        const auto& next = after.servers[i];
        const auto add = [&](const std::string& change) {
            plan.lines.push_back(fmt::format("~ server {} of {}: {}", to_string(was.address), service, change));
        };
        if (mode_text(was) != mode_text(next)) add(fmt::format("{} -> {}", mode_text(was), mode_text(next)));
        if (wanted_weight(was) != wanted_weight(next))
            add(fmt::format("weight {} -> {}", wanted_weight(was), wanted_weight(next)));
        if (!was.is_displaced && next.is_displaced) add("its sessions are closed");
    }

    if (before.reason != after.reason)
        plan.lines.push_back(fmt::format("~ virtual service {}: {}", service, after.reason));
    if (plan.guard.empty()) plan.guard = first_loss(before, after);
}

}  // namespace lvs::engine
