// SPDX-License-Identifier: GPL-2.0-or-later
//
// Takes the samples of FlowMonitor with lvsd-sampler, which starts when this host first has the address of a service.
//
// Owner: the main loop. Thread: the loop; another thread reads the kernel's list of connections.
#pragma once

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/worker.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class FlowDriver final : public DriverOf<FlowEffect> {
public:
    FlowDriver(asio::io_context& loop, std::string program, LoopCallbacks callbacks);

    void reconcile(const Desired& /*desired*/) override {}

    // Takes a sample, and always answers with FlowsSampled. That has no target after a failure, and if lvsd lacks the
    // right to a packet socket.
    void perform(FlowEffect effect, const Desired& desired) override;

    void stop(const Desired& /*desired*/) override {
        wanted_.reset();
        worker_.stop();
    }

    // Appends a problem if the last three samples have failed.
    void add_problems(status::Problems& problems) const;

private:
    void send_request();
    [[nodiscard]] Result<void> on_sample(flows::Sample& sample);
    void on_deadline();
    void on_failure(const std::string& reason);
    void finish(FlowsSampled sampled);

    LoopCallbacks callbacks_;
    Worker<flows::Protocol> worker_;
    BlockingWorker reader_;
    Timer deadline_;
    bool is_started_ = false;
    std::optional<SampleFlows> wanted_;  // until the worker has answered
    std::uint64_t received_before_ = 0;  // the packets of all interfaces, when that sample began
    unsigned failures_ = 0;              // in a row
    std::string last_failure_;
};

}  // namespace lvs::director
