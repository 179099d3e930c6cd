// SPDX-License-Identifier: GPL-2.0-or-later
//
// The other routers that an instance has heard. Only the status and the events use them.
#include <algorithm>

#include "vrrp/io/instance.hpp"

namespace lvs::vrrp::io {

// A new peer replaces the oldest entry.
void Instance::note_peer(Time now, const IpAddress& source, std::uint8_t priority) {
    const auto known = std::find_if(peers_.begin(), peers_.end(), [&](const HeardPeer& peer) {
        return peer.heard != Time{} && peer.address == source;
    });
    const auto oldest =
        std::min_element(peers_.begin(), peers_.end(), [](const auto& a, const auto& b) { return a.heard < b.heard; });
    *(known != peers_.end() ? known : oldest) = {source, priority, now};
}

std::optional<PeerAdvert> Instance::last_peer_advert(Time now) const {
    const auto& last = *std::ranges::max_element(peers_, {}, &HeardPeer::heard);
    if (last.heard == Time{} || last.heard < since_) return std::nullopt;
    const auto silence = now - last.heard;
    return PeerAdvert{last.address, last.priority, silence,
                      last.priority < machine_.priority().value() && silence < 2 * machine_.master_interval()};
}

}  // namespace lvs::vrrp::io
