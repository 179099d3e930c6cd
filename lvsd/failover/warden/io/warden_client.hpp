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

    // Starts or replaces the process if `config` has changed; absent: kills it. A former warden guards until the new
    // one is ready. Errors cause events, and show in failure() and table_lock_failure().
    void reconcile(const std::optional<warden::WardenConfig>& config);

    // Kills the warden, so that nothing guards the addresses and routes after lvsd has ended.
    void dismiss() { reconcile(std::nullopt); }

    // Lets the warden run on alone, and releases the table lock. The lease begins now.
    void detach();

    // Replaces the handoff, and sends it to the warden if one runs. Every later warden gets it, too.
    void set_handoff(warden::Descriptors handoff);

    // Returns whether a warden is wanted, but not ready. That includes the time after the loss of one.
    [[nodiscard]] bool is_starting() const { return process_ && !process_->is_ready(); }

    // Returns whether a warden is ready and the handoff has been sent to it.
    [[nodiscard]] bool has_handoff() const { return !handoff_.empty() && process_ && !is_starting(); }

    // Returns why the process was lost. Empty: it was not, or another one is ready.
    [[nodiscard]] const std::string& failure() const { return failure_; }

    // Returns why lvsd could not lock the routing table, so that the warden cannot guard the routes. Empty: no failure.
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
