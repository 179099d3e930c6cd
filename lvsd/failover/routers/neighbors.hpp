// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds out whether an interface still reaches anybody, by asking its neighbors for their link addresses. A dead switch
// port may keep its carrier, and the health checks may use another interface. Pure. Owner: NeighborProber.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "lvsd/cluster/heartbeat/stance.hpp"

namespace lvs::director {

class Neighbors {
public:
    // A round has one probe, because switches with ARP inspection limit the rate of a port.
    static constexpr Duration kRound = std::chrono::milliseconds(200);
    static constexpr std::uint64_t kSilentRounds = 4;  // then a neighbor counts as unreachable
    static constexpr std::size_t kMax = 64;

    // Adds a neighbor to ask; earlier ones are asked first. Ignores a known one, and a link-local one that is no
    // gateway. In a full list it replaces the last silent one that is no gateway or hint, or else is dropped.
    void add(const IpAddress& address, bool is_gateway = false);

    // Takes the hints() of the other directors. They are asked before the other neighbors, and anew after a change.
    void set_peer_hints(const std::set<IpAddress>& addresses);

    // Records that the neighbor has answered in this round. Ignores an address that is not in the list.
    void on_answer(const IpAddress& address);

    // Begins a round. Returns the neighbor to ask, if any is known.
    [[nodiscard]] std::optional<IpAddress> next_round();

    // Returns the best that answers: a `gateway`, or other `neighbors`. If none does, it returns `isolated`, or `alone`
    // if only `directors` and new neighbors are silent: their silence does not show which side is cut off. It is
    // `unknown` for the first kSilentRounds, and until the neighbors that are likely to improve it have had their
    // probes. Call it at the end of a round.
    [[nodiscard]] heartbeat::Reach reach(const std::set<IpAddress>& directors) const;

    // Returns a neighbor that answers, or else at most heartbeat::kMaxHints others, first the ones that have ever
    // answered. None is a director.
    [[nodiscard]] std::vector<IpAddress> hints(const std::set<IpAddress>& directors) const;

private:
    struct Neighbor {
        IpAddress address;
        bool is_gateway = false;
        std::uint64_t added = 0, answered = 0;  // rounds; 0: before the first, never
        std::uint64_t asked = 0;                // the round of its last probe
        std::uint64_t unanswered = 0;           // probes since its last answer
    };
    [[nodiscard]] bool answers(const Neighbor& neighbor) const;
    [[nodiscard]] bool is_preferred(const Neighbor& neighbor) const;
    [[nodiscard]] bool is_undecided(const Neighbor& neighbor) const;
    [[nodiscard]] Neighbor& choose();

    std::vector<Neighbor> list_;
    std::set<IpAddress> peer_hints_;
    std::uint64_t round_ = 0;
    std::size_t next_ = 0;
};

}  // namespace lvs::director
