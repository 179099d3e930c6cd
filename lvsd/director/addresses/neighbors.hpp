// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds out whether an interface still reaches anybody, by asking its neighbors for their link addresses. A dead switch
// port may keep its carrier, and the health checks may use another interface. Pure. Owner: NeighborProber.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "lvsd/peers/stance.hpp"

namespace lvs::director {

class Neighbors {
public:
    static constexpr Duration kRound = std::chrono::milliseconds(200);
    static constexpr std::uint64_t kSilentRounds = 4;  // then a neighbor counts as unreachable
    static constexpr std::size_t kMax = 64, kPerRound = 8;

    // Earlier ones are asked first. In a full list it replaces the last one, unless that has answered.
    void add(const IpAddress& address, bool is_gateway = false);
    void on_answer(const IpAddress& address);
    // Begins a round. Returns the gateways, and one neighbor that answers or else the next kPerRound.
    [[nodiscard]] std::vector<IpAddress> next_round();
    // Call it at the end of a round. The silence of `directors` does not show which side is cut off.
    [[nodiscard]] peers::Reach reach(const std::set<IpAddress>& directors) const;
    // At most peers::kMaxHints neighbors that are no directors, first the ones that have ever answered.
    [[nodiscard]] std::vector<IpAddress> hints(const std::set<IpAddress>& directors) const;

private:
    struct Neighbor {
        IpAddress address;
        bool is_gateway = false;
        std::uint64_t added = 0, answered = 0;  // rounds; 0: before the first, never
    };
    [[nodiscard]] bool answers(const Neighbor& neighbor) const;

    std::vector<Neighbor> list_;
    std::uint64_t round_ = 0;
    std::size_t next_ = 0;
};

}  // namespace lvs::director
