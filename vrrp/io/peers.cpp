// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/peers.hpp"

#include "vrrp/io/clock.hpp"

namespace lvs::vrrp::io {

// For the status and the events. A new peer replaces the oldest entry.
void Peers::note_peer(Time now, const IpAddress& source, std::uint8_t priority) {
    const auto known = std::find_if(peers_.begin(), peers_.end(), [&](const SeenPeer& peer) {
        return peer.last_seen != Time{} && peer.address == source;
    });
    const auto oldest = std::min_element(peers_.begin(), peers_.end(),
                                         [](const auto& a, const auto& b) { return a.last_seen < b.last_seen; });
    *(known != peers_.end() ? known : oldest) = {source, priority, now};
}

std::optional<PeerAdvert> Peers::last_peer_advert(Time now, Time since) const {
    const auto& last = *std::ranges::max_element(peers_, {}, &SeenPeer::last_seen);
    if (last.last_seen == Time{} || last.last_seen < since) return std::nullopt;
    const auto silence = now - last.last_seen;
    return PeerAdvert{
        last.address, last.priority, silence,
        last.priority < core_.machine.priority().value() && silence < 2 * core_.machine.master_interval()};
}

// RFC 9568 7.1: a different address list is a misconfiguration to report, not a reason to drop the packet.
void Peers::check_list(Time now, const Advert& advert) {
    if (advert.priority == 0) return;
    const bool differs = !std::ranges::equal(advert.addresses, placement_.wire_list());
    if (differs) ++list_mismatches_;
    if (differs && !list_differs_) reporter_.emit_problem(now, Problem::misconfigured, 0);
    list_differs_ = list_differs_ || differs;  // reported once per state
}

void Peers::add_to(RouterStatus& status) const {
    status.address_list_mismatches = list_mismatches_;
    for (const auto& peer : peers_)
        if (peer.last_seen != Time{})
            status.peers.push_back({peer.address, peer.priority, to_monotonic(peer.last_seen)});
}

}  // namespace lvs::vrrp::io
