// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/placement.hpp"

#include <linux/if_addr.h>

namespace lvs::vrrp::io {

void Placement::configure() {
    take_addresses(core_.router);
    take_routes(core_.router);
    name_devices();
}

void Placement::take_addresses(const Router& router) {
    addresses_.clear();
    wire_list_.clear();
    for (const auto& prefix : router.addresses)
        if (prefix.address.family() == core_.family) addresses_.push_back(prefix);
    // RFC 9568 5.2.9: the link-local address comes first.
    std::stable_partition(addresses_.begin(), addresses_.end(), [&](const auto& prefix) {
        return core_.family == Family::ipv6 && prefix.address.is_link_local();
    });

    for (const auto& prefix : addresses_) {
        const auto bytes = prefix.address.bytes();
        wire_list_.insert(wire_list_.end(), bytes.begin(), bytes.end());
    }
    wire_list_.resize(std::min(wire_list_.size(), kMaxAddresses * (core_.family == Family::ipv4 ? 4 : 16)));

    for (const auto& prefix : router.excluded)
        if (prefix.address.family() == core_.family) addresses_.push_back(prefix);

    sorted_.clear();
    for (const auto& prefix : addresses_)
        sorted_.push_back(prefix.address);
    std::ranges::sort(sorted_);

    needed_.clear();
    for (const auto& prefix : addresses_)
        needed_.push_back(granted_as(router, prefix.address));
}

void Placement::take_routes(const Router& router) {
    routes_.clear();
    rules_.clear();
    for (const auto& route : router.routes)
        if (route.to.address.family() == core_.family) routes_.push_back(route);
    for (const auto& rule : router.rules)
        if (rule.family == core_.family) rules_.push_back(rule);
}

bool Placement::is_virtual(const IpAddress& address) const {
    return std::ranges::binary_search(sorted_, address);
}

bool Placement::has_subnet_of(std::size_t i) const {
    const auto* other = other_of(i);
    if (core_.family != Family::ipv6 || (other == nullptr && core_.router.virtual_mac)) return false;
    const auto* link = core_.host.link(other != nullptr ? other->name : core_.router.interface);
    return link != nullptr && std::ranges::any_of(link->addresses, [&](const LinkAddress& own) {
               return own.prefix.length == addresses_[i].length && contains(own.prefix, addresses_[i].address) &&
                      !is_virtual(own.prefix.address);
           });
}

// RFC 9568 1.7: the owner has a virtual address as its own, outside of VRRP.
bool Placement::owns(const Link& link) const {
    return std::any_of(link.addresses.begin(), link.addresses.end(),
                       [&](const LinkAddress& address) { return is_virtual(address.prefix.address); });
}

// RFC 9568 5.1.1.1: the primary IPv4 address; 5.1.2.1: the link-local IPv6 address. An owner's own address
// counts.
std::optional<IpAddress> Placement::pick_source(const Link& link) const {
    const auto& wanted = core_.family == Family::ipv4 ? core_.router.source4 : core_.router.source6;
    std::optional<IpAddress> fallback;
    for (const auto& [prefix, flags, mark] : link.addresses) {
        const auto& address = prefix.address;
        if (address.family() != core_.family || (flags & (IFA_F_TENTATIVE | IFA_F_DADFAILED)) != 0) continue;
        if (wanted) {
            if (address == *wanted) return address;
        } else if (core_.family == Family::ipv6 && !address.is_link_local()) {
            continue;
        } else if (!is_virtual(address)) {
            return address;
        } else if (!fallback) {
            fallback = address;
        }
    }
    return fallback;
}

// ---- other interfaces that addresses and routes name ------------------------------------------------------

void Placement::name_devices() {
    others_.clear();
    place_.clear();

    const auto place_of = [this](const std::string& name, bool no_track) {
        if (name.empty() || name == core_.router.interface) return SIZE_MAX;
        auto known = std::ranges::find(others_, name, &Other::name);
        if (known == others_.end()) known = others_.insert(known, Other{.name = name});
        if (!no_track) known->is_tracked = true;
        return static_cast<std::size_t>(known - others_.begin());
    };

    for (const auto& address : addresses_)
        place_.push_back(place_of(address.device, address.no_track));
    for (const auto& route : routes_)
        (void)place_of(route.device, route.no_track);
}

Placement::Found Placement::find_devices() {
    Found found;
    for (auto& other : others_) {
        const auto* link = core_.host.link(other.name);
        if (link == nullptr) {
            other.index = -1;
        } else {
            if (link->up && link->ups != other.ups) found.were_down = true;
            if (link->mac != other.mac) found.renamed = true;

            other.mac = link->mac;
            other.index = link->index;
            if (link->up) other.ups = link->ups;
        }
    }
    return found;
}

bool Placement::devices_moved() const {
    return std::ranges::any_of(others_, [this](const Other& other) {
        const auto* link = core_.host.link(other.name);
        return (link == nullptr ? -1 : link->index) != other.index;
    });
}

const std::string* Placement::missing_device() const {
    const auto missing = std::ranges::find_if(others_, [this](const Other& other) {
        const auto* link = core_.host.link(other.name);
        return other.is_tracked && (link == nullptr || !link->up);
    });
    return missing == others_.end() ? nullptr : &missing->name;
}

bool Placement::depends_on_any_link() const {
    return std::ranges::any_of(routes_, [](const model::Route& route) { return route.device.empty() && route.via; });
}

// Returns the interface index, or -1 for a missing interface. The kernel then refuses the address or route.
int Placement::number_of(const std::string& device) const {
    if (device == core_.router.interface) return core_.index;
    const auto* link = core_.host.link(device);
    return link == nullptr ? -1 : link->index;
}

std::shared_ptr<AddressSet> Placement::new_set(std::shared_ptr<Device> device) const {
    Plan plan;
    plan.addresses = addresses_;
    plan.needed = needed_;
    for (std::size_t i = 0; i < addresses_.size(); ++i) {
        plan.places.push_back(place_[i] == SIZE_MAX ? 0 : number_of(addresses_[i].device));
        plan.has_subnet.push_back(has_subnet_of(i));
    }

    for (const auto& route : routes_) {
        const bool local = route.type == model::RouteType::unicast &&
                           (!route.via || (route.via->is_v6() && route.via->is_link_local()) || route.onlink);
        const auto& name = route.device.empty() && local ? core_.router.interface : route.device;
        plan.routes.push_back(route_messages(route, name.empty() ? 0 : number_of(name)));
    }
    for (const auto& rule : rules_)
        plan.routes.push_back(rule_messages(rule));

    return std::make_shared<AddressSet>(core_.index, std::move(plan), std::move(device));
}

}  // namespace lvs::vrrp::io
