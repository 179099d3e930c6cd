// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the addresses, routes and rules of an Instance, and the interfaces on which they belong.
// It changes nothing in the kernel. Only configure() and new_set() allocate.
#pragma once

#include "vrrp/io/host.hpp"

namespace lvs::vrrp::io {

class Placement {
public:
    // Another interface than the router's that an address or a route names, with its last known state.
    struct Other {
        std::string name;
        int index = 0;  // -1: there is none of this name
        Mac mac{};
        std::uint32_t ups = 0;
        bool is_tracked = false;  // an entry without `no_track` names it
    };
    struct Found {
        bool were_down = false;  // an interface was down in between, so the kernel removed its addresses and routes
        bool renamed = false;    // the MAC address of an interface changed
    };

    explicit Placement(const InstanceCore& core) : core_(core) { configure(); }
    void configure();  // takes the entries of this family from the router

    // Returns the router's addresses of this family: the advertised ones first, then the excluded ones.
    [[nodiscard]] const std::vector<model::VirtualAddress>& addresses() const { return addresses_; }

    [[nodiscard]] std::span<const std::uint8_t> wire_list() const { return wire_list_; }  // as an advert lists them

    // Returns whether addresses() has the address, so an excluded one counts, too.
    [[nodiscard]] bool is_virtual(const IpAddress& address) const;

    [[nodiscard]] const std::vector<IpAddress>& needed() const { return needed_; }  // the grant for each of addresses()

    // True if the interface of addresses()[i] has an IPv6 address of the host in the same subnet.
    // Always false for IPv4, and for an address on the device for the virtual MAC.
    [[nodiscard]] bool has_subnet_of(std::size_t i) const;

    // True if the interface has a virtual address as its own, as an owner must.
    [[nodiscard]] bool owns(const Link& link) const;

    // Returns the source address for adverts: the configured one, or else the interface's first IPv4 or link-local IPv6
    // address. It chooses a virtual one last. Absent: the interface lacks the configured one, or has no usable one.
    [[nodiscard]] std::optional<IpAddress> pick_source(const Link& link) const;

    // Returns whether the router has a route or a rule in this family.
    [[nodiscard]] bool has_routes() const { return !routes_.empty() || !rules_.empty(); }

    // True if the kernel chooses the interface of some route. A change of any interface may then remove that route.
    [[nodiscard]] bool depends_on_any_link() const;

    [[nodiscard]] const std::vector<Other>& others() const { return others_; }

    // The interface of addresses()[i]. Null: the router's own.
    [[nodiscard]] const Other* other_of(std::size_t i) const {
        return place_[i] == SIZE_MAX ? nullptr : &others_[place_[i]];
    }

    // Updates others() from the present interfaces, and returns what has changed since the last call.
    Found find_devices();

    // Returns whether one of others() has appeared, vanished or got another index since find_devices().
    [[nodiscard]] bool devices_moved() const;

    // The first tracked one of others() that does not exist, is down or has no carrier; or null.
    [[nodiscard]] const std::string* missing_device() const;

    // The messages for the kernel, with the present numbers of the interfaces. `device`: null without a virtual MAC.
    // The result is never null. The kernel later refuses an entry whose interface is missing.
    [[nodiscard]] std::shared_ptr<AddressSet> new_set(std::shared_ptr<Device> device) const;

private:
    void take_addresses(const Router& router);
    void take_routes(const Router& router);
    void name_devices();
    [[nodiscard]] int number_of(const std::string& device) const;

    const InstanceCore& core_;
    std::vector<model::VirtualAddress> addresses_;
    std::vector<model::Route> routes_;
    std::vector<model::Rule> rules_;
    std::vector<Other> others_;
    std::vector<std::size_t> place_;  // for each address, its index in others_; SIZE_MAX: none named
    std::vector<IpAddress> sorted_;   // the addresses
    std::vector<IpAddress> needed_;
    std::vector<std::uint8_t> wire_list_;
};

}  // namespace lvs::vrrp::io
