// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs lvsd-acme for the order that the director desires, and passes its reports on. Thread: the loop.
#pragma once

#include <functional>
#include <memory>

#include "lvsd/director/tls/acme_orders.hpp"
#include "lvsd/runtime/supervisor.hpp"

namespace lvs::director {

class AcmeClient {
public:
    AcmeClient(asio::io_context& loop, std::string program, std::function<void(AcmeReported)> on_report)
        : loop_(loop), program_(std::move(program)), on_report_(std::move(on_report)) {}
    void reconcile(const AcmeJob* job);  // null: there is no order

private:
    void start(const AcmeJob& job);

    asio::io_context& loop_;
    std::string program_;
    std::function<void(AcmeReported)> on_report_;
    std::unique_ptr<Supervisor> process_;
    std::uint64_t serial_ = 0;
    std::uint32_t approved_ = 0;
};

}  // namespace lvs::director
