// SPDX-License-Identifier: GPL-2.0-or-later
//
// Starts the warden (lvsd/failover/warden/warden.hpp), renews its lease, and gives it the handoff.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "lvsd/base/io/supervisor.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/failover/warden/io/handoff.hpp"
#include "lvsd/failover/warden/warden.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class Warden {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void()> on_lapse;  // lvsd hung, and the warden has removed the routes
        std::function<void()> on_ready;
    };
    Warden(asio::io_context& loop, Callbacks callbacks);

    void reconcile(const std::optional<warden::WardenConfig>& config);  // starts, replaces or dismisses the process
    void dismiss() { reconcile(std::nullopt); }
    void detach();  // the lease begins now
    void set_handoff(warden::Descriptors handoff);
    [[nodiscard]] bool is_starting() const { return process_ && !process_->is_ready(); }
    [[nodiscard]] bool has_handoff() const { return !handoff_.empty() && process_ && !is_starting(); }
    // Why the process does not run, and why it cannot guard the announced routes. Empty: no failure.
    [[nodiscard]] const std::string& failure() const { return failure_; }
    [[nodiscard]] const std::string& table_lock_failure() const { return table_lock_failure_; }

private:
    void start();
    void send_handoff(Supervisor& process);
    void lock_table();
    void renew();

    asio::io_context& loop_;
    Callbacks callbacks_;
    std::optional<warden::WardenConfig> config_;
    std::unique_ptr<Supervisor> process_;
    std::unique_ptr<Supervisor> replaced_;  // guards until `process_` is ready
    Timer timer_;
    Fd table_lock_;  // shows the wardens that an lvsd uses the routing table
    std::string failure_, table_lock_failure_;
    warden::Descriptors handoff_;
};

}  // namespace lvs::director
