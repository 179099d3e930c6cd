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

    // Returns whether repeat() has begun the last pass, and not start().
    [[nodiscard]] bool is_repeat() const { return is_repeat_; }

    void stop() { next_ = SIZE_MAX; }

    // Returns whether the present pass has addresses left.
    [[nodiscard]] bool has_more() const { return next_ < placement_.addresses().size(); }

    // Returns the end of the pause after a full queue of the interface. announce() sends nothing before it.
    [[nodiscard]] Time paused_until() const { return paused_until_; }

    // Sends up to `budget` announcements, as far as `pacer` allows, and returns has_more(). A full queue causes a pause
    // of 5 ms. After another error it silently skips the addresses of that interface.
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
