// SPDX-License-Identifier: GPL-2.0-or-later
//
// The warden: a small process that outlives lvsd, and removes the virtual addresses and announced routes if lvsd does
// not come back within the lease. It is the program lvsd, started with the hidden option --warden. Private to lvs_app.
//
//   lvsd                                    warden
//   runs, and renews the lease              waits
//   hangs for the lease                     removes the routes; lvsd adds them again when it goes on
//   dismiss(): a planned stop               is killed
//   crashes, or hand_over()                 runs the virtual routers for the lease (handover.hpp), removes everything
//                                           in its charge, and ends
//     and another lvsd starts meanwhile     ends without touching anything
//
// A running lvsd listens on an abstract socket that is named after its charge. Such names belong to the network
// namespace. The warden trusts only a listener of its own user. A successor with another routing table has another
// name, so the routes in the old table are still removed.
//
// Owner: the daemon. Thread: the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "lvsd/app/handover.hpp"
#include "lvsd/events/events.hpp"
#include "lvsd/model/model.hpp"
#include "lvsd/runtime/supervisor.hpp"

namespace lvs::app {

struct Charge {  // the settings of a warden
    Duration lease{};
    std::uint32_t table = 0;  // the routing table of announced addresses; 0: none
    friend bool operator==(const Charge&, const Charge&) = default;
};
// Absent: there is nothing to guard, and no warden runs.
[[nodiscard]] std::optional<Charge> charge_of(const model::Config& config);

class Warden {
public:
    struct Callbacks {
        std::function<void(events::Event)> tell;
        std::function<void()> on_lapse;  // lvsd hung, and the warden has removed the routes
        std::function<void()> on_ready;
    };
    Warden(asio::io_context& loop, Callbacks callbacks);

    void keep(const std::optional<Charge>& charge);  // starts, replaces or dismisses the process
    void dismiss() { keep(std::nullopt); }
    void hand_over();  // the lease begins now
    void give(Estate estate);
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
    std::optional<Charge> charge_;
    std::optional<Supervisor> process_;
    asio::steady_timer timer_;
    Fd claim_;
    Estate estate_;
};

}  // namespace lvs::app
