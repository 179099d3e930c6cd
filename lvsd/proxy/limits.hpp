// SPDX-License-Identifier: GPL-2.0-or-later
//
// Counts the requests and connections of one worker in the SharedMemory, and enforces each server's `upper_threshold`
// across all workers.
//
// A worker counts its request first and then adds up all rows. If two workers do that at once, both may back off, but
// the limit is never exceeded. Free capacity goes to the request that has waited longest, in any worker.
#pragma once

#include <vector>

#include "lvsd/proxy/pool.hpp"
#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

class Limits {
public:
    Limits() = default;
    Limits(SharedMemory& memory, std::size_t row) : memory_(&memory), own_(memory.cells.at(row).data()) {}

    // Counts a request that arrived at `since`. False: the server is at its limit, and the request must wait.
    [[nodiscard]] bool take(const Member& server, Time since) {
        if (server.slot == SharedMemory::kNoSlot) return true;
        ++own_[server.slot].requests;
        if (server.limit == 0) return true;
        bool is_next = true;
        for (std::size_t row = 0; row < memory_->row_count(); ++row) {
            const Time waiting = memory_->cells[row][server.slot].waiting;
            is_next = is_next && (waiting == Time{} || waiting >= since);
        }
        if (is_next && memory_->count(server.slot) <= server.limit) return true;
        give_back(server.slot);
        return false;
    }
    void give_back(std::uint16_t slot) {
        if (slot != SharedMemory::kNoSlot) --own_[slot].requests;
    }

    // Call wait() for the waiting requests in their order of arrival.
    void wait(std::uint16_t slot, Time since) {
        if (own_[slot].waiting.load() != Time{}) return;
        own_[slot].waiting = since;
        marked_.push_back(slot);
    }
    void forget_waiting() {
        for (const auto slot : marked_)
            own_[slot].waiting = Time{};
        marked_.clear();
    }

private:
    SharedMemory* memory_ = nullptr;
    SharedMemory::Cell* own_ = nullptr;
    std::vector<std::uint16_t> marked_;
};

}  // namespace lvs::proxy
