// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/device.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/if_link.h>
#include <linux/ip.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "lvsd/runtime/interface.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr ArpSettings kArp{.ignore = 1, .announce = 2};

netlink::Message link_message(int type, int flags, int index) {
    ifinfomsg body{};
    body.ifi_index = index;
    return netlink::make_message(type, flags, body);
}

nlattr* link_attribute(netlink::Bytes& link, int which) {
    return nlmsg_find_attr(reinterpret_cast<nlmsghdr*>(link.data()), sizeof(ifinfomsg), which);
}

// An interface name has at most 15 characters. A large interface index needs the short form.
std::string device_name(Family family, Vrid vrid, int parent) {
    const int digit = family == Family::ipv4 ? 4 : 6;
    auto name = fmt::format("vrrp{}.{}.{}", digit, vrid.value(), parent);
    return name.size() < IFNAMSIZ ? name : fmt::format("v{}.{}.{:x}", digit, vrid.value(), parent);
}

// IPv6 sysctls cannot be set by netlink. Returns 0 or an errno.
int write_sysctl(const std::string& path, const std::string& value) {
    const Fd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
    if (!file) return errno;
    return ::write(file.get(), value.data(), value.size()) < 0 ? errno : 0;
}

std::string read_sysctl(const std::string& path, const std::string& otherwise) {
    const Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    char text[16];
    const auto size = file ? ::read(file.get(), text, sizeof text) : -1;
    return size > 0 ? std::string(text, static_cast<std::size_t>(size)) : otherwise;
}

// Returns the parent's rp_filter, but loose instead of strict: requests arrive on the device, and answers leave by the
// parent.
std::uint32_t reverse_path_filter(std::uint32_t parent) {
    const auto all = static_cast<std::uint32_t>(
        std::strtoul(read_sysctl("/proc/sys/net/ipv4/conf/all/rp_filter", "1").c_str(), nullptr, 10));
    return std::max(all, parent) == 1 ? 2 : parent;
}

std::uint32_t setting(const std::vector<std::uint32_t>& settings, int which) {
    const auto place = static_cast<std::size_t>(which - 1);
    return place < settings.size() ? settings[place] : 0;
}

}  // namespace

Device::Device(int below, std::string below_name, Family its_family, Vrid its_vrid)
    : parent(below),
      parent_name(std::move(below_name)),
      family(its_family),
      vrid(its_vrid),
      name(device_name(its_family, its_vrid, below)) {}

std::string to_alias(const ArpSettings& settings) {
    return fmt::format("lvsd vrrp arp_ignore={} arp_announce={}", settings.ignore, settings.announce);
}

std::optional<ArpSettings> from_alias(const std::string& alias) {
    ArpSettings settings;
    const int found =
        std::sscanf(alias.c_str(), "lvsd vrrp arp_ignore=%u arp_announce=%u", &settings.ignore, &settings.announce);
    return found == 2 ? std::optional(settings) : std::nullopt;
}

// ---- the public functions ---------------------------------------------------------------------------------

Result<void> MacvlanManager::open() {
    const auto opened = netlink_.open({.buffer = 64 * 1024, .timeout = std::chrono::seconds(5)});
    if (!opened) return fail_in("vrrp", opened.error());
    return {};
}

int MacvlanManager::ensure(Device& device) {
    if (device.index != 0) return 0;
    if (const int error = create(device); error != 0) return error;
    std::vector<std::uint32_t> settings;
    int error = take_parent(device, settings);
    const auto alias =
        device.family == Family::ipv4 ? to_alias(parents_[device.parent].before) : std::string("lvsd vrrp");
    // Set the alias first, so that the next lvsd can restore the parent's settings after a crash.
    const int configured = configure(device, alias, reverse_path_filter(setting(settings, IPV4_DEVCONF_RP_FILTER)),
                                     setting(settings, IPV4_DEVCONF_FORWARDING), vrf_of(device.parent));
    if (error == 0) error = configured;
    if (error == 0) error = configure_ipv6(device);
    if (error == 0 && device.family == Family::ipv4) error = write_settings(device.parent, kArp);
    if (error != 0) destroy(device);
    return error;
}

int MacvlanManager::set_up(const Device& device, bool up) {
    if (up && !left_.empty()) raised_.insert(device.index);
    return device.index == 0 ? ENODEV : set_up(device.index, up);
}

int MacvlanManager::set_up(int index, bool up) {
    const auto message = link_message(RTM_NEWLINK, 0, index);
    auto* body = static_cast<ifinfomsg*>(nlmsg_data(nlmsg_hdr(message.get())));
    body->ifi_change = IFF_UP;
    body->ifi_flags = up ? IFF_UP : 0;
    return transact(message);
}

void MacvlanManager::destroy(Device& device) {
    if (device.index == 0) return;
    (void)remove(device.index);
    device.index = 0;
    leave_parent(device);
}

