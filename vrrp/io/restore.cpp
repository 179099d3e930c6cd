// SPDX-License-Identifier: GPL-2.0-or-later
//
// If another program removes an address, route or rule of a master, this file adds it again. A backup removes
// the virtual addresses that another program added.
#include <linux/if_addr.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "vrrp/io/instance.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr Duration kStrayInterval = std::chrono::minutes(1);

}  // namespace

void Instance::on_result(Time now, const AddressResult& result) {
    using Kind = AddressJob::Kind;
    if (result.kind == Kind::destroy) return;
    if (result.kind == Kind::remove_stray)
        return trouble(now, result.error == 0 ? Trouble::stray_removed : Trouble::address_remove, result.error,
                       result.failed);
    if (result.device != 0) device_ = result.device;
    if (result.kind == Kind::prepare) {
        if (result.device_error != 0) trouble(now, Trouble::virtual_mac, result.device_error);
        return;
    }
    held_ = result.held;
    if (result.kind == Kind::remove) {
        if (result.device_error != 0) trouble(now, Trouble::virtual_mac, result.device_error);
        if (result.route_error != 0) trouble(now, Trouble::route_remove, result.route_error, result.failed_route);
        if (result.error != 0) trouble(now, Trouble::address_remove, result.error, result.failed);
        return;
    }
    emit_failures(now, result);
    if (result.restored && host_.may_emit(now)) trouble(now, Trouble::restored, 0, result.restored);
    const bool failed = result.device_error != 0 || result.error != 0 || result.route_error != 0;
    if (!failed) restoring_again_.reset();
    if (!result.complete && result.device_error == 0) return;
    adding_ = false;
    if (std::exchange(missed_, false)) restore(now);
    if (failed && !adding_ && !restore_at_ && machine_.state() == State::master)
        restore_at_ = restoring_again_.next(now);
}

// Reports each error once, not at every retry.
void Instance::emit_failures(Time now, const AddressResult& result) {
    const auto& before = reported_failures_;
    if (result.device_error != 0 && result.device_error != before[0])
        trouble(now, Trouble::virtual_mac, result.device_error);
    if (result.error != 0 && result.error != before[1]) trouble(now, Trouble::address_add, result.error, result.failed);
    if (result.route_error != 0 && result.route_error != before[2])
        trouble(now, Trouble::route_add, result.route_error, result.failed_route);
    reported_failures_ = {result.device_error, result.error, result.route_error};
}

// Adds the addresses again at once, but limits the rate in case another program keeps removing them.
void Instance::restore(Time now) {
    if (machine_.state() != State::master || !set_) return;
    if (adding_) {
        restore_at_.reset();
        missed_ = true;
    } else if (restoring_.take(now, 1) == 0) {
        restore_at_ = restoring_.ready_at(1);
    } else {
        restore_at_.reset();
        adding_ = true;
        post(AddressJob::Kind::add);
    }
}

std::optional<Time> Instance::deadline() const {
    auto due = machine_.deadline();
    for (const auto& at : {restore_at_, join_at_})
        if (at) due = due ? std::min(*due, *at) : *at;
    return due;
}

bool Instance::has(const PlacedAddress& address) const {
    const auto known = std::ranges::find(addresses_, address.prefix.address, &Prefix::address);
    if (known == addresses_.end()) return false;
    const auto place = place_[static_cast<std::size_t>(known - addresses_.begin())];
    return address.index == (place != SIZE_MAX ? others_[place].index : set_->device() ? device_ : index_);
}

// Adds a virtual address again that another program removed, even if lvsd had not added it.
void Instance::on_address_removed(Time now, const PlacedAddress& address) {
    if (machine_.state() != State::master || missed_ || !set_) return;
    if (has(address)) restore(now);
}

// ---- a backup with an address of the master -----------------------------------------------------------------

// Link::addresses omits the addresses with our mark. So a virtual address in it comes from the network configuration,
// or from a keepalived that was killed.
void Instance::remove_strays(Time now) {
    const bool follows = machine_.state() == State::backup && machine_.master() && router_.priority.value() != kOwner;
    if (!follows || !set_) return;
    strays_at_ = now + kStrayInterval;
    const auto check_interface = [&](const std::string& interface) {
        const auto* link = host_.link(interface);
        if (link == nullptr) return;
        for (const auto& address : link->addresses)
            if (is_virtual(address.prefix.address)) remove_stray(now, *link, address);
    };
    check_interface(router_.interface);
    for (const auto& other : others_)
        check_interface(other.name);
}

// Does not remove an address with a lifetime (DHCP renews it), the source address of our adverts, or a primary IPv4
// address with secondaries, which the kernel would remove with it.
void Instance::remove_stray(Time now, const Link& link, const LinkAddress& stray) {
    const bool is_first = stray.prefix.address.is_v4() && (stray.flags & IFA_F_SECONDARY) == 0;
    const bool has_others =
        is_first && std::ranges::any_of(link.addresses, [&](const LinkAddress& other) {
            return (other.flags & IFA_F_SECONDARY) != 0 && other.prefix.length == stray.prefix.length;
        });
    const bool is_safe =
        (stray.flags & IFA_F_PERMANENT) != 0 && stray.prefix.address != machine_.source() && !has_others;
    if (!is_safe) return host_.may_emit(now) ? trouble(now, Trouble::stray_left, 0, stray.prefix.address) : void();
    host_.post({.kind = AddressJob::Kind::remove_stray,
                .router = id_,
                .family = family_,
                .set = set_,
                .stray_index = link.index,
                .stray = stray.prefix});
}

// Duplicate address detection found another host with this address, so ours does not work. Only with `dad`.
void Instance::on_duplicate(Time now, const PlacedAddress& address) {
    if (machine_.state() == State::master && set_ && has(address))
        trouble(now, Trouble::address_add, EADDRINUSE, address.prefix.address);
}

// restore() sets the device up before it adds the addresses.
void Instance::on_device_down(Time now, int device) {
    if (set_ && set_->device() && device == device_) restore(now);
}

// If another program removes the device, the router restarts and creates a new one.
void Instance::on_device_removed(Time now, int device, const Link* link) {
    if (device != device_ || !set_ || !set_->device()) return;
    stop(now, Reason::interface);
    drop_device();
    update(now, link);
}

}  // namespace lvs::vrrp::io
