// SPDX-License-Identifier: GPL-2.0-or-later
//
// If another program removes an address, route or rule of a master, this file adds it again. A backup removes
// the virtual addresses that another program added. It also records the failures of a router, and retries them.
#include <linux/if_addr.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "vrrp/io/instance.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr Duration kStrayInterval = std::chrono::minutes(1);
constexpr std::array kRetried{Trouble::virtual_mac, Trouble::address_add, Trouble::route_add, Trouble::address_remove,
                              Trouble::route_remove};

}  // namespace

void Instance::on_result(Time now, const AddressResult& result) {
    using Kind = AddressJob::Kind;
    if (result.kind == Kind::destroy) return;
    if (result.kind == Kind::remove_stray)
        return trouble(now, result.error == 0 ? Trouble::stray_removed : Trouble::address_remove, result.error,
                       result.failed);
    if (result.device != 0) device_ = result.device;
    if (result.kind == Kind::prepare || result.kind == Kind::probe) {
        update_refused(now, result);
    } else {
        held_ = result.held;
        report(now, result.removal);
        report(now, result.route_removal);
        if (result.kind != Kind::remove) on_added(now, result);
    }
    const bool has_failed = std::ranges::any_of(kRetried, [this](Trouble what) { return last(what).error != 0; });
    if (has_failed && !adding_ && !restore_at_) restore_at_ = restoring_again_.next(now);
    if (!has_failed && result.complete && machine_.state() == State::master) restoring_again_.reset();
}

void Instance::on_added(Time now, const AddressResult& result) {
    update_refused(now, result);
    if (result.restored && host_.may_emit(now)) trouble(now, Trouble::restored, 0, result.restored);
    if (!result.complete && result.device_error == 0) return;
    if (machine_.state() == State::master) report(now, {Trouble::route_add, result.route_error, result.failed_route});
    if (const auto& duplicate = last(Trouble::duplicate).address;
        duplicate && (!is_virtual(*duplicate) || result.restored == duplicate))
        report(now, {Trouble::duplicate});
    adding_ = false;
    if (std::exchange(missed_, false)) restore(now);
    restore_primary();
}

// ---- failures -----------------------------------------------------------------------------------------------

// The status has a failure while it lasts. The log has it once, not at every retry.
void Instance::report(Time now, const Failure& failure) {
    const auto before = std::exchange(failures_[static_cast<std::size_t>(failure.trouble)], failure);
    if (failure.error == before.error) return;
    failure.error == 0 ? host_.wake_owner() : trouble(now, failure.trouble, failure.error, failure.address);
}

// A missing interface (ENODEV) is no refusal: its notifications say when it is back.
void Instance::update_refused(Time now, const AddressResult& result) {
    const int error = result.device_error != 0 ? result.device_error : result.error;
    if (error == 0 && !result.complete) return;
    const bool is_probe = result.kind == AddressJob::Kind::probe;
    const bool has_ended = is_probe && error == ENODEV;
    report(now, {Trouble::virtual_mac, has_ended ? 0 : result.device_error});
    report(now, {Trouble::address_add, has_ended ? 0 : result.error, result.failed});
    if (error == 0 || error == ENODEV)
        refused_ = Refused::none;
    else if (!is_probe)
        refused_ = result.has_any ? Refused::some : Refused::all;
}

Refused Instance::unavailable() const {
    return refused_ == Refused::none && missing_device() != nullptr ? Refused::some : refused_;
}

// A router that has given way must not become master to find out whether the kernel still refuses. It probes instead.
void Instance::retry(Time now) {
    if (machine_.state() == State::master) return restore(now);
    restore_at_.reset();
    if (set_ && (last(Trouble::address_remove).error != 0 || last(Trouble::route_remove).error != 0))
        return post(AddressJob::Kind::remove);
    AddressJob probe{.kind = AddressJob::Kind::probe, .router = id_, .family = family_, .set = set_};
    probe.probes_device = refused_ != Refused::none && last(Trouble::virtual_mac).error != 0;
    if (refused_ != Refused::none) probe.probed = last(Trouble::address_add).address;
    host_.post(std::move(probe));
}

// ---- a master whose addresses another program has changed ---------------------------------------------------

// Returns an address of this host that is a secondary of a virtual address. Link::addresses has no primary for it.
std::optional<PlacedAddress> Instance::find_displaced(const std::string& interface) const {
    const auto* link = host_.link(interface);
    if (link == nullptr) return std::nullopt;
    for (const auto& own : link->addresses) {
        if ((own.flags & IFA_F_SECONDARY) == 0) continue;
        const auto is_its_primary = [&](const LinkAddress& other) {
            return (other.flags & IFA_F_SECONDARY) == 0 && share_subnet(own.prefix, other.prefix);
        };
        const auto is_in_subnet = [&](const Prefix& ours) { return share_subnet(own.prefix, ours); };
        if (std::ranges::none_of(link->addresses, is_its_primary) && std::ranges::any_of(addresses_, is_in_subnet))
            return PlacedAddress{link->index, own.prefix};
    }
    return std::nullopt;
}

// The first IPv4 address of a subnet is the source of the host's own connections. If a network manager adds the host's
// address after the virtual ones, this adds them anew, behind it.
void Instance::restore_primary() {
    if (family_ != Family::ipv4 || machine_.state() != State::master) return displaced_.reset();
    auto found = find_displaced(router_.interface);
    for (const auto& other : others_)
        if (!found) found = find_displaced(other.name);
    if (std::exchange(displaced_, found) == found || !found) return;
    host_.post(
        {.kind = AddressJob::Kind::add_behind, .router = id_, .family = family_, .set = set_, .foreign = *found});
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

// Does not remove an address with a lifetime (DHCP renews it), the source address of our adverts, a primary IPv4
// address with secondaries, whose source address would change, or the interface's only way into an IPv4 subnet.
void Instance::remove_stray(Time now, const Link& link, const LinkAddress& stray) {
    const bool is_first = stray.prefix.address.is_v4() && (stray.flags & IFA_F_SECONDARY) == 0;
    const bool has_others =
        is_first && std::ranges::any_of(link.addresses, [&](const LinkAddress& other) {
            return (other.flags & IFA_F_SECONDARY) != 0 && other.prefix.length == stray.prefix.length;
        });
    const auto is_v4 = [](const LinkAddress& each) { return each.prefix.address.is_v4(); };
    const bool is_only = is_first && stray.prefix.length < 32 && std::ranges::count_if(link.addresses, is_v4) == 1;
    const bool is_safe =
        (stray.flags & IFA_F_PERMANENT) != 0 && stray.prefix.address != machine_.source() && !has_others && !is_only;
    if (!is_safe) return host_.may_emit(now) ? trouble(now, Trouble::stray_left, 0, stray.prefix.address) : void();
    host_.post({.kind = AddressJob::Kind::remove_stray,
                .router = id_,
                .family = family_,
                .set = set_,
                .foreign = {link.index, stray.prefix}});
}

// Duplicate address detection found another host with this address, so ours does not work. Only with `dad`.
void Instance::on_duplicate(Time now, const PlacedAddress& address) {
    if (machine_.state() == State::master && set_ && has(address))
        report(now, {Trouble::duplicate, EADDRINUSE, address.prefix.address});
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
