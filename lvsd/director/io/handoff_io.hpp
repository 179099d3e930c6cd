// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers that carry the handoff from one lvsd to the next: the state file, our warden, and the former warden.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/drivers/state_file.hpp"
#include "lvsd/director/io/drivers/warden_client.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/loop/drivers.hpp"
#include "lvsd/failover/warden/io/handoff.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class HandoffIo final : public HandoffDrivers {
public:
    // `manager` has the listening sockets, and outlives this object. `on_lapse`: as in Warden::Callbacks.
    HandoffIo(asio::io_context& loop, const Options& options, const proxy::ProxyManager& manager,
              const LoopCallbacks& callbacks, std::function<void()> on_lapse);
    [[nodiscard]] Recovered read_former();  // call it once, when the store is open

    void write_handoff(const Handoff& handoff, bool allows_spare) override;
    void give_handoff(const Handoff& handoff, const model::Config& config) override;
    void reconcile_warden(const std::optional<warden::WardenConfig>& config) override { warden_.reconcile(config); }
    void detach_warden() override { warden_.detach(); }
    [[nodiscard]] bool has_former_warden() const override { return store_.is_pending(); }
    void take_over() override { store_.take_over(); }
    void end_lease() override { store_.end_lease(); }

    void add_problems(status::Problems& out) const;
    [[nodiscard]] warden::HandoffStore& store() { return store_; }
    [[nodiscard]] const Warden& own_warden() const { return warden_; }

private:
    const proxy::ProxyManager& proxy_;
    std::function<void(events::Event)> emit_;
    warden::HandoffStore store_;
    StateFile file_;
    Warden warden_;
    std::optional<std::string> text_;         // the latest handoff, if it has been printed
    std::optional<status::Problem> failure_;  // why the warden has no handoff
};

}  // namespace lvs::director
