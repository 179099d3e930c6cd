// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/unicast.hpp"

#include <algorithm>

namespace lvs::vrrp {

bool Unicast::set_member(const IpAddress& address, std::optional<bool> needs_copies) {
    const auto known = std::span(members_).first(count_);
    if (const auto same = std::ranges::find(known, address, &Destination::address); same != known.end()) {
        const bool before = same->needs_copies;
        same->needs_copies = needs_copies.value_or(before);
        return same->needs_copies && !before;
    }

    if (count_ == kMaxMembers) {
        const auto oldest = std::ranges::min_element(known, {}, &Destination::needs_copies);
        std::rotate(oldest, oldest + 1, known.end());
        --count_;
    }
    members_.at(count_++) = {address, needs_copies.value_or(false)};
    return needs_copies.value_or(false);
}

bool Unicast::accepts(const IpAddress& source, State state) const {
    return (state == State::backup && !has_multicast_) ||
           std::ranges::count(members(), source, &Destination::address) != 0;
}

bool Unicast::is_repeat(Time now, const IpHeader& ip_header, const Advert& advert) const {
    return last_ && last_->source == ip_header.source && last_->priority == advert.priority &&
           last_->is_multicast != ip_header.destination.is_multicast() && now - last_->time < advert.interval / 2;
}

void Unicast::note_advert(Time now, const IpHeader& ip_header, const Advert& advert) {
    const Last arrived{now, ip_header.source, advert.priority, ip_header.destination.is_multicast()};
    last_ = is_repeat(now, ip_header, advert) ? std::nullopt : std::optional(arrived);

    if (arrived.is_multicast) {
        last_multicast_ = arrived;
        has_multicast_ = true;
        if (owed_ != 0) --owed_;
        return;
    }

    // A copy can overtake its advert, so the advert before it counts, too.
    if (last_multicast_ && last_multicast_->source == arrived.source &&
        now - last_multicast_->time <= advert.interval * 3 / 2)
        return;
    owed_ = kProof;
    has_multicast_ = false;
}

// A master receives no adverts, so it cannot know that multicast still arrives.
model::Multicast Unicast::multicast(State state) const {
    if (owed_ != 0) return model::Multicast::dropped;
    return state == State::backup && has_multicast_ ? model::Multicast::arrives : model::Multicast::unknown;
}

}  // namespace lvs::vrrp
