// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: validates the virtual routers of the configuration and assigns each its sync group.
#pragma once

#include <string>
#include <vector>

#include "lvsd/config/model/model.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp::io {

struct Router : model::VirtualRouter {
    std::string group;               // routers of one group change state together; empty: no group
    bool expects_penalties = false;  // it or another router of its group can get a priority penalty
    friend bool operator==(const Router&, const Router&) = default;
};

// Returns the routers in their order, each with its group. Fails with invalid_argument for a duplicate name or VRID, an
// unknown tracker, or settings that the router's VRRP version cannot have.
[[nodiscard]] Result<std::vector<Router>> routers_of(const model::Config& config);

// Returns the router's settings for its Machine. It drops the entries of `garp_repeat` beyond Repeats::kMax.
[[nodiscard]] Config machine_config(const Router& router);

[[nodiscard]] Tracker::Config tracker_config(const model::Tracker& tracker);

}  // namespace lvs::vrrp::io
