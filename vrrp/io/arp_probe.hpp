// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds other hosts that answer ARP requests for an address of this host. Part of lvs_vrrp_io, but not of the VRRP
// service: it runs on the owner's loop, not on the VRRP thread.
#pragma once

#include <optional>
#include <string>

#include "lvsd/base/io/fd.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

class ArpProbeSocket {
public:
    struct Received {
        ArpSender sender;
        int interface = 0;  // the interface index
    };

    // Opens a socket that receives the ARP packets of all interfaces, for Ethernet and IPv4 only. Fails if the kernel
    // refuses, for example without CAP_NET_RAW.
    [[nodiscard]] Result<void> open();

    [[nodiscard]] int fd() const { return fd_.get(); }

    // Sends an ARP probe for the address on this interface. Does nothing if there is no such interface.
    // With a `sender` it is an ordinary request.
    // It ignores a failure to send.
    void ask(const std::string& interface, const IpAddress& address, const IpAddress& sender = {}) const;

    // Returns the sender of the next ARP packet from another host, or nothing when none is waiting.
    [[nodiscard]] std::optional<Received> next() const;

private:
    Fd fd_;
};

// Whether an interface of this network namespace has the MAC address.
// Also false if the interfaces cannot be listed.
[[nodiscard]] bool is_own_mac(const Mac& mac);

}  // namespace lvs::vrrp
