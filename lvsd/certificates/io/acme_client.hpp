// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs lvsd-acme for each job that the director desires, and passes its reports on. Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "lvsd/base/io/worker.hpp"
#include "lvsd/certificates/acme_orders.hpp"

namespace lvs::director {

class AcmeClient {
public:
    AcmeClient(asio::io_context& loop, std::string program, std::function<void(AcmeReported)> on_report)
        : loop_(loop), program_(std::move(program)), on_report_(std::move(on_report)) {}

    // Starts a process for each new job, stops those of all other jobs, and lets the approved challenges proceed.
    // If a process cannot start or is lost, `on_report` gets acme::Failed for its job, perhaps from inside this call.
    void reconcile(const std::vector<AcmeJob>& jobs);

private:
    struct Running {
        std::unique_ptr<Worker<acme::Protocol>> process;
        std::uint32_t approved = 0;
    };
    void start(const AcmeJob& job);

    asio::io_context& loop_;
    std::string program_;
    std::function<void(AcmeReported)> on_report_;
    std::map<std::uint64_t, Running> running_;  // by AcmeJob::serial
};

}  // namespace lvs::director
