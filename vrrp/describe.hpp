// SPDX-License-Identifier: GPL-2.0-or-later
//
// The events of the VRRP service as text for people.
#pragma once

#include <string>

#include "lvsd/config/model/model.hpp"
#include "vrrp/event.hpp"

namespace lvs::vrrp {

// A line for the log and the status: "master-down", "FAULT: interface eth0 does not exist".
// `router`: the configuration of the event's router, if it is known.
[[nodiscard]] std::string describe(const Event& event, const model::VirtualRouter* router = nullptr);

// Says why a router does not run: "FAULT: interface eth0 is down". `router` is null if it is not known.
[[nodiscard]] std::string describe_waiting(Waiting waiting, const model::VirtualRouter* router);

// Why a virtual router changed its state, for people: "took over: 192.0.2.3 was silent for 330 ms".
[[nodiscard]] std::string explain(Reason reason, const std::optional<PeerAdvert>& other);

// Names a failure with its address and its error: "address-add 2001:db8::1: Permission denied".
[[nodiscard]] std::string describe(const Failure& failure);

}  // namespace lvs::vrrp
