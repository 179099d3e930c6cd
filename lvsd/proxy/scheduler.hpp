// SPDX-License-Identifier: GPL-2.0-or-later
//
// Chooses the server of a connection with `forward = "proxy"`, or of a request for which a Pool will not do. All its state is in the SharedMemory, so the workers act
// as one, and a reload or a restart changes nothing. Pure.
//
//   rr, wrr   in turn. In each round a server of wrr gets as many turns as its weight says, spread over the round.
//   lc, wlc   the server with the fewest connections, for wlc in relation to its weight. Equal ones take turns.
//   hash      for sh and mh: weighted rendezvous hashing of the client's address. It depends only on the addresses and
//             weights of the servers, so all directors agree. If a server leaves, only its own clients move.
//
// With persistence a client is pinned to its server. The table has room for half a million clients; a new client
// replaces the one of its bucket that expires first.
#pragma once

#include <optional>
#include <span>

#include "lvsd/proxy/pool.hpp"

namespace lvs::proxy {

struct SharedMemory;

struct Scheduling {
    enum class Method : std::uint8_t { rr, wrr, lc, wlc, hash };
    Method method = Method::wlc;
    bool hashes_port = false;
    bool retries = true;     // a connection that a server refuses or ignores goes to another one
    Duration persistence{};  // 0: none
    // The service's first address. The length applies to clients of its family: those of one network count as one.
    Prefix persistence_key{};
    std::uint16_t persistence_port = 0;
    std::uint64_t persistence_route = 0;  // a client has a server for each value
    friend bool operator==(const Scheduling&, const Scheduling&) = default;
};

class Scheduler {
public:
    using Avoided = std::span<const Endpoint>;  // servers that have failed for this connection, or are full

    // Ignores the members with weight 0.
    Scheduler(const Scheduling& scheduling, std::vector<Member> members);
    // Ignores persistence. Null: no server is left. `key` is hashed instead of the client.
    [[nodiscard]] const Member* choose(SharedMemory& memory, const Endpoint& client, Avoided avoided,
                                       std::optional<std::uint64_t> key = {}) const;
    [[nodiscard]] const Member* by_hash(std::uint64_t key, Avoided avoided) const;

    // The server of a persistent client. Null: it has none that it can use.
    [[nodiscard]] const Member* pinned(SharedMemory& memory, Time now, const IpAddress& client, Avoided avoided) const;
    // False: another worker has just pinned the client to another server, which pinned() now returns.
    [[nodiscard]] bool pin(SharedMemory& memory, Time now, const IpAddress& client, const Member& server,
                           Avoided avoided) const;
    // The client still has a connection in this slot. Its time begins again, unless it has another server by now.
    void renew(SharedMemory& memory, Time now, const IpAddress& client, std::uint16_t slot) const;

private:
    [[nodiscard]] const Member* in_turn(std::uint64_t turn) const;
    [[nodiscard]] const Member* least_used(const SharedMemory& memory, std::uint64_t turn, Avoided avoided) const;
    [[nodiscard]] const Member* usable(std::uint16_t slot, Avoided avoided) const;

    Scheduling scheduling_;
    std::vector<Member> members_;
    std::vector<std::uint64_t> keys_;  // stats_key() of each member
    std::vector<std::uint64_t> ends_;  // each member has the places of a round up to here
    std::uint64_t stride_ = 1;         // from one turn's place to the next
};

}  // namespace lvs::proxy
