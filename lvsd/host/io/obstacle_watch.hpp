// SPDX-License-Identifier: GPL-2.0-or-later
//
// Searches for obstacles (lvsd/host/preflight/obstacles.hpp) on a thread of its own: every two seconds, but with at
// most a hundredth of a processor. An obstacle counts from the second search in a row, because a firewall is loaded in
// steps.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <cstdint>
#include <memory>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/host/preflight/obstacles.hpp"

namespace lvs::director {

class ObstacleWatch {
public:
    explicit ObstacleWatch(asio::io_context& loop);

    // Starts a search if one is due, and does not wait for it. Returns the total obstacles of the services that had one
    // in both of the last two searches. A new `generation` ends the pause. Call it every second.
    [[nodiscard]] const preflight::Obstacles& poll(const model::Config& config, std::uint64_t generation);

private:
    class Searcher;
    struct Round;
    void finish(Round round);

    std::shared_ptr<Searcher> searcher_;  // belongs to the worker while it runs
    BlockingWorker worker_;
    preflight::Obstacles last_, lasting_;
    std::uint64_t generation_ = 0;
    Time next_{};
    bool is_running_ = false;
};

}  // namespace lvs::director
