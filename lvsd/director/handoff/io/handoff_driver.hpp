// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver that carries the handoff from one lvsd to the next: the state file, our warden, and the former warden.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "lvsd/director/driver.hpp"
#include "lvsd/director/handoff/io/state_file.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/failover/warden/io/handoff.hpp"
#include "lvsd/failover/warden/io/warden_client.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class HandoffDriver final : public Driver {
public:
    // `manager` has the listening sockets, and outlives this object. `on_lapse` goes to the Warden.
    HandoffDriver(asio::io_context& loop, const Options& options, const proxy::ProxyManager& manager,
                  const LoopCallbacks& callbacks, std::function<void()> on_lapse);

    // Returns the newest handoff from the former warden and the disk; an empty one if there is none. It never fails:
    // see Recovered::damage. Call it once, when the store is open.
    [[nodiscard]] Recovered read_former();

    // Starts to write a new handoff, and gives it to our warden while Desired::gives_handoff(). The director gets the
    // result of the write as a Stored.
    void reconcile(const Desired& desired) override;

    // Leaves our warden running if the ending detaches and no former warden waits. Otherwise it dismisses ours.
    void stop(const Desired& desired) override;

    // Appends the failures of our warden: of its process, of its lock on the routing table, and of its handoff.
    void add_problems(status::Problems& out) const;

    [[nodiscard]] warden::HandoffStore& store() { return store_; }
    [[nodiscard]] const Warden& own_warden() const { return warden_; }

private:
    void give_to_warden(const Handoff& handoff, const model::Config& config);

    const proxy::ProxyManager& proxy_;
    std::function<void(events::Event)> emit_;
    warden::HandoffStore store_;
    StateFile file_;
    Warden warden_;
    std::uint64_t written_serial_ = 0;  // the state directory has this handoff, or is getting it
    LastSeen given_;  // our warden has this generation of the handoff, its configuration and its sockets
    bool has_stopped_ = false;
    std::optional<std::string> text_;         // the latest handoff, if it has been printed
    std::optional<status::Problem> failure_;  // why the warden has no handoff
};

}  // namespace lvs::director
