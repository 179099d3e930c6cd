// SPDX-License-Identifier: GPL-2.0-or-later
//
// The facts by which directors with a key rank each other. lvsd/failover/ranking has the rules.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/states.hpp"

namespace lvs::heartbeat {

// The best host that answers a director on a network, from worst to best.
enum class Reachability : std::uint8_t {
    unknown,  // it does not ask, or waits for the first answers
    nobody,
    insiders,  // only directors and real servers, which may be cut off together with it
    neighbors,
    gateway,
};

// Why a backup does not take the addresses for its higher priority alone. With several reasons it names the last one.
enum class Restraint : std::uint8_t {
    none,
    settling,      // it has only just met the master, and may not have noticed a cut yet
    switchover,    // the operator has moved the addresses away
    hold_down,     // it has had to yield, or has failed to take over
    cut,           // a network does not connect all directors, and this one may be on the wrong side
    failed_claim,  // from here on it also comes after the other backups
    lacks_connections,
    old_configuration,
    no_witness,
};

inline constexpr std::size_t kMaxUnserved = 512;  // bytes
inline constexpr std::size_t kMaxHints = 4;

// The state of a director in one sync group, or in one virtual router that has none.
struct ElectionState {
    std::uint64_t group = 0;  // router_id() of the router with the lowest VRID
    std::uint8_t vrid = 0;    // that VRID
    bool is_master = false;

    // The ranking reads these.
    bool may_hold = false;                       // its routers run, and neither the operator nor the witness forbids it
    Reachability reach = Reachability::unknown;  // the worst on the networks that any director names in `cuts`
    Reachability best_reach = Reachability::unknown;  // the best on those networks
    bool claim_fails = false;                         // the cloud sends the clients elsewhere
    std::uint64_t pools = 0;                          // a hash of the list of pools behind the addresses
    std::string unserved{};      // bit i: pool i (modulo 8 * kMaxUnserved) has no server; no zeros at the end
    bool has_no_server = false;  // the checks have found every pool down
    std::uint8_t priority = 0;
    std::uint8_t priority_loss = 0;  // the priority that it has lost by trackers and penalties
    bool preempts = false;           // it has `preempt`, has settled, and its `preempt_delay` is over
    Restraint restraint = Restraint::none;

    // The hand-over. Directors are named by their Report::id, and 0 is none.
    std::uint64_t master = 0;     // it gets the election states of this master
    std::uint64_t successor = 0;  // it has just left the addresses to this director
    bool has_claimed = false;     // as the master, it has made the cloud send it the clients

    // It can neither serve nor talk with another director. The others leave it to VRRP, and do not rank it.
    bool is_isolated = false;

    // The search for a cut.
    bool misses_adverts = false;
    bool is_missed = false;            // a master's answer to `misses_adverts`
    std::uint64_t cuts = 0;            // bit i: the network of election i (modulo 64) may be cut
    std::vector<IpAddress> hints{};    // neighbors on those networks; a backup may know no client
    std::uint64_t default_routes = 0;  // bit i: a backup has had one over the network of election i

    // Returns its priority with all trackers up, and without a penalty.
    [[nodiscard]] int best_priority() const { return priority + priority_loss; }

    friend bool operator==(const ElectionState&, const ElectionState&) = default;
};

// The way on which the election states of a director arrive.
enum class Way : std::uint8_t { direct, relayed, witness };

struct Peer {  // another director
    std::uint64_t id = 0;
    std::string name{};
    model::PeerState state = model::PeerState::present;
    bool is_restarting = false;
    std::set<std::string> working{}, lost{};  // our interfaces on which the link works both ways, and no longer does
    std::set<IpAddress> addresses{};
    std::map<std::uint64_t, ElectionState> election_states{};  // by group; none while they do not arrive
    Way way = Way::direct;

    // Returns whether the link works both ways on any interface.
    [[nodiscard]] bool answers() const { return !working.empty(); }

    // Returns whether its messages arrive, although for some time it has got none of ours.
    [[nodiscard]] bool is_deaf() const { return !answers() && !lost.empty(); }

    friend bool operator==(const Peer&, const Peer&) = default;
};

struct Peers {
    std::vector<Peer> list;
    std::map<std::uint64_t, Time> last_seen;  // by id: when election states last arrived
};

}  // namespace lvs::heartbeat
