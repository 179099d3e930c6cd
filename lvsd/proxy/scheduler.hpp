// SPDX-License-Identifier: GPL-2.0-or-later
//
// Chooses a server of a pool, for a request, a TCP connection or late binding. Counts and persistent clients are in the
// SharedMemory, so the workers act as one, and a reload or a restart changes nothing. Pure.
//
//   rr, wrr   in turn. In each round a server of wrr gets as many turns as its weight says, spread over the round.
//   lc, wlc   the server with the fewest connections, for wlc in relation to its weight. Equal ones take turns.
//             With persistence they count sessions.
//   hash      for sh and mh: weighted rendezvous hashing of the client's address. It depends only on the addresses and
//             weights of the servers, so all directors agree. If a server leaves, only its own clients move.
//   fo        the server with the highest weight, and of equal ones the first.
//
// With persistence a client is pinned to its server. The table has room for half a million clients; a new client
// replaces the one of its bucket that expires first.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "lvsd/proxy/member.hpp"

namespace lvs::proxy {

struct SharedMemory;

struct Scheduling {
    enum class Method : std::uint8_t { rr, wrr, lc, wlc, hash, fo };
    Method method = Method::wrr;
    bool hashes_port = false;
    bool retries = true;                 // a connection that a server refuses or ignores goes to another one
    Duration persistence{};              // 0: none
    std::uint64_t persistence_zone = 0;  // a client has one server in all pools with this value
    Prefix persistence_network{};        // clients of its family count as one if they agree in so many bits
    bool shares_turns = false;           // all workers have one round robin. It needs slots; otherwise each has its own
    friend bool operator==(const Scheduling&, const Scheduling&) = default;
};

// Sets SharedMemory::sessions to the clients of each slot whose entries have not expired. It reads all 4 MiB of entries.
void count_sessions(SharedMemory& memory, Time now);

class Scheduler {
public:
    using Avoided = std::span<const Endpoint>;  // servers that have failed for this connection, or are full

    Scheduler() = default;
    Scheduler(const Scheduling& scheduling, std::vector<Member> members) { configure(scheduling, std::move(members)); }

    // Replaces the settings and the members, and chooses none with weight 0. The round goes on.
    void configure(const Scheduling& scheduling, std::vector<Member> members);

    // Returns the next server by the method, without regard to persistence. Returns null if no server is left. With a
    // `key`, the method `hash` uses that instead of the client.
    [[nodiscard]] const Member* choose(SharedMemory& memory, const Endpoint& client, Avoided avoided,
                                       std::optional<std::uint64_t> key = {});

    // Returns the server of a persistent client. Returns null without persistence, if the client has no entry or an
    // expired one, or if its server is avoided or no longer in use.
    [[nodiscard]] const Member* pinned(SharedMemory& memory, Time now, const IpAddress& client, Avoided avoided) const;

    // Pins a client to the server, and returns true. Without persistence it only returns true. Returns false if the
    // client is pinned to another usable server, as when another worker was faster; pinned() returns that one.
    [[nodiscard]] bool pin(SharedMemory& memory, Time now, const IpAddress& client, const Member& server,
                           Avoided avoided) const;

    // Restarts the persistence time of a client that still has a connection in this slot. It does nothing if the
    // client's entry has expired or names another server.
    void renew(SharedMemory& memory, Time now, const IpAddress& client, std::uint16_t slot) const;

private:
    [[nodiscard]] const Member* by_hash(std::uint64_t key, Avoided avoided) const;
    [[nodiscard]] const Member* heaviest(Avoided avoided) const;
    [[nodiscard]] const Member* in_turn(std::uint64_t turn) const;
    [[nodiscard]] const Member* least_used(const SharedMemory& memory, std::uint64_t turn, Avoided avoided) const;
    [[nodiscard]] const Member* usable(std::uint16_t slot, Avoided avoided) const;

    Scheduling scheduling_;
    std::vector<Member> members_;      // with a weight
    std::vector<Member> draining_;     // without a weight, but with sessions
    std::vector<std::uint64_t> keys_;  // stats_key() of each member
    std::vector<std::uint64_t> ends_;  // each member has the places of a round up to here
    std::uint64_t stride_ = 1;         // from one turn's place to the next
    std::uint64_t turns_ = 0, second_tries_ = 0;
};

}  // namespace lvs::proxy
