// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the macvlan device that holds a virtual MAC and the virtual addresses of one router
// and family. Only the address thread uses it, except for the const members of Device.
//
//   - lvsd makes the device when the router starts. The device is up only while the router is master. A device that is
//     down sends nothing, so a switch does not learn the virtual MAC from a backup. It also lets the master's adverts,
//     which come from the same MAC, pass to the interface below.
//   - The device has mode bridge. In mode private it would not pass the adverts of a second master to the interface
//     below.
//   - Adverts and announcements leave through the interface below, as whole frames.
//   - The device's group (IFLA_GROUP) is kDeviceMark. By this, lvsd finds and removes the devices of a killed lvsd.
//   - The interface below must not answer ARP requests for the virtual addresses. So lvsd sets arp_ignore=1 and
//     arp_announce=2 on it while it has such a router for IPv4. The alias of the device has the former values, so that
//     the next lvsd can restore them after a crash.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/io/netlink.hpp"
#include "vrrp/io/io.hpp"
#include "vrrp/io/queues.hpp"

struct rtnl_link;

namespace lvs::vrrp::io {

struct Device {
    Device(int below, std::string below_name, Family its_family, Vrid its_vrid, const std::string& its_name = "");
    const int parent;
    const std::string parent_name;
    const Family family;
    const Vrid vrid;
    const std::string name;  // by default "vrrp4.51.2": family, VRID, index of the parent interface
    int index = 0;           // 0: the device does not exist
};

// A device with our mark, found at start.
struct MarkedDevice {
    int index = 0;
    int parent = 0;
    bool up = false;  // administratively
    std::string alias;
    Mac mac{};
};

// The sysctls arp_ignore and arp_announce of an interface.
struct ArpSettings {
    std::uint32_t ignore = 0, announce = 0;
    friend bool operator==(const ArpSettings&, const ArpSettings&) = default;
};

// Returns the alias of a device that stores its parent's former settings: "lvsd vrrp arp_ignore=0 arp_announce=0".
[[nodiscard]] std::string to_alias(const ArpSettings& settings);

// Reads the text of to_alias(). Returns nothing if the alias has no settings.
[[nodiscard]] std::optional<ArpSettings> from_alias(const std::string& alias);

class MacvlanManager {
public:
    // Opens the netlink socket, and fails if it cannot.
    [[nodiscard]] Result<void> open();

    // Creates the device in state down, or adopts a leftover, and sets `device.index`. Does nothing if that is set.
    // Returns 0 or an errno; after an error the index is 0.
    int ensure(Device& device);

    // Sets the device up or down. Returns 0 or an errno: ENODEV if it does not exist.
    int set_up(const Device& device, bool up);

    // Removes the device if it exists, and ignores errors. The last IPv4 device restores its parent's ARP settings.
    void destroy(Device& device);

    // Sets the devices that a former lvsd has left. ensure() reuses one of them instead of creating a new one.
    void find(std::vector<MarkedDevice> devices) { left_ = std::move(devices); }

    // Removes the leftover devices that no router uses, and restores the settings of their parents. Sets the devices of
    // backups down.
    void sweep();

    // Sets the sysctl promote_secondaries of any interface, also with a read-only /proc/sys. Returns whether it has
    // changed the setting.
    bool set_promote_secondaries(int index, bool on);

private:
    int create(Device& device);
    int configure(const Device& device, rtnl_link* parent);
    int configure_ipv6(const Device& device);
    void take_parent(const Device& device, const ArpSettings& present);
    void leave_parent(const Device& device);
    void restore(int parent, const ArpSettings& settings);
    int remove(int index);
    int set_up(int index, bool up);
    int write_settings(int index, const ArpSettings& settings);
    struct Parent {
        ArpSettings before;
        std::size_t users = 0;
    };

    netlink::Socket netlink_;
    std::map<int, Parent> parents_;
    std::vector<MarkedDevice> left_;
    std::set<int> taken_, raised_;  // indexes, until the sweep
};

}  // namespace lvs::vrrp::io
