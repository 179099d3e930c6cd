// SPDX-License-Identifier: GPL-2.0-or-later
//
// The facts from which directors with a key agree on one master. lvsd/failover/routers/mastership.hpp has the rules.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/states.hpp"

namespace lvs::heartbeat {

// The hosts that answer a director on a network, from worst to best.
enum class Reach : std::uint8_t {
    unknown,   // it does not ask, or waits for the first answers
    isolated,  // it knows neighbors, and none answers
    alone,     // it knows none
    neighbors,
    gateway,
};

inline constexpr std::size_t kMaxUnserved = 512;  // bytes
inline constexpr std::size_t kMaxHints = 4;

// The state of a director in one sync group, or in one virtual router that has none.
struct Stance {
    std::uint64_t group = 0;  // router_id() of the router with the lowest VRID
    std::uint8_t vrid = 0;    // that VRID
    bool is_master = false;
    bool is_ready = false;   // it is master or could be
    bool is_behind = false;  // its configuration is out of date
    std::uint8_t priority = 0;
    std::uint8_t handicap = 0;  // the priority that it has lost by trackers and penalties
    bool misses_adverts = false;
    bool is_missed = false;        // a master's answer to `misses_adverts`
    std::uint64_t cuts = 0;        // bit i: the network of election i (modulo 64) does not connect all directors
    Reach reach = Reach::unknown;  // the worst on those networks
    std::uint64_t pools = 0;       // a hash of the list of pools behind the addresses; 0: their health is not known
    std::string unserved{};        // bit i: pool i (modulo 8 * kMaxUnserved) has no server; no zeros at the end
    Duration drain_time{};         // a master needs this long before a preemption
    bool wants_to_preempt = false;
    std::uint64_t successor = 0;     // Report::id of the director to which it has just yielded; 0: none
    std::vector<IpAddress> hints{};  // neighbors on the first network that is cut; a backup may know no client
    friend bool operator==(const Stance&, const Stance&) = default;
};

struct Partner {  // another director
    std::uint64_t id = 0;
    std::string name{};
    model::PeerState state = model::PeerState::present;
    bool is_restarting = false;
    std::set<std::string> working{}, lost{};  // our interfaces on which the link works both ways, and no longer does
    std::set<IpAddress> addresses{};
    std::map<std::uint64_t, Stance> stances{};  // by group; none unless it is present
    friend bool operator==(const Partner&, const Partner&) = default;
};

struct Partners {
    std::vector<Partner> list;
    std::map<std::uint64_t, Time> last_seen;  // by id: when stances last arrived
};

}  // namespace lvs::heartbeat
