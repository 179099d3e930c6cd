// SPDX-License-Identifier: GPL-2.0-or-later
//
// Starts the warden (lvsd/warden/warden.hpp), renews its lease, and gives it the handoff.
//
// Owner: the daemon. Thread: the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "lvsd/model/model.hpp"
#include "lvsd/runtime/supervisor.hpp"
#include "lvsd/state/events.hpp"
#include "lvsd/warden/io/handoff.hpp"
#include "lvsd/warden/warden.hpp"

namespace lvs::director {

class Warden {
public:
    struct Callbacks {
        std::function<void(events::Event)> tell;
        std::function<void()> on_lapse;  // lvsd hung, and the warden has removed the routes
        std::function<void()> on_ready;
    };
    Warden(asio::io_context& loop, Callbacks callbacks);

    void keep(const std::optional<warden::Charge>& charge);  // starts, replaces or dismisses the process
    void dismiss() { keep(std::nullopt); }
    void hand_over();  // the lease begins now
    void give(warden::Estate estate);
    [[nodiscard]] bool is_starting() const { return process_ && !process_->is_ready(); }
    [[nodiscard]] bool has_estate() const { return !estate_.empty() && process_ && !is_starting(); }
    [[nodiscard]] std::uint32_t table() const { return charge_ ? charge_->table : 0; }

private:
    void start();
    void pass_estate();
    void claim();
    void renew();

    asio::io_context& loop_;
    Callbacks callbacks_;
    std::optional<warden::Charge> charge_;
    std::optional<Supervisor> process_;
    asio::steady_timer timer_;
    Fd claim_;
    warden::Estate estate_;
};

}  // namespace lvs::director
