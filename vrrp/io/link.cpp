// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/link.hpp"

#include <linux/if_addr.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace lvs::vrrp::io {

namespace {

constexpr int kMaxDumps = 16;
constexpr int kMaxDrained = 8192;  // more messages than the socket can hold

Mac read_mac(nlattr* attr) {
    Mac mac{};
    if (attr != nullptr && nla_len(attr) == static_cast<int>(mac.size()))
        std::memcpy(mac.data(), nla_data(attr), mac.size());
    return mac;
}

int read_number(nlattr* attr) {
    return attr == nullptr ? 0 : nla_get_s32(attr);
}

std::optional<IpAddress> read_ip(nlattr* attr, int family) {
    const std::size_t size = family == AF_INET ? 4 : 16;
    if (attr == nullptr || nla_len(attr) != static_cast<int>(size)) return std::nullopt;
    return IpAddress::from_bytes({static_cast<const std::uint8_t*>(nla_data(attr)), size});
}

// Checks the group, the MAC address and the kind, because another program might use the same group.
bool is_ours(nlattr* const* attrs) {
    if (attrs[IFLA_GROUP] == nullptr || nla_get_u32(attrs[IFLA_GROUP]) != kDeviceMark) return false;
    const auto mac = read_mac(attrs[IFLA_ADDRESS]);
    const auto& ipv4 = virtual_mac(Family::ipv4, Vrid::of(1));
    if (!std::equal(mac.begin(), mac.begin() + 4, ipv4.begin()) || attrs[IFLA_LINKINFO] == nullptr) return false;
    auto* info = attrs[IFLA_LINKINFO];
    auto* kind = nla_find(static_cast<nlattr*>(nla_data(info)), nla_len(info), IFLA_INFO_KIND);
    return kind != nullptr && nla_strcmp(kind, "macvlan") == 0;
}

}  // namespace

bool share_subnet(const Prefix& a, const Prefix& b) {
    return a.address.is_v4() && a.length == b.length && contains(a, b.address);
}

Result<void> LinkTable::open() {
    const auto opened = netlink_.open({.groups = {RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR},
                                       .buffer = 64 * 1024,
                                       .receive_queue = 1 << 20,
                                       .timeout = std::chrono::seconds(2)});
    return opened ? dump() : fail_in("vrrp", opened.error());
}

// Repeats the dump until no notification was lost during it. If the dump fails, the last known state stays.
Result<void> LinkTable::dump() {
    auto links = links_;
    auto devices = devices_;

    for (int attempt = 0; attempt < kMaxDumps; ++attempt) {
        // After an overrun the kernel silently drops notifications until the socket is empty, so changes during the
        // dump would be missed.
        const bool drained = netlink_.read(kMaxDrained, [this](nlmsghdr& message) { take(&message); }).is_empty;
        links_.clear();
        leftovers_.clear();
        devices_.clear();
        lost_ = !drained;

        dumping_ = true;
        auto done = dump_once();
        dumping_ = false;
        if (!done) {
            links_.swap(links);
            devices_.swap(devices);
            return done;
        }
        if (!lost_) break;
    }

    ++dumps_;
    for (const auto& [index, device] : devices)
        if (!devices_.contains(index) && std::ranges::find(removed_devices_, index) == removed_devices_.end())
            removed_devices_.push_back(index);
    return {};
}

// Waits for the end of each dump. This happens only at start and after an overrun, and the kernel answers at once.
Result<void> LinkTable::dump_once() {
    for (const int type : {RTM_GETLINK, RTM_GETADDR}) {
        struct {
            nlmsghdr header;
            ifinfomsg body;  // RTM_GETADDR reads only the family, which comes first in both
        } request{};
        request.header.nlmsg_len = sizeof request;
        request.header.nlmsg_type = static_cast<std::uint16_t>(type);
        request.header.nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;

        const auto answer = netlink_.request({reinterpret_cast<const std::uint8_t*>(&request), sizeof request},
                                             [this](nlmsghdr& message) { take(&message); });
        if (!answer.is_consistent) lost_ = true;
        if (!answer.is_complete) return fail_errno(answer.error, "vrrp: list interfaces");
    }
    return {};
}

bool LinkTable::read() {
    bool changed = false;
    if (stale_) {
        stale_ = !dump() || lost_;
        changed = true;
    }

    const auto reading =
        netlink_.read(256, [this, &changed](nlmsghdr& message) { changed = take(&message) || changed; });
    if (!reading.overrun) return changed;

    ++overruns_;
    stale_ = !dump() || lost_;
    return true;
}

bool LinkTable::take(const nlmsghdr* message) {
    switch (message->nlmsg_type) {
        case RTM_NEWLINK:
        case RTM_DELLINK:
            return take_link(message);
        case RTM_NEWADDR:
        case RTM_DELADDR:
            return take_address(message);
        default:
            return false;
    }
}

