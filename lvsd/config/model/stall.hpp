// SPDX-License-Identifier: GPL-2.0-or-later
//
// The verdict of the samples of real flows (lvsd/balancing/flows), as the status shows it.
#pragma once

#include <cstdint>
#include <optional>

#include "lvsd/base/base.hpp"

namespace lvs::model {

// A packet of several clients does not arrive, and no such packet gets through.
struct Stall {
    enum class Packet : std::uint8_t { syn, segment, large_segment, response, part_of_response, datagram };
    Endpoint address{};  // the service's
    Packet packet = Packet::syn;
    std::uint64_t clients = 0;         // at least so many
    std::optional<Endpoint> server{};  // one that has got such clients; absent: IPVS does not know them
    bool is_certain = true;            // false: it may be one bad client, but the service has served nobody yet
    bool is_service_wide = false;      // no other server serves such clients either
    friend bool operator==(const Stall&, const Stall&) = default;
};

}  // namespace lvs::model
