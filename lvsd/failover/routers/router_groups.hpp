// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual routers that move together, and the pools of servers that their clients need. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"

namespace lvs::director {

// Finds the routers that bring the clients of a service. It is an index of one configuration.
class ServiceRouters {
public:
    explicit ServiceRouters(const model::Config& config);

    // Returns the names of the service's routers, each once: its `router` if it is active only on the master, or else
    // those that have one of its addresses. If none has, it returns all routers, or none for an announced service.
    [[nodiscard]] std::vector<std::string> of(const model::VirtualService& service) const;

private:
    std::vector<std::string> all_;
    std::map<IpAddress, std::set<std::string>> by_address_;
};

// Tells which services have their clients on this director.
class ServedServices {
public:
    explicit ServedServices(const engine::Engine& engine) : engine_(engine) {}

    // Call it after Engine::configure().
    void after_configure();

    // Returns whether this director is master of a router of the service, or the service has none. It is false for a
    // service that is not configured.
    [[nodiscard]] bool contains(const std::string& service) const;

private:
    const engine::Engine& engine_;
    std::map<std::string, std::vector<std::string>> routers_;  // by service
};

// A sync group, or a router that has none. Both lists have the same order on all directors.
struct RouterGroup {
    struct Election {
        std::uint8_t vrid = 0;
        std::uint64_t id = 0;  // heartbeat::router_id()
        std::string router, interface;
        Family family = Family::ipv4;
        std::uint8_t priority = 0;  // as configured
    };
    struct Pool {
        std::uint64_t id = 0;
        std::string service;
        std::size_t position = 0;  // a service without routes is pool 0
    };
    std::vector<Election> elections;  // never empty
    std::vector<Pool> pools;
    std::uint8_t best_priority = 0;  // the first election has it with the trackers of all routers up
    bool preempts = true;            // all routers do
    Duration preempt_delay{};        // the longest one
    bool has_claim = false;
    bool may_split = false;  // it is one router whose two families can have different masters
    [[nodiscard]] const Election& first() const { return elections.front(); }
};

// Returns the groups of a configuration. It leaves out a group with an address owner, which cannot yield, and groups
// that other directors could not tell apart.
[[nodiscard]] std::vector<RouterGroup> router_groups_of(const model::Config& config);

// How far apart the checks of two directors may notice one change of a pool.
struct Lag {
    Duration usual{};
    Duration after_fall{};  // from the verdict with which this director has lost the pool
};

struct PoolHealth {
    std::uint64_t pools = 0;  // a hash of the group's list of pools
    // One bit for each pool whose servers are all down; is_unserved() reads it. `not_up` also has the pools that wait
    // for a first verdict, or for another one.
    std::string down{}, not_up{};
    bool are_all_down = false;  // and there is at least one
    // By position in RouterGroup::pools, for those in `not_up`.
    std::map<std::size_t, Lag> lags{};
};

// Returns which pools of the group have no server.
[[nodiscard]] PoolHealth pool_health_of(const RouterGroup& group, const engine::Engine& engine);

// Returns whether PoolHealth::down or `not_up` has the bit of this position in RouterGroup::pools. False beyond the end of the
// string. Positions that are 8 * heartbeat::kMaxUnserved apart share a bit.
[[nodiscard]] bool is_unserved(const std::string& unserved, std::size_t pool);

}  // namespace lvs::director
