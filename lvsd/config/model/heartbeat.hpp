// SPDX-License-Identifier: GPL-2.0-or-later
//
// The heartbeat of our kernel module, as VRRP sees it: the module repeats the last advert of a master while lvsd sends
// none, until a lease is over. vrrp/io calls it, and ipvs/io/heartbeat.hpp implements it.
//
// The VRRP thread calls these functions. They do not allocate. Without our module they do nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "lvsd/base/base.hpp"

namespace lvs::model {

struct HeartbeatKey {   // one virtual router of one family
    int interface = 0;  // index
    Family family = Family::ipv4;
    std::uint8_t vrid = 0;
};

inline constexpr std::size_t kMaxHeartbeatSize = 8192;  // bytes

class Heartbeat {
public:
    virtual ~Heartbeat() = default;

    // Gives the module the IP packets that lvsd has just sent, to repeat every `interval`, and starts the lease anew.
    // `mac` is their source MAC address; empty: the interface's. `at_most` shortens the lease.
    // Returns 0 or an errno. Without our module it returns 0.
    [[nodiscard]] virtual int renew(const HeartbeatKey& key, std::span<const std::uint8_t> packets,
                                    std::span<const std::uint8_t> mac, Duration interval, Duration at_most) = 0;

    // Makes the module stop repeating the adverts of this router. It ignores errors.
    virtual void end(const HeartbeatKey& key) = 0;

    // Returns the time since the last advert of lvsd or the module. Absent: the module is not loaded, does not know
    // this router, or could not be asked.
    [[nodiscard]] virtual std::optional<Duration> silence(const HeartbeatKey& key) = 0;

    // Whether our module is loaded and the heartbeat is turned on.
    [[nodiscard]] virtual bool is_on() const = 0;
};

}  // namespace lvs::model
