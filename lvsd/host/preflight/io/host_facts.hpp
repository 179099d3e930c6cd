// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the facts about this machine that lvsd/host/preflight/preflight.hpp and the director need.
#pragma once

#include "lvsd/host/preflight/preflight.hpp"

namespace lvs::preflight {

// Returns the names of all interfaces, also of those that are down. The set is empty after an error.
[[nodiscard]] std::set<std::string> interface_names();

// Returns an address of the interface that is no virtual address of `config`, or nothing. IPv4 is preferred.
[[nodiscard]] std::optional<IpAddress> own_address(const model::Config& config, const std::string& interface);

// Returns each address of this machine with its interface. An address with the label eth0:1 is on eth0.
// The list is empty after an error.
[[nodiscard]] std::vector<std::pair<Prefix, std::string>> read_addresses();

// Reads what this process and this host offer to full NAT. It loads no module.
[[nodiscard]] model::HostAbilities read_host_abilities();

// Returns true if the interface has an IPv4 default route, or if no other one has an address. The interface lo and
// link-local addresses do not count.
[[nodiscard]] bool is_uplink(const std::string& interface);

struct LinkState {
    unsigned index = 0;         // 0: there is no such interface
    bool has_carrier = false;   // it is up, too
    std::uint32_t address = 0;  // its primary IPv4 address in network order; 0: none
    friend bool operator==(const LinkState&, const LinkState&) = default;
};

// Asks the kernel for the state of the interface. It never fails: a member that cannot be read stays 0 or false.
[[nodiscard]] LinkState read_link_state(const std::string& interface);

// Reads the firewall and /proc. Takes up to a few seconds, so the running daemon does not call this.
// It never fails: a fact that cannot be read stays empty or gets a default.
[[nodiscard]] HostFacts read_host_facts(const model::Config& config);

}  // namespace lvs::preflight
