// SPDX-License-Identifier: GPL-2.0-or-later
//
// The other routers of an instance: whose adverts it accepts, who gets unicast copies, and whom it has heard.
#include <algorithm>

#include "vrrp/io/instance.hpp"

namespace lvs::vrrp::io {

void Instance::receive(Time now, const Advert& advert, const IpHeader& ip_header) {
    const auto& source = ip_header.source;
    if (!unicast_.is_repeat(now, ip_header, advert)) {
        const auto why = vrrp::refuse(policy_, ip_header, advert, unicast_.accepts(source, state()));
        if (why) return refuse(now, *why, source, &advert);
        accept(now, advert, source);
    }
    if (!policy_.peers.empty()) return;
    const auto before = unicast_.multicast(state());
    unicast_.note_advert(now, ip_header, advert);
    if (unicast_.multicast(state()) != before) host_.wake_owner();
}

// A member that has lacked our adverts may be master, and steps down without a word when the first copy arrives.
void Instance::set_member(Time now, const model::AdvertMember& member) {
    if (policy_.peers.empty() && unicast_.set_member(member.address, member.needs_copies)) machine_.announce_again(now);
}

// An error is no trouble of this router: the member may be switched off.
void Instance::send_copies(const Advert& advert) {
    for (const auto& member : unicast_.members())
        if (member.needs_copies) (void)transmit(advert, member.address);
}

// For the status and the events. A new peer replaces the oldest entry.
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
