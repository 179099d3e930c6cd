// SPDX-License-Identifier: GPL-2.0-or-later
//
// The guards against a mistyped address. If a new virtual address belongs to another host, a master that took it would
// cut that host off, and a backup would remove it from its own interface. If a service moves to an address that no
// director has, it loses its clients. Pure; io/address_probe.hpp asks the network.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/config/model/model.hpp"

namespace lvs::director {

// The result of asking the network who has some virtual addresses.
struct AddressProbe {
    std::map<IpAddress, std::string> foreign{};  // with the holder: "the host 52:54:00:12:34:56 on eth0"
    std::set<IpAddress> advertised{};            // the master of their virtual router has them, as it should
    std::size_t unasked = 0;                     // the number of addresses for which there was no time
};

// Returns the addresses of these routers, with the excluded ones.
[[nodiscard]] std::set<IpAddress> router_addresses(const std::vector<model::VirtualRouter>& routers);

// Returns a sentence for each virtual address that `next` adds to `running`, and that belongs to somebody else.
//
// `next`: has addresses in place of host names. Its servers, peers and gateways count even if they do not answer.
// `directors`: the names of the other directors, by their addresses.
[[nodiscard]] std::vector<std::string> foreign_addresses(const model::Config& running, const model::Config& next,
                                                         const std::map<IpAddress, std::string>& directors,
                                                         const AddressProbe& probe);

// Returns a sentence for each service that clients reach now, and that `next` moves to addresses of no virtual router
// and no interface. A new service does not count, because it has no clients to lose.
//
// `local`: the addresses of this machine's interfaces. If it is empty, nothing is known, and the result is empty.
[[nodiscard]] std::vector<std::string> unreachable_services(const model::Config& running, const model::Config& next,
                                                            const std::set<IpAddress>& local);

}  // namespace lvs::director
