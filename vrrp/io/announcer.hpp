// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: sends a gratuitous ARP or a neighbour advertisement for each address of an Instance, in
// batches. It never allocates.
#pragma once

#include "vrrp/io/placement.hpp"

namespace lvs::vrrp::io {

class Announcer {
public:
    Announcer(const InstanceCore& core, const Placement& placement) : core_(core), placement_(placement) {}

    // Begins a pass over all addresses, because the neighbours may have a wrong MAC address.
    void start();

    // Begins a pass that may be slow. A pass that is under way goes on instead, or it might never reach its end.
    void repeat();

    [[nodiscard]] bool is_repeat() const { return is_repeat_; }
    void stop() { next_ = SIZE_MAX; }
    [[nodiscard]] bool has_more() const { return next_ < placement_.addresses().size(); }
    [[nodiscard]] Time paused_until() const { return paused_until_; }

    // Sends up to `budget` announcements. Returns has_more().
    bool announce(Pacer& pacer, Time now, std::uint32_t budget);

private:
    [[nodiscard]] FrameSocket::Frame announcement(const IpAddress& address, const Mac& mac) const;
    [[nodiscard]] std::size_t same_place(std::size_t first, std::size_t max) const;

    const InstanceCore& core_;
    const Placement& placement_;
    std::size_t next_ = SIZE_MAX;  // among the addresses
    Time paused_until_{};          // the queue of the interface was full
    bool is_repeat_ = false;
};

}  // namespace lvs::vrrp::io
