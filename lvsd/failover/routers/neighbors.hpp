// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds out whether an interface still reaches anybody, by asking its neighbors for their link addresses. A dead switch
// port may keep its carrier, and the health checks may use another interface. Each family has its own Neighbors.
// Pure. Owner: NeighborProber.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "lvsd/cluster/heartbeat/election_state.hpp"
#include "lvsd/failover/routers/desired.hpp"

namespace lvs::director {

class Neighbors {
public:
    // A round has one probe, because switches with ARP inspection limit the rate of a port.
    static constexpr Duration kRound = std::chrono::milliseconds(200);
    static constexpr Duration kWatchRound = std::chrono::seconds(1);  // while no network is cut, for the gateway
    static constexpr std::uint64_t kSilentRounds = 4;                 // then a neighbor counts as unreachable
    static constexpr std::size_t kMax = 64;

    // Adds a neighbor to ask; earlier ones are asked first. `proves` is the reach that its answer shows. Ignores a known
    // one, a link-local one that is no gateway, and more than a few insiders. In a full list it replaces the last silent
    // one that is no gateway or hint, or else is dropped.
    void add(const IpAddress& address, heartbeat::Reachability proves = heartbeat::Reachability::neighbors);

    // Takes the hints() of the other directors. They are asked before the other neighbors, and anew after a change.
    void set_peer_hints(const std::set<IpAddress>& addresses);

    // Records that the neighbor has answered in this round. Ignores an address that is not in the list.
    void on_answer(const IpAddress& address);

    // Begins a round. Returns the neighbor to ask, if any is known.
    [[nodiscard]] std::optional<IpAddress> next_round();

    // Returns what the best neighbor that answers proves. It is `unknown` for the first kSilentRounds, and until the
    // neighbors that are likely to improve it have had their probes. Call it at the end of a round.
    [[nodiscard]] heartbeat::Reachability reach() const;

    // Returns the best neighbor that answers, or else at most heartbeat::kMaxHints others, first the ones that have ever
    // answered. None is an insider.
    [[nodiscard]] std::vector<IpAddress> hints() const;

private:
    struct Neighbor {
        IpAddress address;
        heartbeat::Reachability proves{};
        std::uint64_t answered = 0, asked = 0;  // the rounds of its last answer and probe; 0: never
        std::uint64_t unanswered = 0;           // probes since its last answer
    };
    [[nodiscard]] bool answers(const Neighbor& neighbor) const;
    [[nodiscard]] bool is_preferred(const Neighbor& neighbor) const;
    [[nodiscard]] bool is_undecided(const Neighbor& neighbor) const;
    [[nodiscard]] const Neighbor* best_answer() const;
    [[nodiscard]] const Neighbor& choose();

    std::vector<Neighbor> list_;
    std::set<IpAddress> peer_hints_;
    std::uint64_t round_ = 0;
    std::uint64_t searches_ = 0;
};

// Returns what the answer of a host on the link proves, if it is no gateway.
[[nodiscard]] heartbeat::Reachability reach_by(const IpAddress& address, const NeighborProbes& probes);

// Returns an interface's reach by family. For the clients of one, the gateway of the other is an ordinary neighbor.
[[nodiscard]] std::map<Family, heartbeat::Reachability> reach_of(const Neighbors& ipv4, const Neighbors& ipv6);

// Returns an interface's hints. One neighbor that answers is enough for both families.
[[nodiscard]] std::vector<IpAddress> hints_of(const Neighbors& ipv4, const Neighbors& ipv6);

}  // namespace lvs::director
