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

// The routers in their order, or why they cannot run together.
[[nodiscard]] Result<std::vector<Router>> routers_of(const model::Config& config);

[[nodiscard]] Config machine_config(const Router& router);
[[nodiscard]] Tracker::Config tracker_config(const model::Tracker& tracker);

}  // namespace lvs::vrrp::io