void MacvlanManager::sweep() {
    for (const auto& device : std::exchange(left_, {})) {
        if (!raised_.contains(device.index)) (void)set_up(device.index, false);
        if (taken_.contains(device.index)) continue;
        (void)remove(device.index);
        const auto before = from_alias(device.alias);
        if (before && !parents_.contains(device.parent)) restore(device.parent, *before);
    }
}

// ---- the device -------------------------------------------------------------------------------------------

int MacvlanManager::create(Device& device) {
    const auto existing = left_.empty() ? 0 : static_cast<int>(interface_index(device.name));
    if (std::ranges::find(left_, existing, &MarkedDevice::index) != left_.end()) {
        taken_.insert(device.index = existing);
        return 0;
    }
    const auto message = link_message(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, 0);
    auto* m = message.get();
    const auto mac = virtual_mac(device.family, device.vrid);
    nla_put_string(m, IFLA_IFNAME, device.name.c_str());
    nla_put_u32(m, IFLA_LINK, static_cast<std::uint32_t>(device.parent));
    nla_put(m, IFLA_ADDRESS, static_cast<int>(mac.size()), mac.data());
    nla_put_u32(m, IFLA_GROUP, kDeviceMark);
    auto* info = nla_nest_start(m, IFLA_LINKINFO);
    nla_put_string(m, IFLA_INFO_KIND, "macvlan");
    auto* data = nla_nest_start(m, IFLA_INFO_DATA);
    nla_put_u32(m, IFLA_MACVLAN_MODE, MACVLAN_MODE_BRIDGE);
    nla_nest_end(m, data);
    nla_nest_end(m, info);
    if (const int error = transact(message); error != 0) return error;
    device.index = static_cast<int>(interface_index(device.name));
    return device.index == 0 ? ENODEV : 0;
}

int MacvlanManager::configure(const Device& device, const std::string& alias, std::uint32_t rp_filter,
                              std::uint32_t forwarding, std::uint32_t vrf) {
    const auto message = link_message(RTM_SETLINK, 0, device.index);
    auto* m = message.get();
    nla_put_string(m, IFLA_IFALIAS, alias.c_str());
    if (vrf != 0) nla_put_u32(m, IFLA_MASTER, vrf);
    auto* families = nla_nest_start(m, IFLA_AF_SPEC);
    auto* inet = nla_nest_start(m, AF_INET);
    auto* conf = nla_nest_start(m, IFLA_INET_CONF);
    nla_put_u32(m, IPV4_DEVCONF_RP_FILTER, rp_filter);
    nla_put_u32(m, IPV4_DEVCONF_FORWARDING, forwarding);
    nla_put_u32(m, IPV4_DEVCONF_ARP_IGNORE, 1);
    nla_nest_end(m, conf);
    nla_nest_end(m, inet);
    nla_nest_end(m, families);
    return transact(message);
}

// Turns off address generation and router advertisements, and all of IPv6 on a device for IPv4. A kernel without IPv6
// has none of these files. A container cannot write them; for IPv4 it is enough that the device generates no address.
int MacvlanManager::configure_ipv6(const Device& device) {
    const std::string all = "/proc/sys/net/ipv6/conf/";
    const auto directory = all + device.name + "/";
    std::vector<std::pair<std::string, std::string>> values{{"addr_gen_mode", "1"}, {"accept_ra", "0"}};
    if (device.family == Family::ipv4)
        values.emplace_back("disable_ipv6", "1");
    else
        values.emplace_back("forwarding", read_sysctl(all + device.parent_name + "/forwarding", "0"));
    for (const auto& [name, value] : values) {
        const int error = write_sysctl(directory + name, value);
        if (error != 0 && error != ENOENT)
            return device.family == Family::ipv4 ? generate_no_address(device.index) : error;
    }
    return 0;
}

int MacvlanManager::generate_no_address(int index) {
    const auto message = link_message(RTM_SETLINK, 0, index);
    auto* m = message.get();
    auto* families = nla_nest_start(m, IFLA_AF_SPEC);
    auto* inet6 = nla_nest_start(m, AF_INET6);
    nla_put_u8(m, IFLA_INET6_ADDR_GEN_MODE, IN6_ADDR_GEN_MODE_NONE);
    nla_nest_end(m, inet6);
    nla_nest_end(m, families);
    return transact(message);
}

int MacvlanManager::remove(int index) {
    const auto message = link_message(RTM_DELLINK, 0, index);
    return transact(message);
}

// ---- the interface below ----------------------------------------------------------------------------------

