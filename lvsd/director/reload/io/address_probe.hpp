// SPDX-License-Identifier: GPL-2.0-or-later
//
// Asks the network whether virtual addresses are free, by ARP probes (RFC 5227 2.1.1) and neighbor solicitations
// (RFC 4861 7.2.2). It needs no running daemon, and changes nothing.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "lvsd/director/reload/new_addresses.hpp"

namespace lvs::director {

// Finds up to four addresses of `routers` that this machine, its default gateway or another host has. The master of the
// same virtual router is no foreign holder, and neither is this machine if it is the owner, with priority 255.
//
// `skipped`: addresses that need no probe, because lvsd runs with them already.
// It blocks: 0.5 s for one free address, and 12 s at most. It sends four packets a second, and asks for at most 20
// addresses. Without CAP_NET_RAW, or on an interface that is missing or down, no other host answers.
[[nodiscard]] AddressProbe probe_addresses(const std::vector<model::VirtualRouter>& routers,
                                           const std::set<IpAddress>& skipped = {});

// Returns a host that advertises the VRID of `router` in another version of VRRP, or without the router's first
// address. It listens for up to one and a half advert intervals. The router must have an address.
// Absent: the first advert of that VRID fits the router, none has come, or the socket cannot be opened.
[[nodiscard]] std::optional<IpAddress> find_vrid_conflict(const model::VirtualRouter& router);

}  // namespace lvs::director
