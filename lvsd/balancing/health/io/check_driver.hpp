// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the desired checks and reports their results. Trials run in a checker of their own, so they change no health.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "checkers/io/client.hpp"
#include "lvsd/balancing/health/io/checker_status.hpp"
#include "lvsd/balancing/health/io/checks_via_service.hpp"
#include "lvsd/balancing/health/named_checks.hpp"
#include "lvsd/base/runner/io/client.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/run.hpp"

namespace lvs::director {

class CheckDriver final : public DriverOf<CheckEffect> {
public:
    // `table`: the kernel's, as last read. It outlives this object.
    CheckDriver(asio::io_context& loop, const Options& options, runner::Runner& runner, const ipvs::Table& table,
                metrics::Stats& stats, LoopCallbacks callbacks);

    // The first check starts the workers. The health that they know already is reported before reconcile() returns.
    void reconcile(const Desired& desired) override;
    void perform(CheckEffect effect, const Desired& desired) override;

    // Ends the workers and the trials, and cancels scripts. No verdict is reported afterwards.
    void stop(const Desired& desired) override;

    // Runs these checks once, in place of the former trials. A TrialRun answers each.
    // A check that cannot run here fails. An empty list only ends the former trials.
    void reconcile_trials(const std::vector<engine::CheckWanted>& trials, const model::Global& global);

    // Returns whether no lvsd-checker runs, or lvsd-dbchecker is needed and keeps failing.
    // It returns false until the first check has started the workers.
    [[nodiscard]] bool lacks_workers() const { return status_.is_started() && workers_.lacks_worker(); }

    // Returns the status of the workers, with the memory that they use now.
    [[nodiscard]] const status::Checker& measure();

    [[nodiscard]] checkers::WorkerClient& workers() { return workers_; }

private:
    void reconcile_checks(const Desired& desired, bool is_reload);

    void on_transition(const checkers::Transition& transition);
    void on_status(const checkers::Status& status);
    void on_worker(bool up, const std::string& reason);

    asio::io_context& loop_;
    const Options& options_;
    const ipvs::Table& table_;
    metrics::Stats& stats_;
    LoopCallbacks callbacks_;
    Applied applied_;
    bool is_stopped_ = false;
    runner::Runner& runner_;
    checkers::WorkerClient workers_;
    std::optional<checkers::WorkerClient> trials_;
    CheckerStatus status_;
    NamedChecks names_;
    ViaSockets via_sockets_;
    std::map<std::uint32_t, model::Forward> via_marks_;  // the last method of each mark for checks through a service
};

}  // namespace lvs::director
