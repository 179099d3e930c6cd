// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the checks that the engine wants, and gives the engine their results.
//
// Owner: the daemon. Thread: the loop.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "checkers/io/client.hpp"
#include "ipvs/io/reconciler.hpp"
#include "lvsd/director/io/checker_status.hpp"
#include "lvsd/director/io/drivers/checks_via_service.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/lifecycle.hpp"
#include "lvsd/director/named_checks.hpp"
#include "lvsd/runner/io/client.hpp"

namespace lvs::director {

class Checks {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void(const engine::Changes&)> on_verdict;  // the engine has a new verdict of a check
        std::function<void(const engine::Changes&)> on_changes;  // after a single run, or after failed connections
        std::function<void()> on_worker;                         // a worker has started or was lost
    };
    Checks(asio::io_context& loop, const Options& options, const model::Global& global, engine::Engine& engine,
           ipvs::Reconciler& reconciler, const Lifecycle& lifecycle, metrics::Stats& stats, Callbacks callbacks);

    // Call it when the engine has a new configuration. The first check starts the workers.
    void configure();
    // Clients could not connect to these servers.
    void on_failures(const std::vector<ipvs::FailureReport>& reports);
    void stop();

    [[nodiscard]] bool lacks_workers() const { return status_.is_started() && workers_.ready() == 0; }
    [[nodiscard]] const state::WorkerStatus& measure();
    [[nodiscard]] checkers::WorkerClient& workers() { return workers_; }
    [[nodiscard]] runner::Runner& check_runner() { return runner_; }

private:
    void on_transition(const checkers::Transition& transition);
    void on_status(const checkers::Status& status);
    void on_worker(bool up, const std::string& reason);
    [[nodiscard]] int refuse_socket(const checkers::CheckSpec& spec);

    engine::Engine& engine_;
    ipvs::Reconciler& reconciler_;
    const Lifecycle& lifecycle_;
    metrics::Stats& stats_;
    Callbacks callbacks_;
    // Checks have their own runner, so a hanging check script delays no notify program or tracker. Its process starts
    // with the first script or file. If that process is lost, running scripts give no result, files are watched anew,
    // and servers keep their health.
    runner::Runner runner_;  // outlives workers_
    checkers::WorkerClient workers_;
    CheckerStatus status_;
    NamedChecks names_;
    ViaSockets via_sockets_;
};

}  // namespace lvs::director
