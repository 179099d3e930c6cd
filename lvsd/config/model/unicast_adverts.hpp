// SPDX-License-Identifier: GPL-2.0-or-later
//
// Where the network drops multicast, a master sends a copy of each advert by unicast to the other members of its
// cluster. lvsd/cluster/heartbeat decides who needs copies, and vrrp/unicast.hpp keeps that decision. These are their
// common types.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "lvsd/base/base.hpp"

namespace lvs::model {

// Whether the multicast adverts of a virtual router reach a director.
enum class Multicast : std::uint8_t { unknown, arrives, dropped };

struct AdvertMember {  // another director of a virtual router
    std::string router;
    IpAddress address;                 // the source of its adverts
    std::optional<bool> needs_copies;  // absent: the last decision stays
    friend bool operator==(const AdvertMember&, const AdvertMember&) = default;
};

}  // namespace lvs::model
