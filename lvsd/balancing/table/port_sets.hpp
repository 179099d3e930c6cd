// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes one service of several ports, with the means of the loaded IPVS module.
//
// Each listed port and each range has its own entry, so each has its own weights, and a reload can add or remove one
// without touching the connections of the others.
//   our module            An entry takes a whole range. With `persistence`, the entry of the first port has the sessions of
//                         all, and also those of the later users of a [server_group] with `persistence`.
//   the kernel's module   One more entry has a firewall mark, and nftables gives that to the packets of the ranges. With
//                         `persistence` it gives it to the listed ports, too. These are still served if nftables fails.
#pragma once

#include "ipvs/port_marks.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::director {

// Whether PortSets::resolve() may change the service.
[[nodiscard]] bool is_port_set(const model::VirtualService& service);

// Chooses the model::PortSet of the services of one configuration.
class PortSets {
public:
    // `config` must outlive it. `is_in_module`: the module takes sets of ports by itself.
    PortSets(const model::Config& config, bool is_in_module, bool has_nftables)
        : config_(config), is_in_module_(is_in_module), has_nftables_(has_nftables) {}

    // Sets `port_set` of a service of the configuration, or of its copy. The services before it must have their final data
    // plane. Returns why some of its ports share no sessions although they should, or an empty text.
    [[nodiscard]] std::string_view resolve(model::VirtualService& service) const;

private:
    [[nodiscard]] std::vector<model::VirtualPorts> session_ports(const model::VirtualService& service) const;
    [[nodiscard]] std::optional<Fwmark> free_mark(const model::VirtualService& service) const;

    const model::Config& config_;
    bool is_in_module_;
    bool has_nftables_;
};

using PortsByService = std::map<std::string, std::set<std::uint16_t>>;

// Returns the rules for nftables that the resolved services need. A mark has one set of servers, so the listed ports in
// `scattered` get none: their own entries lead to the servers that have them.
[[nodiscard]] ipvs::PortMarks port_marks_of(const model::Config& config, const PortsByService& scattered = {});

}  // namespace lvs::director
