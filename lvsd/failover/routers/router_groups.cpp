// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/router_groups.hpp"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/base/hash.hpp"
#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::director {
namespace {

constexpr Lag kShortestLag{.usual = std::chrono::seconds(2), .after_fall = std::chrono::milliseconds(300)};

RouterGroup::Election election_in(const model::VirtualRouter& router, Family family) {
    std::optional<IpAddress> lowest;
    for (const auto* list : {&router.addresses, &router.excluded})
        for (const auto& each : *list)
            if (each.address.family() == family) lowest = std::min(each.address, lowest.value_or(each.address));

    const auto vrid = static_cast<std::uint8_t>(router.vrid.value());
    return {.vrid = vrid,
            .id = heartbeat::router_id(vrid, lowest.value_or(IpAddress())),
            .router = router.name,
            .interface = router.interface,
            .family = family,
            .priority = static_cast<std::uint8_t>(router.priority.value())};
}

void add_router(RouterGroup& group, const model::VirtualRouter& router) {
    for (const auto family : {Family::ipv4, Family::ipv6})
        if (has_election(router, family)) group.elections.push_back(election_in(router, family));

    if (!router.preempt) group.preempts = false;
    group.preempt_delay = std::max(group.preempt_delay, router.preempt_delay);
    if (!router.claim.empty()) group.has_claim = true;
}

void mark_unserved(std::string& unserved, std::size_t pool) {
    const auto byte = pool / 8 % heartbeat::kMaxUnserved;
    if (unserved.size() <= byte) unserved.resize(byte + 1);
    unserved[byte] = static_cast<char>(unserved[byte] | 1 << pool % 8);
}

std::vector<RouterGroup::Pool> group_pools_of(const model::VirtualService& service) {
    const auto key = ipvs::to_string(std::ranges::min(engine::service_keys(service)));
    if (service.runs_on(model::Planes::layer4)) return {{hash_of(key), service.name, 0}};

    std::vector<RouterGroup::Pool> pools;
    for (std::size_t i = 0; i < service.pools.size(); ++i)
        pools.push_back({hash_of(key + " " + service.pools[i].name), service.name, i});
    return pools;
}

// The health is unknown before the first verdict, and from the first failed run until the verdict "down".
model::Health health_in_pool(const engine::ServerStatus& server, std::size_t pool, const engine::Engine& engine) {
    using engine::ServerState;
    if (server.is_sorry || server.is_fenced() || server.role == engine::Role::other) return model::Health::down;
    if (server.is_last_resort && !server.overrides.admin) return model::Health::up;

    if (server.state == ServerState::starting) return model::Health::unknown;
    if (server.state != ServerState::up && server.state != ServerState::standby) return model::Health::down;

    const auto is_in_transition = [&engine](model::CheckId id) { return engine.is_in_transition(id); };
    if (std::ranges::any_of(server.checks, is_in_transition)) return model::Health::unknown;

    const auto fault = server.failed_pools.find(pool);
    return fault == server.failed_pools.end() ? model::Health::up : fault->second.health;
}

// A server may fail at the very end of our run. Another director's next run then shows that, at the latest by its
// timeout. The time of our failed runs counts towards that, unless the server passes again.
Lag lag_of(const engine::ServerStatus& server, const engine::Engine& engine) {
    auto out = kShortestLag;
    for (const auto id : server.checks)
        if (const auto* wanted = engine.check(id)) {
            const auto& check = *wanted->check;
            const auto lag = std::max(check.interval, check.timeout) + check.jitter + 2 * check.timeout;
            const auto failed_for = engine.is_in_transition(id) ? Duration{} : engine.fell_after(id);
            out.usual = std::max(out.usual, lag);
            out.after_fall = std::max(out.after_fall, lag - failed_for);
        }
    return out;
}

// The health of its best server. The lag counts only if that is not up.
std::pair<model::Health, Lag> judge_pool(const RouterGroup::Pool& pool, const engine::Engine& engine) {
    const auto* service = engine.service(pool.service);
    if (service == nullptr) return {model::Health::unknown, {}};
    const auto* members =
        pool.position < service->pool_servers.size() ? &service->pool_servers[pool.position] : nullptr;

    auto best = model::Health::down;
    auto lag = kShortestLag;
    for (std::size_t i = 0; i < (members != nullptr ? members->size() : service->servers.size()); ++i) {
        const auto& server = service->servers[members != nullptr ? (*members)[i] : i];
        const auto health = health_in_pool(server, pool.position, engine);
        if (health == model::Health::up) return {health, {}};
        if (health == model::Health::unknown) best = health;

        const auto own = lag_of(server, engine);
        lag = {std::max(lag.usual, own.usual), std::max(lag.after_fall, own.after_fall)};
    }
    return {best, lag};
}

}  // namespace

