// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>

#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

namespace {

const model::Peer* find_peer(const Policy& policy, const IpAddress& source) {
    const auto found = std::find_if(policy.peers.begin(), policy.peers.end(),
                                    [&](const model::Peer& peer) { return peer.address == source; });
    return found == policy.peers.end() ? nullptr : &*found;
}

}  // namespace

std::uint8_t minimum_ttl(const Policy& policy, const IpAddress& source) {
    const auto* peer = find_peer(policy, source);
    return peer == nullptr ? kTtl : peer->min_ttl;
}

std::optional<Discard> refuse(const Policy& policy, const IpHeader& ip_header, const Advert& advert, bool may_be_copy) {
    if (policy.peers.empty()) {
        // RFC 9568 5.1.1.2, 5.1.2.2: adverts go to the group. A unicast one is a copy, or not meant for this router.
        if (!ip_header.destination.is_multicast() && !may_be_copy) return Discard::source;
    } else if (ip_header.destination.is_multicast() || find_peer(policy, ip_header.source) == nullptr) {
        return Discard::source;
    }

    if (advert.version != Version::v2) return std::nullopt;
    if (advert.authenticated != policy.password.has_value()) return Discard::authentication;
    if (policy.password && advert.password != *policy.password) return Discard::authentication;
    return std::nullopt;
}

}  // namespace lvs::vrrp
