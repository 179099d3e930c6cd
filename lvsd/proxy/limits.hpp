// SPDX-License-Identifier: GPL-2.0-or-later
//
// Counts the requests and connections of one worker in the SharedMemory, and enforces each server's `upper_threshold`
// across all workers.
//
// A worker counts its request first and then adds up all rows. If two workers do that at once, both may back off, but
// the limit is never exceeded. Free capacity goes to the waiting request with the lowest rank, in any worker.
// The rank is its arrival time, unless its pool is overloaded. Services can have different limits for one server,
// and a waiting request has no claim to a place above its own limit.
#pragma once

#include <vector>

#include "lvsd/proxy/member.hpp"
#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

class Limits {
public:
    Limits() = default;
    Limits(SharedMemory& memory, std::size_t row) : memory_(&memory), own_(memory.cells.at(row).data()) {}

    // Counts a request of this rank, and returns true. Returns false, and counts nothing, if the server is at its limit
    // or a request with a lower rank waits for the place. A server without a slot is never counted, and gives true.
    [[nodiscard]] bool take(const Member& server, Time rank) {
        if (server.slots.own == SharedMemory::kNoSlot) return true;
        if (!take(server.slots.own, server.limit_in_service(), rank)) return false;
        if (take(server.slots.group, server.limit, rank)) return true;
        --own_[server.slots.own].requests;
        return false;
    }

    // Ends the count of a request that take() has counted for a server with these slots.
    void give_back(Slots slots) {
        if (slots.own == SharedMemory::kNoSlot) return;
        --own_[slots.own].requests;
        if (slots.group != SharedMemory::kNoSlot) --own_[slots.group].requests;
    }

    // Shows all workers that a request of this rank waits for the server. Call it in the order of the ranks.
    void wait(const Member& server, Time rank) {
        if (server.has_own_count) {
            mark(server.slots.group, server.limit, rank);
            return;
        }

        const auto is_full = [&](std::uint16_t slot) { return memory_->count(slot) >= server.limit; };
        mark(server.slots.own, server.limit, rank);
        if (server.slots.group == SharedMemory::kNoSlot) return;
        // Routes without the group can fill the slot of the service. A free place of the group is then of no use.
        if (is_full(server.slots.group) || !is_full(server.slots.own)) mark(server.slots.group, server.limit, rank);
    }

    // Undoes all calls of wait().
    void forget_waiting() {
        for (const auto slot : marked_)
            own_[slot].waiting = Time{};
        marked_.clear();
    }

private:
    // A busy server falls below the highest limit first.
    void mark(std::uint16_t slot, std::uint32_t limit, Time rank) {
        auto& cell = own_[slot];
        if (slot == SharedMemory::kNoSlot || (cell.waiting.load() != Time{} && cell.limit >= limit)) return;
        cell.limit = limit;
        cell.waiting = rank;
        marked_.push_back(slot);
    }
    [[nodiscard]] bool take(std::uint16_t slot, std::uint32_t limit, Time rank) {
        if (slot == SharedMemory::kNoSlot) return true;
        ++own_[slot].requests;
        if (limit == 0) return true;

        const auto place = memory_->count(slot);
        bool is_next = place <= limit;
        for (std::size_t row = 0; row < memory_->row_count(); ++row) {
            const auto& cell = memory_->cells[row][slot];
            const Time waiting = cell.waiting;
            is_next = is_next && (waiting == Time{} || waiting >= rank || place > cell.limit);
        }
        if (is_next) return true;

        --own_[slot].requests;
        return false;
    }

    SharedMemory* memory_ = nullptr;
    SharedMemory::Cell* own_ = nullptr;
    std::vector<std::uint16_t> marked_;
};

}  // namespace lvs::proxy
