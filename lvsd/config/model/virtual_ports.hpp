// SPDX-License-Identifier: GPL-2.0-or-later
//
// The ports at which clients reach a service. Part of model.hpp.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::model {

// The most entries of IPVS, or listeners of lvsd-proxy, that one service may need. A range that stays whole counts once.
inline constexpr std::size_t kMaxEntries = 4096;

inline constexpr std::array kBothFamilies{Family::ipv4, Family::ipv6};

// A listed port or a range of ports, of one virtual address and one protocol.
struct VirtualPorts {
    Endpoint first{};  // port 0: every port that no other service has
    Protocol protocol = Protocol::tcp;
    std::uint16_t last_port = 0;  // above the first one; 0: this is no range

    [[nodiscard]] bool is_range() const { return last_port != 0; }
    [[nodiscard]] bool is_all_ports() const { return first.port == 0; }
    [[nodiscard]] std::uint16_t last() const { return is_range() ? last_port : first.port; }
    [[nodiscard]] std::size_t size() const { return last() - first.port + 1U; }

    // Whether this address and port are among these. Port 0 is only equal to itself.
    [[nodiscard]] bool contains(Protocol of, const Endpoint& at) const {
        const bool has_port = at.port == first.port || (at.port > first.port && at.port <= last_port);
        return of == protocol && at.address == first.address && has_port;
    }

    friend auto operator<=>(const VirtualPorts&, const VirtualPorts&) = default;
};

// Returns the number of ports that both have. Port 0 is only equal to itself.
[[nodiscard]] std::size_t count_common_ports(const VirtualPorts& one, const VirtualPorts& other);

// Returns the text of `addresses`, such as "192.0.2.10:10000-20000/udp". It leaves the protocol out if that is `usual`.
[[nodiscard]] std::string to_string(const VirtualPorts& ports, Protocol usual);

// How the IPVS module of this director makes one service of several ports. The director sets it.
struct PortSet {
    bool is_in_module = false;                  // our module takes ranges, and flows that servers begin
    std::vector<VirtualPorts> session_ports{};  // our module: for each family, the entry that has the sessions of all
    std::optional<Fwmark> mark{};  // the kernel's module: nftables leads clients to an entry with this mark
    bool lacks_marks = false;      // the kernel's module without nftables
    friend bool operator==(const PortSet&, const PortSet&) = default;
};

}  // namespace lvs::model
