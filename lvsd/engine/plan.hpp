// SPDX-License-Identifier: GPL-2.0-or-later
//
// A plan lists the changes that a new configuration would make. It compares the engine's preview with the kernel's
// current IPVS table, so it also shows changes that other programs have made to the table. Pure. Part of lvs_engine.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/config/config.hpp"
#include "lvsd/engine/engine.hpp"

namespace lvs::engine {

struct RouterPlan {
    char sign = '~';  // '+' added, '-' removed, '~' changed
    std::string name;
    std::vector<std::string> details;  // "priority: 100 -> 150"
};

struct AddressLoss {  // a virtual address that this director has as master, and would lose
    std::string router;
    IpAddress address;
    std::string needed;  // why it is still needed: "interface eht0 does not exist"; empty: it is not
};

struct Plan {
    std::vector<ipvs::Command> kernel;             // in the order in which they would be carried out
    std::map<ipvs::ServiceKey, std::string> vias;  // the names of the via entries in `kernel`
    std::vector<RouterPlan> routers;
    config::NameChanges services;  // includes changes that the kernel does not see: checks, quorum
    bool global = false;
    std::vector<ServerId> servers_added, servers_removed;  // only in services that stay
    std::size_t removed = 0, before = 0;                   // numbers of servers, including removed services
    std::vector<AddressLoss> addresses_removed;
    std::size_t addresses_before = 0;  // virtual addresses that this director has as master
    bool needs_force = false;          // needs to be forced
    std::string notice;                // a sentence: what clients would notice
    [[nodiscard]] bool empty() const { return kernel.empty() && routers.empty() && services.empty() && !global; }
};

// `kernel`: the table as last read. `owned`: lvsd's entries in it. `interfaces`: the interfaces of this machine, empty
// if not known.
[[nodiscard]] Plan make_plan(Time now, const Engine& engine, const model::Config& next, const ipvs::Table& kernel,
                             const ipvs::Owned& owned, const std::set<std::string>& interfaces = {});

// Whether a reload that removes `removed` of `before` servers has to be forced.
inline constexpr std::size_t kFreeRemovals = 3;  // removing up to this many never needs force
[[nodiscard]] bool exceeds_removal_limit(std::uint8_t percent, std::size_t removed, std::size_t before);
// Why a plan has to be forced; empty: it need not be.
[[nodiscard]] std::string reason_to_force(std::uint8_t percent, const Plan& plan);

// One line per change: "+ add server ...".
[[nodiscard]] std::vector<std::string> lines(const Plan& plan);

}  // namespace lvs::engine
