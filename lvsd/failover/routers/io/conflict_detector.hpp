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

    void configure(const model::Config& config) { conflicts_.configure(config); }
    void set_masters(const std::set<std::string>& routers);  // the IPv4 masters
    void stop();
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
