// SPDX-License-Identifier: GPL-2.0-or-later
//
// The warden runs the virtual routers from the end of one lvsd to the start of the next; see handoff.hpp.
#pragma once

#include "ipvs/io/heartbeat.hpp"
#include "lvsd/failover/warden/io/handoff.hpp"

namespace lvs::warden {

class InterimVrrp {
public:
    // Collects a piece of the handoff. With kLastPiece the pieces replace the former handoff; too few leave none. If
    // the routers in it cannot be parsed, it logs that and has no routers.
    void take(std::uint8_t kind, std::vector<Fd> fds);

    // Starts the lease and the routers, after the lvsd `parent` has ended. Does nothing without a handoff. If another
    // process runs the routers, it drops the handoff. It only logs other failures.
    void begin(Duration lease, pid_t parent);

    // Returns whether it holds a handoff: from the last piece until the lease is over.
    [[nodiscard]] bool is_active() const { return !handoff_.empty(); }

    // Returns whether it has lowered the priorities, because no lvsd-proxy has come in time.
    [[nodiscard]] bool has_lowered_priorities() const { return lease_ && lease_->has_lowered(); }

    // Returns whether the next lvsd has taken over or has ended the lease.
    [[nodiscard]] bool is_released() const { return lease_ && lease_->is_released(); }

    // Waits at most `max` for callers, and answers them. Stops the routers when the lease is over. Call it after
    // begin(). Without a handoff it only sleeps.
    void serve(Duration max);

private:
    [[nodiscard]] Result<void> start_routers(Duration lease, pid_t parent);
    void accept();
    [[nodiscard]] bool listen_to(const Fd& caller);  // false: the caller has disconnected
    void lower_priorities();
    void log_events();
    [[nodiscard]] bool is_master() const;  // true if any router is master
    [[nodiscard]] std::string sentence() const;

    Descriptors handoff_, pieces_;
    model::Config config_;
    std::optional<vrrp::Roles> roles_;
    ipvs::Heartbeat heartbeat_;
    std::optional<vrrp::VrrpService> vrrp_;
    std::vector<Fd> callers_;     // only our own user and root
    std::optional<Lease> lease_;  // from begin() on
    int successor_ = -1;          // the caller that took the handoff
};

}  // namespace lvs::warden
