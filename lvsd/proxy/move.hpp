// SPDX-License-Identifier: GPL-2.0-or-later
//
// Addresses that move to another director. The connections of lvsd-proxy cannot follow them.
//
// The listening sockets of a Move ignore SYNs. TCP sends them again, and then they reach the next master.
// The workers read the moves from the SharedMemory, so those from before a restart obey, too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "lvsd/base/base.hpp"

namespace lvs::proxy {

struct SharedMemory;

// TCP repeats a SYN after 1 s and after 3 s. The second one should find the next master.
inline constexpr Duration kMoveDrain = std::chrono::seconds(2);

struct Move {
    enum class Action : std::uint8_t {
        drain,          // idle connections and sessions close, and the others after their requests
        reset,          // both sides of every connection end at once
        drain_tunnels,  // only idle sessions of the TCP proxy close, and all listeners still accept
        keep,           // the address is away, but nobody else has it; its connections wait for it
    };
    Action action = Action::drain;
    std::set<std::uint16_t> ports{};  // their connections are counted

    [[nodiscard]] bool ignores_syns_for(std::uint16_t port) const {
        return action != Action::drain_tunnels && ports.contains(port);
    }
    friend bool operator==(const Move&, const Move&) = default;
};
using Moves = std::map<IpAddress, Move>;

// The connections on which a client may still wait, by moving address and port. An absent one is not counted yet.
using OpenConnections = std::map<IpAddress, std::map<std::uint16_t, std::size_t>>;

// Publishes the moves for all workers. Moves beyond SharedMemory::kMoves are left out.
void write_moves(SharedMemory& memory, const Moves& moves);

// A worker's copy of the moves.
class MoveReader {
public:
    // Updates the copy. Returns true if lvsd has written the moves since the last call.
    bool read(const SharedMemory& memory);

    // Returns true if no address was moving at the last read().
    [[nodiscard]] bool empty() const { return entries_.empty(); }

    // Returns nullopt if the address does not move.
    [[nodiscard]] std::optional<Move::Action> action_for(const IpAddress& address) const;

private:
    std::uint64_t generation_ = 0;
    std::set<std::uint64_t> entries_;
};

}  // namespace lvs::proxy
