// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of the witness. It runs the witness::Arbiter and lvsd-witness while the configuration has etcd.
//
// A thread of its own speaks to lvsd-witness, and gives the renewed grants straight to VRRP. So a master keeps its
// lease while the main loop is busy. Only the ballots pass that loop, which has the cluster link.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <thread>

#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/failover/witness/io/trial.hpp"

namespace lvs::director {

class WitnessDriver final : public DriverOf<WitnessEffect> {
public:
    // The way to the VRRP thread, for either thread. RouterDriver has the contracts.
    struct Routers {
        std::function<void(const std::optional<model::Grants>&)> set_grants;
        std::function<std::optional<model::GrantRequest>()> grant_request;
    };

    // `program` is the path of lvsd-witness.
    WitnessDriver(asio::io_context& loop, const std::string& program, const LoopCallbacks& callbacks, Routers routers);
    ~WitnessDriver() override { end_thread(false); }

    // Passes the changed values on, and begins the trials. The routers have their first grants when it returns.
    void reconcile(const Desired& desired) override;

    // Gives the ballot to the Arbiter, if one runs.
    void perform(WitnessEffect effect, const Desired& desired) override;

    // Ends the thread and lvsd-witness. A final stop first deletes our key, and blocks for at most 0.5 s.
    void stop(const Desired& desired) override;

    // Returns a copy of the Arbiter as it is now, or null if none runs. witness::Progress reports each change.
    [[nodiscard]] std::shared_ptr<const witness::Arbiter> arbiter() const;

private:
    void start_thread();
    void end_thread(bool leaves);
    void on_timer();
    void configure(const std::optional<witness::Settings>& settings);

    // Gives an input to the Arbiter, if one runs, and carries out what follows. Either thread may call it.
    void step(const std::function<void(Time, witness::Effects&)>& input);

    asio::io_context& loop_;
    LoopCallbacks callbacks_;
    Routers routers_;
    Applied applied_;
    witness::Trial plan_trial_, routine_trial_;

    mutable std::mutex mutex_;  // for these three
    std::optional<witness::Arbiter> arbiter_;
    std::optional<model::Grants> grants_;                   // as VRRP has them
    mutable std::shared_ptr<const witness::Arbiter> copy_;  // null: it is out of date

    std::atomic<Time> reported_{};  // when the main loop last took a witness::Progress

    asio::io_context own_loop_;  // only the thread uses the next two
    witness::Client client_;
    Timer timer_{own_loop_};
    std::thread thread_;
};

}  // namespace lvs::director