bool LinkTable::take_link(const nlmsghdr* message) {
    auto* header = const_cast<nlmsghdr*>(message);
    nlattr* attrs[IFLA_MAX + 1] = {};
    if (nlmsg_parse(header, sizeof(ifinfomsg), attrs, IFLA_MAX, nullptr) < 0) return false;
    const auto* info = static_cast<const ifinfomsg*>(nlmsg_data(message));
    if (info->ifi_family != AF_UNSPEC) return false;  // bridge ports report themselves a second time

    if (is_ours(attrs)) {
        MarkedDevice device;
        device.index = info->ifi_index;
        device.mac = read_mac(attrs[IFLA_ADDRESS]);
        device.up = (info->ifi_flags & IFF_UP) != 0;
        if (attrs[IFLA_LINK] != nullptr) device.parent = nla_get_s32(attrs[IFLA_LINK]);
        if (attrs[IFLA_IFALIAS] != nullptr) device.alias = nla_get_string(attrs[IFLA_IFALIAS]);
        take_device(device, message->nlmsg_type == RTM_DELLINK);
        return false;
    }

    if (message->nlmsg_type == RTM_DELLINK) return links_.erase(info->ifi_index) > 0;
    if (attrs[IFLA_IFNAME] == nullptr) return false;

    // Linux queues a part of a dump after it has released its lock (6.1, netlink_dump()). So a notification that has come
    // during the dump can be newer than a row that follows it.
    const bool is_row_of_dump = (message->nlmsg_flags & NLM_F_MULTI) != 0;
    if (is_row_of_dump && links_.contains(info->ifi_index)) return false;

    Link& link = links_[info->ifi_index];
    const bool up = (info->ifi_flags & IFF_UP) != 0 && (info->ifi_flags & IFF_RUNNING) != 0;
    const Mac mac = read_mac(attrs[IFLA_ADDRESS]);
    const std::string name = nla_get_string(attrs[IFLA_IFNAME]);
    const bool changed = link.index == 0 || link.up != up || link.mac != mac || link.name != name;

    if (up && !link.up) ++link.ups;
    link.index = info->ifi_index;
    link.up = up;
    link.mac = mac;
    link.name = name;
    link.master = read_number(attrs[IFLA_MASTER]);
    link.parent = attrs[IFLA_LINK_NETNSID] == nullptr ? read_number(attrs[IFLA_LINK]) : 0;
    if (read_number(attrs[IFLA_EVENT]) == IFLA_EVENT_BONDING_FAILOVER) mark_new_port(link);
    return changed;
}

void LinkTable::mark_new_port(Link& link) {
    if (link.has_new_port) return;
    link.has_new_port = true;
    has_new_ports_ = true;
    for (auto& [index, above] : links_)
        if (index == link.master || above.parent == link.index) mark_new_port(above);
}

bool LinkTable::has_new_port(int index) const {
    const auto link = has_new_ports_ ? links_.find(index) : links_.end();
    return link != links_.end() && link->second.has_new_port;
}

void LinkTable::take_device(const MarkedDevice& device, bool gone) {
    if (!gone) {
        auto& known = devices_[device.index];
        if (known.up && !device.up) downed_devices_.push_back(device.index);
        known = device;
    } else if (devices_.erase(device.index) > 0) {
        removed_devices_.push_back(device.index);
    }
}

std::optional<std::pair<int, LinkAddress>> read_address(const nlmsghdr* message) {
    auto* header = const_cast<nlmsghdr*>(message);
    nlattr* attrs[IFA_MAX + 1] = {};
    if (nlmsg_parse(header, sizeof(ifaddrmsg), attrs, IFA_MAX, nullptr) < 0) return std::nullopt;
    const auto* info = static_cast<const ifaddrmsg*>(nlmsg_data(message));
    if (info->ifa_family != AF_INET && info->ifa_family != AF_INET6) return std::nullopt;
    const auto ip = read_ip(attrs[IFA_LOCAL] != nullptr ? attrs[IFA_LOCAL] : attrs[IFA_ADDRESS], info->ifa_family);
    if (!ip) return std::nullopt;

    LinkAddress address{.prefix = {*ip, info->ifa_prefixlen}, .flags = info->ifa_flags};
    if (attrs[IFA_FLAGS] != nullptr) address.flags = nla_get_u32(attrs[IFA_FLAGS]);
    if (attrs[IFA_RT_PRIORITY] != nullptr && nla_get_u32(attrs[IFA_RT_PRIORITY]) == kMetricMark)
        address.mark = Mark::metric;
    if (attrs[IFA_PROTO] != nullptr && nla_get_u8(attrs[IFA_PROTO]) == kAddressMark) address.mark = Mark::protocol;
    return std::pair(static_cast<int>(info->ifa_index), address);
}

bool LinkTable::take_address(const nlmsghdr* message) {
    const auto found = read_address(message);
    if (!found) return false;

    const int index = found->first;
    const auto& address = found->second;
    const bool added = message->nlmsg_type == RTM_NEWADDR;
    if (!added) removed_.push_back({index, address.prefix});
    if (address.mark != Mark::none) {
        if (added && dumping_) leftovers_.push_back({index, address.prefix});
        if (added && (address.flags & IFA_F_DADFAILED) != 0) duplicates_.push_back({index, address.prefix});
    }

    const auto link = links_.find(index);
    if (link == links_.end()) return false;
    auto& list = link->second.addresses;
    const auto same = std::find_if(list.begin(), list.end(), [&](const auto& a) { return a.prefix == address.prefix; });
    if (!added || address.mark != Mark::none) {  // a renewal puts our mark back on an address that has lost it
        if (same == list.end()) return false;
        list.erase(same);
    } else if (same == list.end()) {
        list.push_back(address);
    } else {
        *same = address;
    }
    return true;
}

void LinkTable::forget() {
    removed_.clear();
    duplicates_.clear();
    removed_devices_.clear();
    downed_devices_.clear();

    if (!has_new_ports_) return;
    has_new_ports_ = false;
    for (auto& [index, link] : links_)
        link.has_new_port = false;
}

const Link* LinkTable::find(const std::string& name) const {
    for (const auto& [index, link] : links_)
        if (link.name == name) return &link;
    return nullptr;
}

}  // namespace lvs::vrrp::io
