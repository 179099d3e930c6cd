// SPDX-License-Identifier: GPL-2.0-or-later
//
// The processes that run the checks: their state and size for the snapshot, their heartbeats for the metrics.
#pragma once

#include <string>
#include <vector>

#include "checkers/wire.hpp"
#include "lvsd/api/metrics/metrics.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

class CheckerStatus {
public:
    // Returns whether the workers were ever started. It stays true when one is lost.
    [[nodiscard]] bool is_started() const { return status_.state != status::CheckerState::off; }

    // Records that the workers are starting.
    void on_start(status::WallTime now);

    // A worker has started (`up`) or was lost. `all_run`: all workers are running now.
    void on_worker(bool up, bool all_run, status::WallTime now);

    // Adds the heartbeat's counts of checks to `stats`, and sets the lag there to the worst of all workers. `worker` is
    // a position from 0. It throws std::out_of_range unless that is below `workers`.
    void on_heartbeat(std::size_t worker, std::size_t workers, const checkers::wire::Heartbeat& heartbeat,
                      metrics::Stats& stats);

    // Returns the status, with the memory that the processes `pids` use now. `ready` of the configured `workers` run.
    [[nodiscard]] const status::Checker& measure(unsigned workers, unsigned ready, const std::vector<pid_t>& pids);

private:
    status::Checker status_;
    std::vector<checkers::wire::Heartbeat> heartbeats_;  // the last of each worker
};

}  // namespace lvs::director
