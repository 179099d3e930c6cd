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

    void note_peer(Time now, const IpAddress& source, std::uint8_t priority);

    // The last advert, unless it came before `since`.
    [[nodiscard]] std::optional<PeerAdvert> last_peer_advert(Time now, Time since) const;

    // Reports the first advert with other addresses than ours, and again after forget_mismatch().
    void check_list(Time now, const Advert& advert);
    void forget_mismatch() { list_differs_ = false; }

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
