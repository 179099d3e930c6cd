// SPDX-License-Identifier: GPL-2.0-or-later
//
// Detects other hosts that use a virtual address of this master. It sends ARP requests periodically, because such a
// host may otherwise stay silent. When that host has given the address up, neighbours still have its MAC address, so the
// master sends gratuitous ARP. It sends none before, because two masters would take the clients from each other in turn.
// Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "lvsd/model/model.hpp"
#include "lvsd/runtime/asio.hpp"
#include "lvsd/state/events.hpp"
#include "vrrp/io/arp_probe.hpp"

namespace lvs::director {

class AddressConflictDetector {
public:
    using Emit = std::function<void(events::Event)>;
    using GarpSender = std::function<void(const std::string& router)>;
    AddressConflictDetector(asio::io_context& loop, Emit emit, GarpSender send_garp);

    void configure(const model::Config& config);
    void set_masters(const std::set<std::string>& routers);  // the IPv4 masters
    void stop();

private:
    struct Address {
        std::string router, interface;
        vrrp::Mac mac{};  // the router's virtual MAC address
    };
    struct Conflict {
        IpAddress address;   // the one that was claimed last
        int unanswered = 0;  // ARP requests since then
    };

    void ask();  // sends ARP requests for the next batch of addresses
    void note_conflict(const std::string& router, const IpAddress& address);
    void follow_conflicts();
    void settle(const std::string& router, const IpAddress& address);
    void listen();
    void on_claim(const vrrp::ArpProbeSocket::Received& received);
    [[nodiscard]] bool is_held(const Address& address) const;  // its router has been master for kSettled

    Emit emit_;
    GarpSender send_garp_;
    std::map<IpAddress, Address> addresses_;
    std::map<std::string, Time> masters_;                       // when each router became master
    std::map<std::pair<IpAddress, vrrp::Mac>, Time> reported_;  // when each conflict was last reported
    std::map<std::string, Conflict> conflicts_;                 // by router
    std::optional<IpAddress> asked_;                            // the address that was probed last
    vrrp::ArpProbeSocket socket_;
    asio::posix::stream_descriptor readable_;
    asio::steady_timer timer_, conflict_timer_;
    bool is_running_ = false;
};

}  // namespace lvs::director
