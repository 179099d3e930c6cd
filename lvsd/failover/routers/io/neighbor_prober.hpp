// SPDX-License-Identifier: GPL-2.0-or-later
//
// Asks the gateways once a second, and while a network may be cut, also the other Neighbors. Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "lvsd/base/io/neighbors.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/failover/routers/neighbors.hpp"
#include "vrrp/io/arp_probe.hpp"

namespace lvs::director {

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
        NeighborDiscovery discovery;
        std::map<Family, Neighbors> search{};  // both families while it is searched, and otherwise empty
        std::set<Family> unanswered{};         // none of their gateways has answered in this round of the watch
    };
    Interface& open(const std::string& name);
    void receive();
    void on_answer(const std::string& name, const IpAddress& sender);
    void ask(const std::string& name, const IpAddress& address);
    void read_gateways();
    void watch();
    void search();
    [[nodiscard]] ReachRead::Interface search(const std::string& name, const std::set<IpAddress>& hints);
    [[nodiscard]] bool is_foreign(const IpAddress& hint, const std::string& name) const;

    std::function<void(Input)> handle_;
    Timer search_timer_, watch_timer_;
    NeighborProbes probes_;
    ReachRead read_;
    std::set<Gateway> gateways_;  // the kernel's, and those of the routers' own routes
    std::map<std::string, Interface> interfaces_;
    vrrp::ArpProbeSocket arp_;
};

}  // namespace lvs::director
