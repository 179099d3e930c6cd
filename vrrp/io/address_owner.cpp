// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/address_owner.hpp"

#include <linux/if_addr.h>
#include <cerrno>

namespace lvs::vrrp::io {

namespace {

constexpr Duration kStrayInterval = std::chrono::minutes(1);
constexpr std::array kRetried{Problem::virtual_mac, Problem::address_add, Problem::route_add, Problem::address_remove,
                              Problem::route_remove};

}  // namespace

// A router that starts again on the same interface keeps its device.
void AddressOwner::make_set(const Link& link) {
    auto device = set_ ? set_->device() : nullptr;
    if (device && device->parent != link.index) {
        drop_device();
        device.reset();
    }

    if (core_.router.virtual_mac && !device)
        device = std::make_shared<Device>(link.index, link.name, core_.family, core_.router.vrid,
                                          core_.router.virtual_mac_dev);
    set_ = placement_.new_set(device);
    if (device) post(AddressJob::Kind::prepare);
}

void AddressOwner::drop_device() {
    if (set_ && set_->device()) post(AddressJob::Kind::destroy);
    set_.reset();
    device_ = 0;
}

void AddressOwner::post(AddressJob::Kind kind, std::shared_ptr<AddressSet> old_set) {
    core_.host.post(
        {.kind = kind, .router = core_.id, .family = core_.family, .set = set_, .old_set = std::move(old_set)});
}

void AddressOwner::add() {
    adding_ = true;
    set_->wanted = true;
    post(AddressJob::Kind::add);
}

void AddressOwner::remove() {
    adding_ = false;
    missed_ = false;
    restore_at_.reset();
    set_->wanted = false;
    post(AddressJob::Kind::remove);
}

void AddressOwner::renew() {
    if (!set_) return;
    for (std::size_t i = 0; core_.machine.running() && i < placement_.addresses().size(); ++i)
        if (set_->has_subnet_of(i) != placement_.has_subnet_of(i)) (void)replace();
    if (core_.machine.state() == State::master) post(AddressJob::Kind::renew);
}

bool AddressOwner::replace() {
    if (!set_) return false;
    const auto old_set = set_;
    set_ = placement_.new_set(old_set->device());
    if (core_.machine.state() != State::master) return false;
    set_->wanted = true;
    post(AddressJob::Kind::replace, old_set);
    adding_ = true;
    return true;
}

void AddressOwner::on_result(Time now, const AddressResult& result) {
    using Kind = AddressJob::Kind;
    if (result.kind == Kind::destroy) return;
    if (result.kind == Kind::remove_stray) {
        reporter_.emit_problem(now, result.error == 0 ? Problem::stray_removed : Problem::address_remove, result.error,
                               result.failed);
        return;
    }

    if (result.device != 0) device_ = result.device;
    if (result.kind == Kind::prepare || result.kind == Kind::probe) {
        update_refused(now, result);
    } else {
        held_ = result.held;
        reporter_.report(now, result.removal);
        reporter_.report(now, result.route_removal);
        if (result.kind != Kind::remove) on_added(now, result);
    }

    const bool has_failed =
        std::ranges::any_of(kRetried, [this](Problem what) { return reporter_.last(what).error != 0; });
    if (has_failed && !adding_ && !restore_at_) restore_at_ = restoring_again_.next(now);
    if (!has_failed && result.complete && core_.machine.state() == State::master) restoring_again_.reset();
}

void AddressOwner::on_added(Time now, const AddressResult& result) {
    update_refused(now, result);
    if (result.restored && core_.host.may_emit(now)) reporter_.emit_problem(now, Problem::restored, 0, result.restored);
    if (!result.complete && result.device_error == 0) return;

    if (core_.machine.state() == State::master)
        reporter_.report(now, {Problem::route_add, result.route_error, result.failed_route});
    if (const auto& duplicate = reporter_.last(Problem::duplicate).address;
        duplicate && (!placement_.is_virtual(*duplicate) || result.restored == duplicate))
        reporter_.report(now, {Problem::duplicate});

    adding_ = false;
    if (missed_) {
        missed_ = false;
        restore(now);
    }
    restore_primary();
}

// ---- failures -----------------------------------------------------------------------------------------------

// A missing interface (ENODEV) is no refusal: its notifications say when it is back.
void AddressOwner::update_refused(Time now, const AddressResult& result) {
    const int error = result.device_error != 0 ? result.device_error : result.error;
    if (error == 0 && !result.complete) return;

    const bool is_probe = result.kind == AddressJob::Kind::probe;
    const bool has_ended = is_probe && error == ENODEV;
    reporter_.report(now, {Problem::virtual_mac, has_ended ? 0 : result.device_error});
    reporter_.report(now, {Problem::address_add, has_ended ? 0 : result.error, result.failed});

    if (error == 0 || error == ENODEV)
        refused_ = Refused::none;
    else if (!is_probe)
        refused_ = result.has_any ? Refused::some : Refused::all;
}

Refused AddressOwner::unavailable() const {
    return refused_ == Refused::none && placement_.missing_device() != nullptr ? Refused::some : refused_;
}

// A router that has given way must not become master to find out whether the kernel still refuses. It probes instead.
void AddressOwner::advance(Time now) {
    if (!restore_at_ || now < *restore_at_) return;
    if (core_.machine.state() == State::master) {
        restore(now);
        return;
    }

    restore_at_.reset();
    const bool removal_failed =
        reporter_.last(Problem::address_remove).error != 0 || reporter_.last(Problem::route_remove).error != 0;
    if (set_ && removal_failed) {
        post(AddressJob::Kind::remove);
        return;
    }

    AddressJob probe{.kind = AddressJob::Kind::probe, .router = core_.id, .family = core_.family, .set = set_};
    probe.probes_device = refused_ != Refused::none && reporter_.last(Problem::virtual_mac).error != 0;
    if (refused_ != Refused::none) probe.probed = reporter_.last(Problem::address_add).address;
    core_.host.post(std::move(probe));
}

// ---- a master whose addresses another program has changed ---------------------------------------------------

// Returns an address of this host that is a secondary of a virtual address. Link::addresses has no primary for it.
std::optional<PlacedAddress> AddressOwner::find_displaced(const std::string& interface) const {
    const auto* link = core_.host.link(interface);
    if (link == nullptr) return std::nullopt;

    for (const auto& own : link->addresses) {
        if ((own.flags & IFA_F_SECONDARY) == 0) continue;
        const auto is_its_primary = [&](const LinkAddress& other) {
            return (other.flags & IFA_F_SECONDARY) == 0 && share_subnet(own.prefix, other.prefix);
        };
        const auto is_in_subnet = [&](const Prefix& ours) { return share_subnet(own.prefix, ours); };
        if (std::ranges::none_of(link->addresses, is_its_primary) &&
            std::ranges::any_of(placement_.addresses(), is_in_subnet))
            return PlacedAddress{link->index, own.prefix};
    }
    return std::nullopt;
}

// The first IPv4 address of a subnet is the source of the host's own connections. If a network manager adds the host's
// address after the virtual ones, this adds them anew, behind it.
void AddressOwner::restore_primary() {
    if (core_.family != Family::ipv4 || core_.machine.state() != State::master) {
        displaced_.reset();
        return;
    }

    auto found = find_displaced(core_.router.interface);
    for (const auto& other : placement_.others())
        if (!found) found = find_displaced(other.name);
    if (found == displaced_) return;
    displaced_ = found;
    if (!found) return;

    core_.host.post({.kind = AddressJob::Kind::add_behind,
                     .router = core_.id,
                     .family = core_.family,
                     .set = set_,
                     .foreign = *found});
}

// Adds the addresses again at once, but limits the rate in case another program keeps removing them.
void AddressOwner::restore(Time now) {
    if (core_.machine.state() != State::master || !set_) return;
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

bool AddressOwner::has(const PlacedAddress& address) const {
    const auto known = std::ranges::find(placement_.addresses(), address.prefix.address, &Prefix::address);
    if (known == placement_.addresses().end()) return false;
    const auto* other = placement_.other_of(static_cast<std::size_t>(known - placement_.addresses().begin()));
    if (other != nullptr) return address.index == other->index;
    return address.index == (set_->device() ? device_ : core_.index);
}

// Adds a virtual address again that another program removed, even if lvsd had not added it.
void AddressOwner::on_address_removed(Time now, const PlacedAddress& address) {
    if (core_.machine.state() != State::master || missed_ || !set_) return;
    if (has(address)) restore(now);
}

// ---- a backup with an address of the master -----------------------------------------------------------------

// Link::addresses omits the addresses with our mark. So a virtual address in it comes from the network configuration,
// or from a keepalived that was killed. It would outlast a grant, so with a witness a master replaces it by its own.
void AddressOwner::remove_strays(Time now) {
    if (now < strays_at_) return;
    const bool follows =
        core_.machine.state() == State::backup && core_.machine.master() && core_.router.priority.value() != kOwner;
    if (!set_ || !(follows || core_.machine.needs_grant())) return;
    strays_at_ = now + kStrayInterval;

    const auto check_interface = [&](const std::string& interface) {
        const auto* link = core_.host.link(interface);
        if (link == nullptr) return;
        for (const auto& address : link->addresses) {
            const bool may_be_ours = !follows && (address.flags & IFA_F_PERMANENT) == 0;  // see add_with_mark()
            if (placement_.is_virtual(address.prefix.address) && !may_be_ours) remove_stray(now, *link, address);
        }
    };
    check_interface(core_.router.interface);
    for (const auto& other : placement_.others())
        check_interface(other.name);
}

// Does not remove an address with a lifetime (DHCP renews it), the source address of our adverts, a primary IPv4
// address with secondaries, whose source address would change, or the interface's only way into an IPv4 subnet.
void AddressOwner::remove_stray(Time now, const Link& link, const LinkAddress& stray) {
    const bool is_first = stray.prefix.address.is_v4() && (stray.flags & IFA_F_SECONDARY) == 0;
    const bool has_others =
        is_first && std::ranges::any_of(link.addresses, [&](const LinkAddress& other) {
            return (other.flags & IFA_F_SECONDARY) != 0 && other.prefix.length == stray.prefix.length;
        });
    const auto is_v4 = [](const LinkAddress& each) { return each.prefix.address.is_v4(); };
    const bool is_only = is_first && stray.prefix.length < 32 && std::ranges::count_if(link.addresses, is_v4) == 1;
    const bool is_safe = (stray.flags & IFA_F_PERMANENT) != 0 && stray.prefix.address != core_.machine.source() &&
                         !has_others && !is_only;

    if (!is_safe) {
        if (core_.host.may_emit(now)) reporter_.emit_problem(now, Problem::stray_left, 0, stray.prefix.address);
        return;
    }

    core_.host.post({.kind = AddressJob::Kind::remove_stray,
                     .router = core_.id,
                     .family = core_.family,
                     .set = set_,
                     .foreign = {link.index, stray.prefix}});
}

// Duplicate address detection found another host with this address, so ours does not work. Only with `dad`.
void AddressOwner::on_duplicate(Time now, const PlacedAddress& address) {
    if (core_.machine.state() == State::master && set_ && has(address))
        reporter_.report(now, {Problem::duplicate, EADDRINUSE, address.prefix.address});
}

// restore() sets the device up before it adds the addresses.
void AddressOwner::on_device_down(Time now, int device) {
    if (has_device(device)) restore(now);
}

}  // namespace lvs::vrrp::io
