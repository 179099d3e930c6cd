// SPDX-License-Identifier: GPL-2.0-or-later
//
// The warden runs the virtual routers from the end of one lvsd to the start of the next; see handoff.hpp.
#pragma once

#include "ipvs/io/heartbeat.hpp"
#include "lvsd/failover/warden/io/handoff.hpp"

namespace lvs::warden {

class InterimVrrp {
public:
    void take(std::uint8_t kind, std::vector<Fd> fds);  // a piece of the handoff
    void begin(Duration lease, pid_t parent);           // that lvsd has ended
    [[nodiscard]] bool is_active() const { return !handoff_.empty(); }
    [[nodiscard]] bool has_lowered_priorities() const { return lease_ && lease_->has_lowered(); }  // no proxy has come
    [[nodiscard]] bool is_released() const { return lease_ && lease_->is_released(); }             // by the next lvsd
    void serve(Duration max);  // serves callers; stops the routers when the lease is over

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
