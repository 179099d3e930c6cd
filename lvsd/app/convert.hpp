// SPDX-License-Identifier: GPL-2.0-or-later
//
// Converts the values of one part of lvsd to those of another. Part of lvs_app, because only this part knows all
// others.
#pragma once

#include <optional>
#include <vector>

#include "checkers/checkers.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/model/model.hpp"
#include "lvsd/state/state.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::app {

[[nodiscard]] state::WallTime wall_now();

[[nodiscard]] checkers::CheckSpec check_spec(const engine::CheckWanted& wanted);

// A line for the log and the status: "master-down", "interface eth0 is missing".
// `router`: the configuration of the event's router, if it is known.
[[nodiscard]] std::string describe(const vrrp::Event& event, const model::VirtualRouter* router = nullptr);

// "waiting: interface eth0 is down"
[[nodiscard]] std::string describe_waiting(vrrp::Waiting waiting, const model::VirtualRouter* router);
// Why a virtual router changed its state, for people: "took over: 192.0.2.3 was silent for 330 ms".
[[nodiscard]] std::string explain(vrrp::Reason reason, const std::optional<vrrp::LastHeard>& other);

}  // namespace lvs::app
