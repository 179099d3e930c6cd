// SPDX-License-Identifier: GPL-2.0-or-later
//
// Enforces each server's `upper_threshold` across all workers. The workers share one table in memory, with a row for
// each worker and a column (slot) for each server. A worker writes only its own row, so lvsd can clear the row of a
// worker that has died.
//
// A worker counts its request first and then adds up the column. If two workers do that at once, both may back off, but
// the limit is never exceeded. Free capacity goes to the request that has waited longest, in any worker.
#pragma once

#include <atomic>
#include <span>
#include <vector>

#include "lvsd/proxy/route_table.hpp"

namespace lvs::proxy {

class Limits {
public:
    struct Cell {
        std::atomic<std::uint32_t> requests;
        std::atomic<Duration::rep> waiting;  // arrival time of the oldest waiting request; 0: none waits
    };
    static constexpr std::size_t kSlots = 65536, kRowBytes = kSlots * sizeof(Cell);

    Limits() = default;
    Limits(std::span<Cell> table, std::size_t worker) : table_(table), own_(table.subspan(worker * kSlots, kSlots)) {}

    // Counts a request that arrived at `since` against the server's limit. False: the request must wait.
    [[nodiscard]] bool take(const Member& server, Time since) {
        ++own_[server.slot].requests;
        std::uint64_t all = 0;
        bool is_next = true;
        for (std::size_t at = server.slot; at < table_.size(); at += kSlots) {
            all += table_[at].requests;
            const Duration waiting(table_[at].waiting.load());
            is_next = is_next && (waiting == Duration{} || Time(waiting) >= since);
        }
        if (is_next && all <= server.limit) return true;
        give_back(server.slot);
        return false;
    }
    void give_back(std::uint16_t slot) { --own_[slot].requests; }

    // Call wait() for the waiting requests in their order of arrival.
    void wait(std::uint16_t slot, Time since) {
        if (own_[slot].waiting != 0) return;
        own_[slot].waiting = since.time_since_epoch().count();
        marked_.push_back(slot);
    }
    void forget_waiting() {
        for (const auto slot : marked_)
            own_[slot].waiting = 0;
        marked_.clear();
    }

private:
    std::span<Cell> table_, own_;
    std::vector<std::uint16_t> marked_;
};

}  // namespace lvs::proxy
