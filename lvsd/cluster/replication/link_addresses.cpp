// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/link_addresses.hpp"

#include <algorithm>
#include <map>

namespace lvs::cluster {

bool has_address(const InterfaceAddresses& all, const IpAddress& address) {
    return std::ranges::any_of(all, [&address](const auto& each) { return each.first.address == address; });
}

InterfaceAddresses link_addresses(InterfaceAddresses all, const ClientAddresses& clients) {
    std::erase_if(all, [&clients](const auto& each) { return clients.virtual_only.contains(each.first.address); });
    std::map<Family, std::set<std::string>> reachable;  // the interfaces with an address that is not for clients
    for (const auto& [prefix, interface] : all) {
        if (interface != "lo" && !prefix.address.is_link_local() && !clients.maybe_own.contains(prefix.address))
            reachable[prefix.address.family()].insert(interface);
    }
    std::erase_if(all, [&](const auto& each) {
        const auto& [prefix, interface] = each;
        if (!clients.maybe_own.contains(prefix.address)) return false;
        if (interface == "lo") return true;
        const auto& interfaces = reachable[prefix.address.family()];
        const bool is_host = prefix.length == prefix.address.max_prefix_length();
        return is_host ? !interfaces.empty() : interfaces.contains(interface);
    });
    return all;
}

}  // namespace lvs::cluster
