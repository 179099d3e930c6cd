// SPDX-License-Identifier: GPL-2.0-or-later
//
// Connects AddressConflicts to an ARP socket and a timer.
// Thread: the loop.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "lvsd/base/io/timer.hpp"
#include "lvsd/failover/routers/address_conflicts.hpp"
#include "vrrp/io/arp_probe.hpp"

namespace lvs::director {

class ConflictDetector {
public:
    using Emit = std::function<void(events::Event)>;
    using GarpSender = std::function<void(const std::string& router)>;
    ConflictDetector(asio::io_context& loop, Emit emit, GarpSender send_garp);

    // Replaces the watched addresses by the IPv4 addresses of the routers in `config`.
    void configure(const model::Config& config) { conflicts_.configure(config); }

    // Sets the routers that are master of IPv4 here. The first master starts the detection. If the socket cannot be
    // opened then, the detection silently stays off.
    void set_masters(const std::set<std::string>& routers);

    // Ends the detection. set_masters() does not restart it.
    void stop();

    // Describes a present conflict: "it answers ARP for 192.0.2.1 of web". Empty: there is none.
    [[nodiscard]] std::string failure() const { return conflicts_.describe(); }

private:
    void listen();
    void step();

    Emit emit_;
    GarpSender send_garp_;
    AddressConflicts conflicts_;
    vrrp::ArpProbeSocket socket_;
    FdWatch readable_;
    Timer timer_;
    bool is_running_ = false;
};

}  // namespace lvs::director
