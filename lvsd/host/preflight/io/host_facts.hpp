// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the facts about this machine that lvsd/host/preflight/preflight.hpp and the director need.
#pragma once

#include "lvsd/host/preflight/preflight.hpp"

namespace lvs::preflight {

[[nodiscard]] std::set<std::string> interface_names();

// A non-virtual address of the interface. IPv4 is preferred.
[[nodiscard]] std::optional<IpAddress> own_address(const model::Config& config, const std::string& interface);

// Returns each address of this machine with its interface. An address with the label eth0:1 is on eth0.
[[nodiscard]] std::vector<std::pair<Prefix, std::string>> read_addresses();

// Reads what this process and this host offer to full NAT. It loads no module.
[[nodiscard]] model::HostAbilities read_host_abilities();

// Whether the interface has an IPv4 default route, or is the only one with addresses.
[[nodiscard]] bool is_uplink(const std::string& interface);

struct LinkState {
    unsigned index = 0;         // 0: there is no such interface
    bool has_carrier = false;   // it is up, too
    std::uint32_t address = 0;  // its primary IPv4 address in network order; 0: none
    friend bool operator==(const LinkState&, const LinkState&) = default;
};
[[nodiscard]] LinkState read_link_state(const std::string& interface);

// Reads the firewall and /proc. Takes up to a few seconds, so the running daemon does not call this.
[[nodiscard]] HostFacts read_host_facts(const model::Config& config);

}  // namespace lvs::preflight
