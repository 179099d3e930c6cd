// SPDX-License-Identifier: GPL-2.0-or-later
//
// The quorum and the tiers of each pool. A verdict updates only the pools of its server.
#include <algorithm>
#include <numeric>
#include <utility>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

// A pool can be too small for the quorum of its service. It then has its quorum while all its servers are ready.
PoolStatus next_status(const Service& service, std::size_t pool) {
    const auto& config = *service.status.config;
    std::array<std::int64_t, kTiers> ready{};
    std::int64_t all = 0;
    for (std::size_t i = 0; i < service.status.pool_servers[pool].size(); ++i) {
        const auto index = service.status.pool_servers[pool][i];
        const auto& status = service.status.servers[index];
        const auto weight = weight_in_pool(config.pools[pool].servers[i], status, wanted_weight(status));
        all += weight;
        if (service.servers[index].eligibility == Eligibility::ready && !status.failed_pools.contains(pool))
            ready.at(status.tier_in(pool)) += weight;
    }

    const auto needed = std::min(weight_for_quorum(config, service.status.pools[pool].has_quorum), all);
    const auto weight = std::accumulate(ready.begin(), ready.end(), std::int64_t{0});
    return {weight > 0 && weight >= needed, last_tier_of(config, ready)};
}

// By the name of the pool.
std::map<std::string, Health> health_in_pools(const Service* service, const Endpoint& address) {
    std::map<std::string, Health> out;
    if (service == nullptr || !service->index.contains(address)) return out;
    const auto index = service->index.at(address);
    const auto& server = service->servers[index];
    for (const auto pool : pools_of(*service, index))
        out[service->status.config->pools[pool].name] =
            server.pool_checks.empty() ? server.health : server.pool_checks.at(pool).health;
    return out;
}

}  // namespace

std::int32_t weight_in_pool(const model::PoolServer& use, const ServerStatus& server, std::int32_t weight) {
    if (!use.weight) return weight;
    const std::int64_t own = use.weight->value();
    if (own == 0 || weight == 0) return 0;
    if (server.overrides.weight || server.weight == 0) return weight;
    return static_cast<std::int32_t>(std::clamp<std::int64_t>(weight * own / server.weight, 1, Weight::kMax));
}

std::set<std::size_t> sticky_pools_of(const model::VirtualService& service, const model::Global& global) {
    std::set<std::size_t> pools;
    for (const auto& route : service.routes)
        if (!sticky_cookie(route.action).empty()) pools.insert(std::get<model::ToPool>(route.action).pool);
    if (global.expire_quiescent_template) return pools;

    if (service.runs_on(model::Planes::layer4) && is_persistent(service)) pools.insert(0);
    for (std::size_t i = 0; i < service.pools.size(); ++i)
        if (service.persistence || service.pools[i].group.persistence) pools.insert(i);
    return pools;
}

// A pool keeps its quorum across a reload, because of the hysteresis.
void index_pools(Service& service, const Service* before) {
    const auto& pools = service.status.config->pools;
    if (pools.empty()) return;

    std::set<std::string> had_quorum;
    for (std::size_t i = 0; before != nullptr && i < before->status.pools.size(); ++i)
        if (before->status.pools[i].has_quorum) had_quorum.insert(before->status.config->pools[i].name);

    service.pools.pools_of.resize(service.configured);
    for (std::size_t i = 0; i < pools.size(); ++i) {
        const auto& status = service.status.pools.emplace_back(PoolStatus{had_quorum.contains(pools[i].name)});
        if (!status.has_quorum) ++service.pools.without_quorum;

        auto& servers = service.status.pool_servers.emplace_back();
        for (const auto& use : pools[i].servers) {
            servers.push_back(service.index.at(use));
            if (use.tier) service.status.servers[servers.back()].pool_tiers[i] = *use.tier;
            service.pools.pools_of.at(servers.back()).push_back(i);
        }
    }
}

// Until new checks have results, a pool goes on with the health that the server had in it. In a new pool the server
// waits for them.
void settle_pool_checks(Service& service, const Service* before) {
    const auto& config = *service.status.config;
    for (std::size_t index = 0; index < config.servers.size(); ++index) {
        auto& by_pool = service.servers[index].pool_checks;
        const auto differ = [](const auto& a, const auto& b) { return a.second.ids != b.second.ids; };
        if (std::ranges::adjacent_find(by_pool, differ) == by_pool.end()) {
            by_pool.clear();
            continue;
        }

        const auto former = health_in_pools(before, config.servers[index].address);
        for (auto& [pool, checks] : by_pool)
            if (const auto found = former.find(config.pools[pool].name); found != former.end())
                checks.health = found->second;
    }
}

std::span<const std::size_t> pools_of(const Service& service, std::size_t index) {
    if (index >= service.pools.pools_of.size()) return {};
    return service.pools.pools_of[index];
}

std::set<std::size_t> update_pools(Service& service, std::optional<std::size_t> only) {
    std::set<std::size_t> affected;
    const auto update = [&](std::size_t pool) {
        auto& status = service.status.pools[pool];
        const auto next = next_status(service, pool);
        if (next == status) return;

        if (next.has_quorum && !status.has_quorum) --service.pools.without_quorum;
        if (!next.has_quorum && status.has_quorum) ++service.pools.without_quorum;
        status = next;
        affected.insert(service.status.pool_servers[pool].begin(), service.status.pool_servers[pool].end());
    };

    if (only)
        std::ranges::for_each(pools_of(service, *only), update);
    else
        for (std::size_t pool = 0; pool < service.status.pools.size(); ++pool)
            update(pool);
    return affected;
}

void mark_pools(Service& service, std::size_t index) {
    const auto pools = pools_of(service, index);
    service.pools.changed.insert(pools.begin(), pools.end());
    if (service.sorry != index) return;
    for (std::size_t pool = 0; pool < service.status.pools.size(); ++pool)
        service.pools.changed.insert(pool);
}

std::vector<ChangedPools> Engine::take_changed_pools() {
    std::vector<ChangedPools> out;
    for (const auto* list : {&impl_->services, &impl_->leaving})
        for (const auto& service : *list)
            if (service->status.config->runs_on(model::Planes::proxy))
                out.push_back({&service->status, std::exchange(service->pools.changed, {})});
    return out;
}

}  // namespace lvs::engine
