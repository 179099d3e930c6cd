// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the other routers whose adverts an Instance has accepted, for its status and events. Only
// add_to() allocates.
#pragma once

#include "vrrp/io/placement.hpp"
#include "vrrp/io/reporter.hpp"

namespace lvs::vrrp::io {

class Peers {
public:
    Peers(const InstanceCore& core, const Placement& placement, Reporter& reporter)
        : core_(core), placement_(placement), reporter_(reporter) {}

    // Records the sender of an accepted advert. Beyond kMaxPeers it replaces the one that has been silent longest.
    void note_peer(Time now, const IpAddress& source, std::uint8_t priority);

    // Returns the latest advert of any peer, with the silence until `now`. Absent: none has come at or after `since`.
    [[nodiscard]] std::optional<PeerAdvert> last_peer_advert(Time now, Time since) const;

    // Reports the first advert with other addresses than ours, and again after forget_mismatch().
    // It counts every such advert, and ignores one of priority 0.
    void check_list(Time now, const Advert& advert);

    void forget_mismatch() { list_differs_ = false; }

    // Appends the known peers to `status.peers`, and sets `status.address_list_mismatches`.
    void add_to(RouterStatus& status) const;

private:
    struct SeenPeer {
        IpAddress address;
        std::uint8_t priority = 0;
        Time last_seen{};
    };

    const InstanceCore& core_;
    const Placement& placement_;
    Reporter& reporter_;
    std::array<SeenPeer, kMaxPeers> peers_{};
    bool list_differs_ = false;
    std::uint64_t list_mismatches_ = 0;
};

}  // namespace lvs::vrrp::io
