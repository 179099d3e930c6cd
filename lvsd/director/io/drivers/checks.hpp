// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the desired checks and reports their results. Trials run in a checker of their own, so they change no health.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "checkers/io/client.hpp"
#include "lvsd/base/runner/io/client.hpp"
#include "lvsd/director/health/named_checks.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/checker_status.hpp"
#include "lvsd/director/io/drivers/checks_via_service.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/loop/drivers.hpp"

namespace lvs::director {

class Checks final : public CheckDrivers {
public:
    // `table`: the kernel's, as last read. It outlives this object.
    Checks(asio::io_context& loop, const Options& options, runner::Runner& runner, const ipvs::Table& table,
           metrics::Stats& stats, LoopCallbacks callbacks);

    // The first check starts the workers.
    void reconcile_checks(const std::vector<engine::CheckWanted>& checks, const model::Global& global) override;
    void reconcile_trials(const std::vector<engine::CheckWanted>& trials, const model::Global& global) override;
    void forget_former_results() override { workers_.forget_former(); }
    void carry_out(const LookUp& lookup) override;
    void carry_out(const RunChecks& run) override { workers_.run_now(run.ids); }
    void stop_checks() override;

    [[nodiscard]] bool lacks_workers() const { return status_.is_started() && workers_.lacks_worker(); }
    [[nodiscard]] const status::Checker& measure();
    [[nodiscard]] checkers::WorkerClient& workers() { return workers_; }

private:
    void on_transition(const checkers::Transition& transition);
    void on_status(const checkers::Status& status);
    void on_worker(bool up, const std::string& reason);

    asio::io_context& loop_;
    const Options& options_;
    const ipvs::Table& table_;
    metrics::Stats& stats_;
    LoopCallbacks callbacks_;
    bool is_stopped_ = false;
    runner::Runner& runner_;
    checkers::WorkerClient workers_;
    std::optional<checkers::WorkerClient> trials_;
    CheckerStatus status_;
    NamedChecks names_;
    ViaSockets via_sockets_;
    std::set<std::uint32_t> nat_marks_;  // for the checks through a service that forwards by NAT
};

}  // namespace lvs::director
