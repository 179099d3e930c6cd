// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_vrrp_io: the interfaces of this host and their addresses, kept up to date by rtnetlink notifications.
// If notifications were lost (ENOBUFS), everything is read again. VrrpService thread only.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/base/io/netlink.hpp"
#include "vrrp/io/device.hpp"
#include "vrrp/io/io.hpp"
#include "vrrp/io/queues.hpp"

namespace lvs::vrrp::io {

// The attribute of an address that has our mark.
enum class Mark : std::uint8_t { none, protocol, metric };

struct LinkAddress {
    Prefix prefix;
    std::uint32_t flags = 0;  // IFA_F_*
    Mark mark = Mark::none;
};

struct Link {
    int index = 0;
    std::string name;
    bool up = false;        // administratively, and with carrier
    std::uint32_t ups = 0;  // how often it came up
    Mac mac{};
    int master = 0, parent = 0;          // its bridge or bond; the interface below a VLAN. 0: none
    bool has_new_port = false;           // until forget(): it is a bond that has changed its port, or is above one
    std::vector<LinkAddress> addresses;  // without those that carry our mark
};

// An address that vanished, or a virtual one that was found.
struct PlacedAddress {
    int index = 0;
    Prefix prefix;
    friend bool operator==(const PlacedAddress&, const PlacedAddress&) = default;
};

// Reads RTM_NEWADDR or RTM_DELADDR: the index of the interface, and the address. Absent: it is no IP address.
[[nodiscard]] std::optional<std::pair<int, LinkAddress>> read_address(const nlmsghdr* message);

// Whether the kernel makes one of the two IPv4 addresses a secondary of the other.
[[nodiscard]] bool share_subnet(const Prefix& a, const Prefix& b);

class LinkTable {
public:
    // Subscribes to the notifications, and reads all interfaces and addresses. Fails if netlink does.
    [[nodiscard]] Result<void> open();

    [[nodiscard]] int fd() const { return netlink_.fd(); }

    // Reads the pending notifications. Returns true if links or unmarked addresses have changed, or if it has tried to
    // read everything again. A failure of that shows in is_stale().
    bool read();

    // True if the last dump failed or was inconsistent. Call read() to retry, even if the socket is not readable.
    [[nodiscard]] bool is_stale() const { return stale_; }

    // Returns the interface of this name, or null; our own devices are not found. The next read() may invalidate it.
    [[nodiscard]] const Link* find(const std::string& name) const;

    // Returns whether the interface is a bond that has changed its port since forget(), or is above one. False for an
    // unknown index.
    [[nodiscard]] bool has_new_port(int index) const;

    // Returns how often read() has found that notifications were lost.
    [[nodiscard]] std::uint64_t overruns() const { return overruns_; }

    [[nodiscard]] std::uint64_t dumps() const { return dumps_; }  // how often everything was read
    void forget();  // clears the lists of removed, duplicate and downed entries after the VrrpThread has handled them

    // Returns the addresses with our mark that the last dump has found. After open() they are a former lvsd's.
    [[nodiscard]] std::vector<PlacedAddress>& leftovers() { return leftovers_; }

    // Returns all addresses that were deleted since forget(), also those that are not ours.
    [[nodiscard]] std::vector<PlacedAddress>& removed() { return removed_; }

    // Returns the virtual addresses for which duplicate address detection has found another host since forget().
    [[nodiscard]] std::vector<PlacedAddress>& duplicates() { return duplicates_; }

    // Returns our own devices by interface index. They are not listed as links, because no router runs on them.
    [[nodiscard]] const std::map<int, MarkedDevice>& devices() const { return devices_; }

    // Returns the indexes of our devices that have vanished since forget().
    [[nodiscard]] std::vector<int>& removed_devices() { return removed_devices_; }

    // Returns the indexes of our devices that have gone from up to down since forget().
    [[nodiscard]] std::vector<int>& downed_devices() { return downed_devices_; }

private:
    [[nodiscard]] Result<void> dump();
    [[nodiscard]] Result<void> dump_once();
    bool take(const nlmsghdr* message);
    bool take_link(const nlmsghdr* message);
    void mark_new_port(Link& link);
    void take_device(const MarkedDevice& device, bool gone);
    bool take_address(const nlmsghdr* message);

    netlink::Socket netlink_;
    std::map<int, Link> links_;
    std::vector<PlacedAddress> leftovers_, removed_, duplicates_;
    std::map<int, MarkedDevice> devices_;
    std::vector<int> removed_devices_, downed_devices_;
    bool has_new_ports_ = false;
    bool dumping_ = false;
    bool lost_ = false;  // notifications were lost during the dump, or the dump was inconsistent
    bool stale_ = false;
    std::uint64_t overruns_ = 0, dumps_ = 0;
};

}  // namespace lvs::vrrp::io
