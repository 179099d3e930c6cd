// SPDX-License-Identifier: GPL-2.0-or-later
//
// Asks the kernel for the IPv4 route to an address, and whether the kernel accepts answers from this address.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/gateway.hpp"

namespace lvs {

struct Route {
    bool is_local = false;                // an address of this host
    std::vector<std::string> interfaces;  // the possible outgoing ones; for a local address the one that has it
    friend bool operator==(const Route&, const Route&) = default;
};

// Returns the kernel's route to an IPv4 address. Returns nothing for every IPv6 address, if there is no route, or if
// the kernel does not answer.
[[nodiscard]] std::optional<Route> route_to(const IpAddress& address);

struct NextHop {
    std::string interface;
    std::optional<IpAddress> gateway;  // absent: the address is on the link, or on this host
    IpAddress source;                  // the address that this host would send from
    std::uint8_t link_length = 0;      // the prefix length of the route to the gateway, or else to the address
};

// Returns how this host would send to an IPv4 or IPv6 address, or nothing if there is no route.
// It also returns nothing if the kernel does not answer, or names no interface or no source address.
[[nodiscard]] std::optional<NextHop> next_hop_to(const IpAddress& address);

// Returns all next hops towards the Internet, for both families: those of a multipath route, and every default router
// that router advertisements have named. A family has none without such a route, or if the kernel does not answer.
[[nodiscard]] std::set<Gateway> read_default_gateways();

// Whether an interface has the address, or a route of type "local" covers it. IPv4 and IPv6.
// It is false if the kernel does not answer.
[[nodiscard]] bool is_local_address(const IpAddress& address);

// Remembers the answers of is_local_address(), for one batch of questions.
class LocalAddresses {
public:
    [[nodiscard]] bool contains(const IpAddress& address) {
        const auto [answer, is_new] = answers_.try_emplace(address);
        if (is_new) answer->second = is_local_address(address);
        return answer->second;
    }

private:
    std::map<IpAddress, bool> answers_;
};

// Whether the table has a route to exactly `to`, with a next hop that can send.
// It reads the whole table, so it can block.
// It fails if the table cannot be read. A table that does not exist gives false.
[[nodiscard]] Result<bool> has_route(const Prefix& to, std::uint32_t table);

// Removes the learned entries of these addresses from the neighbour cache. The call can block. Returns false only if
// the cache cannot be read; it ignores a removal that fails.
bool remove_neighbors(const std::set<IpAddress>& addresses);

// The result of accept_local(): the sysctl was set already, is set now, or cannot be set.
enum class Accepting { already, now, no };

// Makes the interface accept packets whose source is an address of this host (sysctl accept_local).
[[nodiscard]] Accepting accept_local(const std::string& interface);

// Whether the interface accepts a packet only if the route to its source uses the same interface (rp_filter 1).
// The higher of the values for the interface and for "all" counts. An unreadable one counts as 0.
[[nodiscard]] bool is_strict(const std::string& interface);

// Whether packets of this family are forwarded from at least one interface to others.
// For IPv6 only the sysctl for "all" counts. An unreadable sysctl counts as off.
[[nodiscard]] bool forwards(Family family);

}  // namespace lvs
