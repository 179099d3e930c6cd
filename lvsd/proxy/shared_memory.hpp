// SPDX-License-Identifier: GPL-2.0-or-later
//
// The memory that lvsd shares with all processes of lvsd-proxy. It is a part of the handoff, so it also joins the next
// lvsd with the processes that still have connections from before a restart. All zero is a valid value, and unused
// pages cost nothing.
//
// It has two parts, each in a file of its own (io/mapping.hpp). The workers can only read the control part:
//
//   pids      for each row: its process.
//   slots     one for each server whose connections are counted (slot_table.hpp).
//   uses      for each slot of a service: the widest Use of its server in the pools.
//   moves     the addresses that go to another director (move.hpp).
//   blocks    the blocked clients.
//
// They write the counters:
//
//   cells     a process writes only its own row, so lvsd can clear the row of one that has died (limits.hpp).
//   clients   the servers of persistent clients (scheduler.hpp).
//   sessions  for each slot: how many of these clients it has. A worker adds a new one, and lvsd counts anew each second.
//   rates, connections   the counts of each client (client_limits.hpp).
//   turns, overloads   for each pool, by its first slot: the position of its round robin, and its Overload.
//   loads     for each row: how many clients the process has (client_share.hpp).
//   heaviest  for each row: the clients with the most load.
//
// An attacker may control a worker, so lvsd uses no number from here as an index without a bound.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>

#include "lvsd/base/base.hpp"
#include "lvsd/proxy/block_table.hpp"
#include "lvsd/proxy/client_table.hpp"
#include "lvsd/proxy/overload.hpp"

namespace lvs::proxy {

struct SharedMemory {
    static constexpr std::uint64_t kFormat = 2;  // changes with the layout, unless that only grows at its end
    static constexpr std::size_t kSlots = 65536, kRows = 128, kBuckets = 65536, kClientBuckets = 32768;
    static constexpr std::size_t kMoves = 16384;
    static constexpr std::size_t kLargestPage = 65536;  // in bytes, on any supported processor
    static constexpr std::uint16_t kNoSlot = 0;

    // The requests that a server may get. A process from before a restart has no other news of its servers.
    enum class Use : std::uint8_t { all, sessions, none };
    struct Slot {
        std::atomic<Time> deadline;  // the TCP connections of this slot end then; Time::max(): never
        // For the next lvsd: hashes of the service's name, of its first address and of the server.
        std::uint64_t name, address, server;
        Duration drain_timeout;
    };
    struct Cell {
        std::atomic<std::int32_t> requests;  // or connections
        std::atomic<std::uint32_t> limit;    // the highest one of the waiting requests
        std::atomic<Time> waiting;           // the lowest rank of those with that limit; zero: none waits
    };
    using Bucket = std::array<std::atomic<std::uint64_t>, 8>;
    struct RateEntry {
        std::atomic<std::uint64_t> owner, counts;
    };
    struct Connections {                     // for one row
        std::atomic<std::uint64_t> is_used;  // 0: nobody needs to read or clear the buckets
        std::array<Bucket, kClientBuckets> buckets;
    };
    struct MoveTable {
        std::atomic<std::uint64_t> generation, count;
        std::array<std::atomic<std::uint64_t>, kMoves> entries;
    };
    struct alignas(64) Load {  // a cache line, because its process writes it in each turn
        std::atomic<std::uint32_t> clients;
        std::atomic<std::uint32_t> accepts;  // 1: the process takes new clients
    };

    // Returns the number of rows up to the last one in use, and at most kRows. Some of them may be free.
    [[nodiscard]] std::size_t row_count() const { return std::min<std::size_t>(used_rows, kRows); }

    // The requests or connections that all processes have with this slot's server.
    [[nodiscard]] std::uint64_t count(std::uint16_t slot) const {
        std::int64_t sum = 0;
        for (std::size_t row = 0, end = row_count(); row < end; ++row)
            sum += cells[row][slot].requests;
        return static_cast<std::uint64_t>(std::max<std::int64_t>(sum, 0));
    }

    // The control part.
    std::uint64_t format;
    std::uint64_t seed;                                  // random, for the hashes in `clients`
    std::atomic<std::uint32_t> used_rows;                // the rows from here on are free
    std::atomic<std::uint32_t> last_slot;                // the slots behind it have never been used
    std::atomic<std::uint64_t> cuts;                     // rises after a deadline has become earlier
    std::atomic<Time> renewed;                           // lvsd sets it every second
    std::array<std::atomic<std::uint32_t>, kRows> pids;  // 0: the row is free
    std::array<Slot, kSlots> slots;
    std::array<std::atomic<Use>, kSlots> uses;
    MoveTable moves;
    BlockTable blocks;

    // The two parts meet at a page boundary in these unused bytes.
    std::array<std::byte, kLargestPage> gap;

    // The counters. `counts_all` is 1 if the process takes no clients, and each of its own has a slot.
    std::array<std::atomic<std::uint32_t>, kRows> counts_all;
    std::array<std::atomic<std::uint64_t>, kSlots> turns;
    std::array<std::array<Cell, kSlots>, kRows> cells;
    std::array<Bucket, kBuckets> clients;
    std::array<std::array<RateEntry, 8>, kClientBuckets> rates;
    std::array<Connections, kRows> connections;
    std::array<Overload, kSlots> overloads;
    std::array<Load, kRows> loads;
    std::array<ClientTable, kRows> heaviest;
    std::array<std::atomic<std::uint32_t>, kSlots> sessions;
};
static_assert(std::atomic<Time>::is_always_lock_free);

}  // namespace lvs::proxy