int MacvlanManager::take_parent(const Device& device, std::vector<std::uint32_t>& settings) {
    const int error = read_settings(device.parent, settings);
    if (device.family != Family::ipv4) return error;
    auto& parent = parents_[device.parent];
    if (parent.users++ != 0) return error;
    parent.before = {.ignore = setting(settings, IPV4_DEVCONF_ARP_IGNORE),
                     .announce = setting(settings, IPV4_DEVCONF_ARP_ANNOUNCE)};
    for (const auto& left : left_)  // a former lvsd has changed them already
        if (left.parent == device.parent) parent.before = from_alias(left.alias).value_or(parent.before);
    return error;
}

void MacvlanManager::leave_parent(const Device& device) {
    const auto found = parents_.find(device.parent);
    if (device.family != Family::ipv4 || found == parents_.end() || --found->second.users > 0) return;
    restore(device.parent, found->second.before);
    parents_.erase(found);
}

// Restores only the settings that still have the values that lvsd set.
void MacvlanManager::restore(int parent, const ArpSettings& before) {
    std::vector<std::uint32_t> settings;
    if (read_settings(parent, settings) != 0) return;
    const ArpSettings now{.ignore = setting(settings, IPV4_DEVCONF_ARP_IGNORE),
                          .announce = setting(settings, IPV4_DEVCONF_ARP_ANNOUNCE)};
    (void)write_settings(parent, {.ignore = now.ignore == kArp.ignore ? before.ignore : now.ignore,
                                  .announce = now.announce == kArp.announce ? before.announce : now.announce});
}

int MacvlanManager::read_link(int index) {
    const auto message = link_message(RTM_GETLINK, 0, index);
    nla_put_u32(message.get(), IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    link_.clear();
    const auto answer = netlink_.request(netlink::bytes_of(message), [this](nlmsghdr& reply) {
        if (reply.nlmsg_type == RTM_NEWLINK) link_ = netlink::bytes_of(reply);
    });
    return answer.error == 0 && link_.empty() ? ENODATA : answer.error;
}

int MacvlanManager::read_settings(int index, std::vector<std::uint32_t>& settings) {
    if (const int error = read_link(index); error != 0) return error;
    auto* families = link_attribute(link_, IFLA_AF_SPEC);
    auto* inet =
        families == nullptr ? nullptr : nla_find(static_cast<nlattr*>(nla_data(families)), nla_len(families), AF_INET);
    auto* conf =
        inet == nullptr ? nullptr : nla_find(static_cast<nlattr*>(nla_data(inet)), nla_len(inet), IFLA_INET_CONF);
    if (conf == nullptr) return ENODATA;
    settings.resize(static_cast<std::size_t>(nla_len(conf)) / sizeof(std::uint32_t));
    std::memcpy(settings.data(), nla_data(conf), settings.size() * sizeof(std::uint32_t));
    return 0;
}

// Returns the index of the interface's VRF, or 0. The device must join the same VRF, so that the kernel looks up its
// addresses in the same table.
std::uint32_t MacvlanManager::vrf_of(int index) {
    const auto attribute = [this](int of, int which) {
        return read_link(of) == 0 ? link_attribute(link_, which) : nullptr;
    };
    const auto* master = attribute(index, IFLA_MASTER);
    if (master == nullptr) return 0;
    const auto above = nla_get_u32(master);
    auto* info = attribute(static_cast<int>(above), IFLA_LINKINFO);
    if (info == nullptr) return 0;
    const auto* kind = nla_find(static_cast<nlattr*>(nla_data(info)), nla_len(info), IFLA_INFO_KIND);
    return kind != nullptr && nla_strcmp(kind, "vrf") == 0 ? above : 0;
}

int MacvlanManager::write_settings(int index, const ArpSettings& settings) {
    return write_values(index,
                        {{IPV4_DEVCONF_ARP_IGNORE, settings.ignore}, {IPV4_DEVCONF_ARP_ANNOUNCE, settings.announce}});
}

bool MacvlanManager::set_promote_secondaries(int index, bool on) {
    std::vector<std::uint32_t> settings;
    if (read_settings(index, settings) == 0 && (setting(settings, IPV4_DEVCONF_PROMOTE_SECONDARIES) != 0) == on)
        return false;
    return write_values(index, {{IPV4_DEVCONF_PROMOTE_SECONDARIES, on ? 1U : 0U}}) == 0;
}

int MacvlanManager::write_values(int index, std::initializer_list<std::pair<int, std::uint32_t>> values) {
    const auto message = link_message(RTM_SETLINK, 0, index);
    auto* m = message.get();
    auto* families = nla_nest_start(m, IFLA_AF_SPEC);
    auto* inet = nla_nest_start(m, AF_INET);
    auto* conf = nla_nest_start(m, IFLA_INET_CONF);
    for (const auto& [which, value] : values)
        nla_put_u32(m, which, value);
    nla_nest_end(m, conf);
    nla_nest_end(m, inet);
    nla_nest_end(m, families);
    return transact(message);
}

}  // namespace lvs::vrrp::io
