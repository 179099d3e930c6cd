// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides which directors need the adverts of a virtual router by unicast.
//
// Hellos go to the multicast group of VRRP, so their absence shows a network that drops multicast before it matters.
// Two masters, or a living master whose adverts are missed, show a network that drops only adverts.
// Backups decide, too, so the first advert of a new master has its
// copies. Only evidence changes a decision: the loss of a director or of the channel does not.
#include <algorithm>

#include "lvsd/cluster/heartbeat/member.hpp"

namespace lvs::heartbeat {
namespace {

using model::Multicast;

// The receiver's evidence counts first. Without any, the network is probably the same in both directions.
std::optional<bool> needs_copies(Multicast theirs, Multicast ours) {
    const auto evidence = theirs != Multicast::unknown ? theirs : ours;
    return evidence == Multicast::unknown ? std::nullopt : std::optional(evidence == Multicast::dropped);
}

bool can_get_copies(const IpAddress& address, const IpAddress& own) {
    return address.family() == own.family() && address != own && !address.is_unspecified() && !address.is_multicast() &&
           !address.is_loopback();
}

}  // namespace

void Channel::set_routers(Time now, std::vector<OwnRouter> routers, Effects& out) {
    if (routers.size() > kMaxRoles) routers.resize(kMaxRoles);
    if (routers == routers_) return;
    routers_ = std::move(routers);
    if (update_adverts(out)) send_reports_soon(now, out);
}

Multicast Channel::multicast_of(const OwnRouter& router) const {
    auto multicast = router.multicast;
    for (const auto& known : known_) {
        if (known.member.state != PeerState::present || !known.sources.contains(router.id)) continue;
        if (known.is_second_master(router.id)) return Multicast::dropped;
        if (router.is_overdue && misses_adverts_of(known)) return Multicast::dropped;

        // Adverts that arrive say more than hellos, but only about the master.
        const bool is_proved =
            router.multicast == Multicast::arrives && router.master == known.sources.at(router.id).first.address;
        if (!is_proved && known.lacks_hellos(router.interface) && has_link(router.interface))
            multicast = Multicast::dropped;
    }
    return multicast;
}

bool Channel::update_adverts(Effects& out) {
    std::vector<AdvertSource> sources;
    std::vector<model::AdvertMember> members;
    for (const auto& router : routers_) {
        const auto ours = multicast_of(router);
        sources.push_back({router.id, router.source, ours});
        for (const auto& known : known_) {
            const auto found = known.sources.find(router.id);
            if (known.member.state != PeerState::present || found == known.sources.end()) continue;
            const auto& theirs = found->second.first;
            if (can_get_copies(theirs.address, router.source))
                members.push_back({router.name, theirs.address, needs_copies(theirs.multicast, ours)});
        }
    }

    if (members != advert_members_) out.notices.emplace_back();
    advert_members_ = std::move(members);
    if (sources == sources_) return false;

    sources_ = std::move(sources);
    on_other_tables();
    return true;
}

void Channel::send_sources(std::uint64_t session, const Path& path, std::size_t parts, Effects& out) {
    for (std::span rest(sources_); !rest.empty() && parts > 0; --parts) {
        const auto part = rest.first(std::min(rest.size(), kSourcesPerMessage));
        Message message;
        message.kind = Kind::sources;
        message.to = session;
        message.sources.assign(part.begin(), part.end());
        send(std::move(message), path.address, path.interface, out);
        rest = rest.subspan(part.size());
    }
}

}  // namespace lvs::heartbeat
