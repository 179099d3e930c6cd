// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lets the routers survive a stall or the end of this process, by the heartbeat of our kernel module and by the roles
// that the next process resumes. io.hpp describes both.
#include <algorithm>
#include <cerrno>

#include "lvsd/base/hash.hpp"
#include "vrrp/io/clock.hpp"
#include "vrrp/io/thread.hpp"

namespace lvs::vrrp::io {

// ---- the heartbeat ----------------------------------------------------------------------------------------

model::HeartbeatKey Instance::heartbeat_key() const {
    return {index_, family_, router_.vrid.value()};
}

void Instance::renew_heartbeat(Time now, const Advert& advert) {
    auto* heartbeat = host_.heartbeat();
    if (heartbeat == nullptr) return;
    std::array<std::uint8_t, model::kMaxHeartbeatSize> packets;
    std::size_t size = 0;
    int error = 0;
    const auto add = [&](const IpAddress& destination) {
        const auto added = encode_packet(advert, {machine_.source(), destination}, std::span(packets).subspan(size));
        size += added;
        return added != 0;
    };
    if (policy_.peers.empty() && !add(group_address(family_))) error = EMSGSIZE;
    for (const auto& peer : policy_.peers)
        if (peer.address != machine_.source() && !add(peer.address)) error = EMSGSIZE;
    for (const auto& member : unicast_.members())
        if (member.needs_copies) add(member.address);  // as far as they fit
    if (size == 0 && error == 0) return end_heartbeat();
    const auto mac = std::span(mac_).first(router_.virtual_mac ? mac_.size() : 0);
    if (error == 0) error = heartbeat->renew(heartbeat_key(), {packets.data(), size}, mac, advert.interval);
    if (error != 0) end_heartbeat();  // the module must not keep repeating an older advert
    report(now, {Trouble::heartbeat, error});
}

void Instance::end_heartbeat() {
    if (auto* heartbeat = host_.heartbeat()) heartbeat->end(heartbeat_key());
}

// Returns the time of this router's last advert: the module's last one or `own`, whichever is later.
Time Instance::last_advert(Time now, Time own) const {
    auto* heartbeat = host_.heartbeat();
    const auto silence = heartbeat == nullptr ? std::nullopt : heartbeat->silence(heartbeat_key());
    return silence ? std::max(own, now - *silence) : own;
}

void Instance::after_stall(Time now) {
    if (machine_.has_stalled(now)) machine_.note_advert(last_advert(now, Time{}));
}

model::Heartbeat* VrrpThread::heartbeat() const {
    return options_.heartbeat != nullptr && options_.heartbeat->is_on() ? options_.heartbeat : nullptr;
}

// ---- remembering ------------------------------------------------------------------------------------------

void Instance::save_role() const {
    if (memory == nullptr) return;
    *memory = {.place = place_of(router_, family_),
               .key = heartbeat_key(),
               .role = machine_.role(),
               .since = since_,
               .verdict = own_verdict,
               .routes = routes_id(),
               .checksum = checksum_,
               .held = machine_.held(),
               .unicast = unicast_};
}

void Instance::detach(Time now) {
    machine_.detach(now, effects_);
    perform(now);
    save_role();
}

void VrrpThread::save_roles() {
    if (options_.roles == nullptr) return;
    options_.roles->clear();
    for (std::size_t index = 0; index < order_.size(); ++index) {
        auto& instance = *instances_.at(order_[index]);
        instance.memory = options_.roles->at(index);
        instance.save_role();
    }
}

// ---- resuming ---------------------------------------------------------------------------------------------

// False: the router starts as a new one.
bool Instance::resume(Time now, const IpAddress& source) {
    if (!former || former->key.interface != index_ || former->role.state == State::initialize) return false;
    auto role = former->role;
    if (role.state == State::master) role.last_sent = last_advert(now, role.last_sent);
    if (router_.checksum == model::AdvertChecksum::automatic) checksum_ = former->checksum;
    if (policy_.peers.empty()) unicast_ = former->unicast;
    machine_.resume(now, source, role, effects_);
    perform(now);
    if (machine_.state() == role.state) since_ = former->since;
    return true;
}

void VrrpThread::find_former(Instance& instance) const {
    const auto found = std::ranges::find(former_, place_of(instance.router(), instance.family()), &SavedRole::place);
    if (found == former_.end()) return;
    instance.former = *found;
    instance.former_verdict = found->verdict;
}

// Runs after the first configuration. Removes the leftovers of the former process that no master uses.
void VrrpThread::end_resuming() {
    if (former_.empty()) return;
    bool has_routes = false, has_all_routes = true;
    for (const auto& former : std::exchange(former_, {})) {
        if (former.role.state != State::master) continue;
        const auto successor = std::ranges::find_if(instances_, [&](const auto& entry) {
            return entry.second->state() == State::master && entry.second->former &&
                   entry.second->former->place == former.place;
        });
        const bool is_master = successor != instances_.end();
        if (!is_master && heartbeat() != nullptr) heartbeat()->end(former.key);
        has_routes = has_routes || former.routes != 0;
        has_all_routes = has_all_routes && former.routes == (is_master ? successor->second->routes_id() : 0);
    }
    for (auto& [key, instance] : instances_)
        instance->former.reset();
    // If the routes differ, remove all of them. The masters then add theirs again.
    post({.kind = has_routes && has_all_routes ? AddressJob::Kind::sweep : AddressJob::Kind::sweep_with_routes});
}

}  // namespace lvs::vrrp::io

namespace lvs::vrrp {

std::uint64_t place_of(const model::VirtualRouter& router, Family family) {
    return mixed(hash_of(router.interface) + router.vrid.value() + (family == Family::ipv6 ? 256U : 0U));
}

}  // namespace lvs::vrrp
