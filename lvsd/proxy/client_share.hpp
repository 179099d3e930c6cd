// SPDX-License-Identifier: GPL-2.0-or-later
//
// Spreads new clients over the workers, which all accept from the same sockets. Without it, the worker that happens to
// run would take a whole burst, and keep those connections for their life.
//
// A worker that has more than its share yields: it leaves the accept queue to the others. It does not know whether they
// are able to accept, so it yields for at most kPatience in each second. That bounds the harm of a worker that is
// stalled, dead, overloaded or lying.
//
// Pure. Owner: the worker.
#pragma once

#include <cstddef>
#include <cstdint>

#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

class ClientShare {
public:
    static constexpr Duration kPatience = std::chrono::milliseconds(50);

    ClientShare() = default;
    ClientShare(SharedMemory& memory, std::size_t row) : memory_(&memory), own_(&memory.loads.at(row)) {}

    // Tells the other workers how many clients this one has, and whether it takes more.
    void publish(std::size_t clients, bool accepts) {
        clients_ = clients;
        own_->clients.store(static_cast<std::uint32_t>(clients), std::memory_order_relaxed);
        own_->accepts.store(accepts ? 1 : 0, std::memory_order_relaxed);
    }

    // Returns true if this worker should leave the accept queue to the others.
    // `waiting`: the clients in the accept queue. They count for the shares, so a burst is divided in one go.
    [[nodiscard]] bool should_yield(std::size_t waiting) const {
        if (yielded_ >= kPatience) return false;

        std::uint64_t workers = 1, all = clients_ + waiting;
        for (std::size_t row = 0, end = memory_->row_count(); row < end; ++row) {
            const auto& load = memory_->loads[row];
            if (&load == own_ || load.accepts == 0) continue;
            ++workers;
            all += load.clients;
        }

        const auto share = (all + workers - 1) / workers;
        return clients_ > share + share / kTolerance;
    }

    // Adds `time` to how long this worker has yielded in this second. From kPatience on, should_yield() is false.
    void on_yielded(Duration time) { yielded_ += time; }

    // Gives the worker its whole kPatience again.
    void on_second() { yielded_ = {}; }

private:
    static constexpr std::uint64_t kTolerance = 64;  // one in so many clients is not worth a wait

    const SharedMemory* memory_ = nullptr;
    SharedMemory::Load* own_ = nullptr;
    std::size_t clients_ = 0;
    Duration yielded_{};  // in this second
};

}  // namespace lvs::proxy
