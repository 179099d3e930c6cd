// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/advert_channel.hpp"

#include <cerrno>

namespace lvs::vrrp::io {

void AdvertChannel::configure() {
    const auto& router = core_.router;
    policy_ = {};
    for (const auto& peer : router.peers)
        if (peer.address.family() == core_.family) policy_.peers.push_back(peer);
    if (!policy_.peers.empty()) unicast_ = {};
    if (!router.password.empty()) policy_.password = model::password_of(router.password);
    if (router.checksum != model::AdvertChecksum::automatic)
        checksum_ = router.checksum == model::AdvertChecksum::message ? Checksum::message : Checksum::pseudo_header;
}

bool AdvertChannel::join(Time now, Instance& receiver, const Link& link) {
    int error = 0;
    port_ = core_.host.join(receiver, link, error);
    reporter_.report(now, {Problem::socket, error});
    if (port_ == nullptr) {
        if (!join_at_) join_at_ = joining_again_.next(now);
        return false;
    }
    joining_again_.reset();
    join_at_.reset();
    return true;
}

void AdvertChannel::leave(Instance& receiver) {
    if (port_ != nullptr) core_.host.leave(receiver, *port_);
    port_ = nullptr;
}

void AdvertChannel::send(Time now, std::uint8_t priority, bool may_fail) {
    if (port_ == nullptr) return;

    Advert advert{.version = core_.machine.config().version,
                  .family = core_.family,
                  .vrid = core_.router.vrid,
                  .priority = priority,
                  .interval = core_.machine.config().interval,
                  .checksum = checksum_,
                  .addresses = placement_.wire_list()};
    advert.authenticated = policy_.password.has_value();
    if (policy_.password) advert.password = *policy_.password;

    if (priority == 0) end_heartbeat();  // first, so that no advert of the module follows this one
    int error = policy_.peers.empty() ? transmit(advert, group_address(core_.family)) : 0;
    for (const auto& peer : policy_.peers) {
        if (peer.address == core_.machine.source()) continue;  // one file for all directors lists this one, too
        if (const int failed = transmit(advert, peer.address); failed != 0) error = failed;
    }
    send_copies(advert);

    if (!may_fail) reporter_.report(now, {Problem::send, error});
    if (priority != 0) renew_heartbeat(now, advert);
}

int AdvertChannel::transmit(const Advert& advert, const IpAddress& destination) {
    std::array<std::uint8_t, kMaxAdvertFrame> buffer;
    const IpHeader ip_header{.source = core_.machine.source(), .destination = destination};
    if (core_.router.virtual_mac && destination.is_multicast()) {  // RFC 9568 7.2: from the virtual MAC
        const auto size = encode_frame(core_.mac, advert, ip_header, buffer);
        return core_.host.send_frame(core_.index, {buffer.data(), size});
    }
    const auto size = encode(advert, ip_header, buffer);
    return port_->socket.send(ip_header.source, ip_header.destination, {buffer.data(), size});
}

// An error is no fault of this router: the member may be switched off.
void AdvertChannel::send_copies(const Advert& advert) {
    for (const auto& member : unicast_.members())
        if (member.needs_copies) (void)transmit(advert, member.address);
}

void AdvertChannel::adopt_checksum(Checksum checksum) {
    if (core_.router.checksum == model::AdvertChecksum::automatic) checksum_ = checksum;
}

void AdvertChannel::note_advert(Time now, const IpHeader& ip_header, const Advert& advert) {
    if (!policy_.peers.empty()) return;
    const auto before = unicast_.multicast(core_.machine.state());
    unicast_.note_advert(now, ip_header, advert);
    if (unicast_.multicast(core_.machine.state()) != before) core_.host.wake_owner();
}

bool AdvertChannel::set_member(const model::AdvertMember& member) {
    return policy_.peers.empty() && unicast_.set_member(member.address, member.needs_copies);
}

void AdvertChannel::resume(const SavedRole& former) {
    adopt_checksum(former.checksum);
    if (policy_.peers.empty()) unicast_ = former.unicast;
}

// ---- the heartbeat ----------------------------------------------------------------------------------------

model::HeartbeatKey AdvertChannel::heartbeat_key() const {
    return {core_.index, core_.family, core_.router.vrid.value()};
}

void AdvertChannel::renew_heartbeat(Time now, const Advert& advert) {
    auto* heartbeat = core_.host.heartbeat();
    if (heartbeat == nullptr) return;

    std::array<std::uint8_t, model::kMaxHeartbeatSize> packets;
    std::size_t size = 0;
    int error = 0;
    const auto add = [&](const IpAddress& destination) {
        const auto added =
            encode_packet(advert, {core_.machine.source(), destination}, std::span(packets).subspan(size));
        size += added;
        return added != 0;
    };

    if (policy_.peers.empty() && !add(group_address(core_.family))) error = EMSGSIZE;
    for (const auto& peer : policy_.peers)
        if (peer.address != core_.machine.source() && !add(peer.address)) error = EMSGSIZE;
    for (const auto& member : unicast_.members())
        if (member.needs_copies) add(member.address);  // as far as they fit
    if (size == 0 && error == 0) {
        end_heartbeat();
        return;
    }

    const auto mac = std::span(core_.mac).first(core_.router.virtual_mac ? core_.mac.size() : 0);
    const auto granted = core_.machine.grant_end() - now;
    if (error == 0) error = heartbeat->renew(heartbeat_key(), {packets.data(), size}, mac, advert.interval, granted);
    if (error != 0) end_heartbeat();  // the module must not keep repeating an older advert
    reporter_.report(now, {Problem::heartbeat, error});
}

void AdvertChannel::end_heartbeat() {
    if (auto* heartbeat = core_.host.heartbeat()) heartbeat->end(heartbeat_key());
}

Time AdvertChannel::last_advert(Time now, Time own) const {
    auto* heartbeat = core_.host.heartbeat();
    const auto silence = heartbeat == nullptr ? std::nullopt : heartbeat->silence(heartbeat_key());
    return silence ? std::max(own, now - *silence) : own;
}

}  // namespace lvs::vrrp::io
