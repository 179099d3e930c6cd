// SPDX-License-Identifier: GPL-2.0-or-later
//
// Make before break for host names. If a name loses one address and gains another, the former server stays in the
// configuration until the new ones are up. It leaves sooner if it fails, if an operator overrides it or them, and after
// the `drain_timeout` of its service. It outlives reloads and restarts while the service has that name, and takes its
// settings from the present file. A service with `select = "one"` never has both. Pure.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/config/model/host_addresses.hpp"

namespace lvs::director {

// A server whose address a name has lost, and that stays in the configuration for now.
struct FormerAddress {
    std::string service;
    std::string name;        // the entry of the file: its host name or SRV name,
    std::uint16_t port = 0;  // and its port
    Endpoint server;
    std::string target;  // this, the weight and the tier count only for SRV records
    Weight weight = Weight::of(1);
    std::uint8_t tier = 0;
    bool had_siblings = false;
    Time deadline{};
    std::set<Endpoint> successors{};
    friend bool operator==(const FormerAddress&, const FormerAddress&) = default;
};

class FormerAddresses {
public:
    // Begins with the former addresses `all`, and with the addresses that the host names are `known` to have had.
    FormerAddresses(std::vector<FormerAddress> all, model::HostAddresses known)
        : all_(std::move(all)), known_(std::move(known)) {}

    // Adds the servers that must stay to `next`, which goes to with_addresses() and then to the engine. A reload
    // replaces the address of a name that is not followed at once, so that its guard can refuse a bad one.
    void add_to(model::Config& next, const model::HostAddresses& known, Time now, const engine::Engine& engine,
                bool is_reload);

    // Whether add_to() would now let one of them go. Ask after each verdict, and every second.
    [[nodiscard]] bool has_needless(Time now, const engine::Engine& engine) const;

    [[nodiscard]] const std::vector<FormerAddress>& all() const { return all_; }

private:
    std::vector<FormerAddress> all_;  // grouped by service
    model::HostAddresses known_;      // as of the last add_to()
};

}  // namespace lvs::director