ServiceRouters::ServiceRouters(const model::Config& config) {
    for (const auto& router : config.routers) {
        all_.push_back(router.name);
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                by_address_[each.address].insert(router.name);
    }
}

std::vector<std::string> ServiceRouters::of(const model::VirtualService& service) const {
    if (service.active == model::Active::master) return {service.router};

    std::set<std::string> holders;
    for (const auto& each : addresses_of(service)) {
        const auto found = by_address_.find(each.address);
        if (found != by_address_.end()) holders.insert(found->second.begin(), found->second.end());
    }

    // If no router has an address of the service, as with a firewall mark, any router may bring its clients.
    if (holders.empty() && service.announce == model::Announce::never) return all_;
    return {holders.begin(), holders.end()};
}

void ServedServices::after_configure() {
    const ServiceRouters routers(engine_.config());
    routers_.clear();
    for (const auto& service : engine_.config().services)
        routers_.emplace(service.name, routers.of(service));
}

bool ServedServices::contains(const std::string& service) const {
    const auto routers = routers_.find(service);
    if (routers == routers_.end()) return false;

    const auto is_master = [this](const std::string& router) { return engine_.is_master(router); };
    return routers->second.empty() || std::ranges::any_of(routers->second, is_master);
}

std::vector<RouterGroup> router_groups_of(const model::Config& config) {
    std::vector<RouterGroup> all(config.sync_groups.size());
    std::map<std::string, std::size_t> places;  // by router
    for (std::size_t i = 0; i < all.size(); ++i)
        for (const auto& name : config.sync_groups[i].routers)
            places[name] = i;

    std::map<std::size_t, int> gains;  // by group: the sum of the positive weights
    for (const auto& router : config.routers) {
        const bool is_alone = places.try_emplace(router.name, all.size()).second;
        if (is_alone) all.emplace_back();

        const auto place = places[router.name];
        add_router(all[place], router);
        all[place].may_split =
            is_alone && all[place].elections.size() == 2 && router.families != model::Families::together;
        for (const auto& track : router.track)
            gains[place] += std::max<int>(track.weight, 0);
    }

    const ServiceRouters routers(config);
    for (const auto& service : config.services) {
        const auto pools = group_pools_of(service);
        std::set<std::size_t> groups;
        for (const auto& name : routers.of(service))
            if (const auto place = places.find(name); place != places.end()) groups.insert(place->second);
        for (const auto group : groups)
            std::ranges::copy(pools, std::back_inserter(all[group].pools));
    }

    std::multiset<std::uint64_t> ids;
    for (std::size_t place = 0; place < all.size(); ++place) {
        auto& group = all[place];
        if (group.elections.empty()) continue;

        std::ranges::sort(group.elections, {}, [](const auto& each) { return std::pair(each.vrid, each.id); });
        std::ranges::sort(group.pools, {}, &RouterGroup::Pool::id);
        group.best_priority =
            static_cast<std::uint8_t>(std::min(group.first().priority + gains[place], vrrp::kOwner - 1));
        ids.insert(group.first().id);
    }

    std::erase_if(all, [&ids](const RouterGroup& group) {
        return group.elections.empty() || ids.count(group.first().id) > 1 ||
               std::ranges::count(group.elections, vrrp::kOwner, &RouterGroup::Election::priority) != 0;
    });
    return all;
}

PoolHealth pool_health_of(const RouterGroup& group, const engine::Engine& engine) {
    PoolHealth result{.pools = 1, .are_all_down = !group.pools.empty()};
    for (std::size_t i = 0; i < group.pools.size(); ++i) {
        result.pools = mixed(result.pools + group.pools[i].id) | 1U;
        const auto [health, lag] = judge_pool(group.pools[i], engine);
        if (health != model::Health::down) result.are_all_down = false;
        if (health == model::Health::up) continue;

        if (health == model::Health::down) mark_unserved(result.down, i);
        mark_unserved(result.not_up, i);
        result.lags[i] = lag;
    }
    return result;
}

bool is_unserved(const std::string& unserved, std::size_t pool) {
    const auto byte = pool / 8 % heartbeat::kMaxUnserved;
    return byte < unserved.size() && (unserved[byte] & 1 << pool % 8) != 0;
}

}  // namespace lvs::director
