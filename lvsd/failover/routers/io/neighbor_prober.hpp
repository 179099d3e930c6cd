// SPDX-License-Identifier: GPL-2.0-or-later
//
// Sends the ARP requests and neighbor solicitations of Neighbors. It has sockets only while a network is cut.
// Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/failover/routers/neighbors.hpp"
#include "vrrp/io/arp_probe.hpp"

namespace lvs::director {

// Opens a non-blocking ICMPv6 socket that receives the neighbor advertisements of the interface with this index.
// Returns an empty Fd after any failure, for example on a machine without IPv6.
[[nodiscard]] Fd open_neighbor_discovery(unsigned interface);

class NeighborProber {
public:
    NeighborProber(asio::io_context& loop, std::function<void(Input)> handle)
        : handle_(std::move(handle)), search_timer_(loop), watch_timer_(loop) {}

    // Probes the given interfaces, and passes a ReachRead to `handle` in every round, the first one at once. Without
    // interfaces it ends the probes, and passes one empty ReachRead. It reports no socket errors.
    void reconcile(const NeighborProbes& probes);

private:
    struct Interface {
        unsigned index = 0;
        Fd icmp;                          // for IPv6
        std::optional<Neighbors> search;  // while it is searched
        std::set<IpAddress> unanswered;   // the gateways that owe an answer to the watch
    };
    Interface& open(const std::string& name);
    void receive();
    void ask(const std::string& name, const IpAddress& address);
    void watch();
    void search();
    [[nodiscard]] ReachRead::Interface search(const std::string& name, const std::set<IpAddress>& hints);

    std::function<void(Input)> handle_;
    Timer search_timer_, watch_timer_;
    NeighborProbes probes_;
    ReachRead read_;
    std::vector<std::pair<std::string, IpAddress>> default_gateways_;  // in the last round, with their interfaces
    std::map<std::string, Interface> interfaces_;
    vrrp::ArpProbeSocket arp_;
};

}  // namespace lvs::director
