// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/io/checker_status.hpp"

#include <unistd.h>

#include <algorithm>
#include <fstream>

namespace lvs::director {
namespace {

std::uint64_t resident_bytes(pid_t pid) {
    std::ifstream file("/proc/" + std::to_string(pid) + "/statm");
    std::uint64_t size = 0, resident = 0;  // pages
    return file >> size >> resident ? resident * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE)) : 0;
}

}  // namespace

void CheckerStatus::on_start(status::WallTime now) {
    status_.state = status::CheckerState::starting;
    status_.since = now;
}

void CheckerStatus::on_worker(bool up, bool all_run, status::WallTime now) {
    if (!up) status_.state = status::CheckerState::lost;
    if (up && all_run) status_.state = status::CheckerState::running;
    if (!up) ++status_.restarts;
    status_.since = now;
}

// The metrics show the sums of all workers, and the worst lag of any.
void CheckerStatus::on_heartbeat(std::size_t worker, std::size_t workers, const checkers::wire::Heartbeat& heartbeat,
                                 metrics::Stats& stats) {
    heartbeats_.resize(workers);
    heartbeats_.at(worker) = heartbeat;
    stats.checks_started += heartbeat.started;
    stats.checks_unchecked += heartbeat.unchecked;

    stats.check_lag = {};
    for (const auto& beat : heartbeats_) {
        stats.check_lag.p50 = std::max(stats.check_lag.p50, beat.lag_p50);
        stats.check_lag.p99 = std::max(stats.check_lag.p99, beat.lag_p99);
        stats.check_lag.max = std::max(stats.check_lag.max, beat.lag_max);
        stats.check_lag.running += beat.running;
    }
}

const status::Checker& CheckerStatus::measure(unsigned workers, unsigned ready, const std::vector<pid_t>& pids) {
    status_.configured = workers;
    status_.running = ready;
    status_.pid = pids.empty() ? 0 : static_cast<std::uint32_t>(pids.front());
    status_.memory = 0;
    for (const auto pid : pids)
        status_.memory += resident_bytes(pid);
    return status_;
}

}  // namespace lvs::director
