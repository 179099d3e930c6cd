// SPDX-License-Identifier: GPL-2.0-or-later
//
// Detects other hosts that use a virtual IPv4 address of this master (RFC 5227). It probes periodically, because such a
// host may otherwise stay silent. When that host stops using the address, neighbours still have its MAC address, so
// the master sends gratuitous ARP. It sends none before, because two masters would take the clients from each other in
// turn. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/config/model/model.hpp"
#include "lvsd/status/events.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::director {

class AddressConflicts {
public:
    struct Probe {
        std::string interface;
        IpAddress address;
    };
    struct Effects {
        std::vector<Probe> probes;
        std::vector<std::string> garps;  // routers
        std::vector<events::Event> events;
    };

    // Replaces the watched addresses by the IPv4 addresses of all routers, including the excluded ones.
    void configure(const model::Config& config);

    // Sets the routers that are master of IPv4 here. The addresses of a new master are watched after 3 s.
    void set_masters(Time now, const std::set<std::string>& routers);

    // Returns whether on_arp() would take the sender for a new rival. The caller drops such a packet if this host has
    // sent it.
    [[nodiscard]] bool is_new_rival(Time now, const vrrp::ArpSender& sender) const;

    // Records the sender of an ARP packet. Returns false if it is no rival; deadline() is then unchanged.
    bool on_arp(Time now, const vrrp::ArpSender& sender);

    // Returns the probes, gratuitous ARP and events that are due. The caller must send and emit them.
    [[nodiscard]] Effects step(Time now);

    // Returns when step() is due. There always is such a time, even without addresses.
    [[nodiscard]] Time deadline() const;

    // Describes the first conflict in which another host has replied: "it answers ARP for 192.0.2.1 of web". Empty:
    // there is none.
    [[nodiscard]] std::string describe() const;

private:
    struct Address {
        std::string router, interface;
        vrrp::Mac mac{};  // the router's virtual MAC address
    };
    struct Conflict {
        IpAddress address;         // the one that a rival has used last
        int unanswered = 0;        // probes since then
        bool has_replied = false;  // without a reply, silence does not show that the rival has given the address up
        Time next_probe;
    };
    struct Rival {
        Time seen;  // its first ARP packet
        bool is_reported = false;
    };

    // Null unless the router of the address has been master for kSettled.
    [[nodiscard]] const Address* held(Time now, const IpAddress& address) const;
    [[nodiscard]] const Address* contested(Time now, const vrrp::ArpSender& sender) const;
    void probe_next_address(Time now, Effects& out);
    void follow_next_conflict(Time now, Effects& out);
    void report_rivals(Time now, Effects& out);
    [[nodiscard]] bool follow(Time now, Conflict& conflict, Effects& out);  // false: it has ended

    std::map<IpAddress, Address> addresses_;
    std::map<std::string, Time> masters_;  // when each router became master
    std::map<std::pair<IpAddress, vrrp::Mac>, Rival> rivals_;
    std::map<std::string, Conflict> conflicts_;  // by router
    std::optional<IpAddress> last_probed_;
    Time next_probe_;
    Time next_rival_probe_;
};

}  // namespace lvs::director
