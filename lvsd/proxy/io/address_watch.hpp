// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the addresses that have clients, but that this host has lost. It needs neither privileges nor lvsd, which may
// be dead.
//
// Owner: the Worker.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::proxy {

class AddressWatch {
public:
    // Connections outlive a shorter loss, such as a flap of the link, or an election after a reload.
    static constexpr Duration kPatience = std::chrono::seconds(4);

    // Begins to watch the local address of a new client.
    void on_client(const IpAddress& local);

    // Returns the watched addresses that the host once had, and has lacked for kPatience. Call it every second.
    // `used`: the local addresses of all clients. It stops watching the others.
    [[nodiscard]] std::vector<IpAddress> find_lost(Time now, const std::set<IpAddress>& used);

private:
    struct Watched {
        bool was_assigned = false;  // false: its clients come through a local route or a rule of the firewall
        std::optional<Time> missing_since{};
    };
    std::map<IpAddress, Watched> addresses_;
};

}  // namespace lvs::proxy
