// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/device.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/if_link.h>
#include <linux/ip.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netlink/attr.h>
#include <netlink/route/link/inet.h>
#include <netlink/route/link/inet6.h>
#include <netlink/route/link/macvlan.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/rtnetlink.hpp"

namespace lvs::vrrp::io {

namespace {

constexpr ArpSettings kArp{.ignore = 1, .announce = 2};

// Returns 0 or an errno.
int transact(netlink::Socket& socket, const netlink::Message& message) {
    return socket.request(netlink::bytes_of(message)).error;
}

// `link` has its index, and only the attributes that change.
int change_link(netlink::Socket& socket, const netlink::Link& link) {
    return transact(socket, netlink::build(rtnl_link_build_change_request, link.get(), link.get(), 0));
}

// The error is an errno.
std::expected<netlink::Link, int> read_link(netlink::Socket& socket, int index) {
    if (index <= 0) return std::unexpected(ENODEV);

    ifinfomsg header{};
    header.ifi_index = index;
    // The builder of libnl would also ask for the virtual functions of the card, which is slow.
    const auto request = netlink::make_message(RTM_GETLINK, 0, header);
    nla_put_u32(request.get(), IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);

    netlink::Link link;
    const auto answer =
        socket.request(netlink::bytes_of(request), [&link](nlmsghdr& reply) { link = netlink::parse_link(reply); });
    if (!link) return std::unexpected(answer.error != 0 ? answer.error : ENODATA);
    return link;
}

bool is_vrf(netlink::Socket& socket, int index) {
    const auto link = read_link(socket, index);
    const char* kind = link ? rtnl_link_get_type(link->get()) : nullptr;
    return kind != nullptr && std::string_view(kind) == "vrf";
}

int generate_no_address(netlink::Socket& socket, int index) {
    const auto link = netlink::make_link(index);
    rtnl_link_inet6_set_addr_gen_mode(link.get(), IN6_ADDR_GEN_MODE_NONE);
    return change_link(socket, link);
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

// `which`: IPV4_DEVCONF_*.
std::uint32_t setting(rtnl_link* link, unsigned which) {
    std::uint32_t value = 0;
    return rtnl_link_inet_get_conf(link, which, &value) == 0 ? value : 0;
}

ArpSettings arp_settings(rtnl_link* link) {
    return {.ignore = setting(link, IPV4_DEVCONF_ARP_IGNORE), .announce = setting(link, IPV4_DEVCONF_ARP_ANNOUNCE)};
}

}  // namespace

Device::Device(int below, std::string below_name, Family its_family, Vrid its_vrid, const std::string& its_name)
    : parent(below),
      parent_name(std::move(below_name)),
      family(its_family),
      vrid(its_vrid),
      name(its_name.empty() ? device_name(its_family, its_vrid, below) : its_name) {}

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
    const auto parent = read_link(netlink_, device.parent);
    if (!parent) return parent.error();
    if (const int error = create(device); error != 0) return error;
    take_parent(device, arp_settings(parent->get()));

    // Set the alias first, so that the next lvsd can restore the parent's settings after a crash.
    int error = configure(device, parent->get());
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
    const auto link = netlink::make_link(index);
    if (up)
        rtnl_link_set_flags(link.get(), IFF_UP);
    else
        rtnl_link_unset_flags(link.get(), IFF_UP);
    return change_link(netlink_, link);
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
    const auto mac = virtual_mac(device.family, device.vrid);
    for (const auto& left : left_) {
        const bool has_name = left.index == existing;
        const bool has_place = left.parent == device.parent && left.mac == mac;
        if (has_name && has_place) {
            device.index = existing;
            taken_.insert(existing);
            return 0;
        }
        if (has_name || has_place) (void)remove(left.index);  // the former lvsd had another configuration
    }

    const netlink::Address address(nl_addr_build(AF_LLC, mac.data(), mac.size()));
    const netlink::Link link(rtnl_link_macvlan_alloc());
    LVS_ASSERT(address != nullptr && link != nullptr);
    rtnl_link_set_name(link.get(), device.name.c_str());
    rtnl_link_set_link(link.get(), device.parent);
    rtnl_link_set_addr(link.get(), address.get());
    rtnl_link_set_group(link.get(), kDeviceMark);
    rtnl_link_macvlan_set_mode(link.get(), MACVLAN_MODE_BRIDGE);

    const auto request = netlink::build(rtnl_link_build_add_request, link.get(), NLM_F_CREATE | NLM_F_EXCL);
    if (const int error = transact(netlink_, request); error != 0) return error;
    device.index = static_cast<int>(interface_index(device.name));
    return device.index == 0 ? ENODEV : 0;
}

int MacvlanManager::configure(const Device& device, rtnl_link* parent) {
    const auto link = netlink::make_link(device.index);
    const auto alias =
        device.family == Family::ipv4 ? to_alias(parents_[device.parent].before) : std::string("lvsd vrrp");
    rtnl_link_set_ifalias(link.get(), alias.c_str());

    // In the parent's VRF, the kernel looks up the addresses of the device in the same table.
    const int master = rtnl_link_get_master(parent);
    if (is_vrf(netlink_, master)) rtnl_link_set_master(link.get(), master);

    const auto rp_filter = reverse_path_filter(setting(parent, IPV4_DEVCONF_RP_FILTER));
    rtnl_link_inet_set_conf(link.get(), IPV4_DEVCONF_RP_FILTER, rp_filter);
    rtnl_link_inet_set_conf(link.get(), IPV4_DEVCONF_FORWARDING, setting(parent, IPV4_DEVCONF_FORWARDING));
    rtnl_link_inet_set_conf(link.get(), IPV4_DEVCONF_ARP_IGNORE, 1);
    return change_link(netlink_, link);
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
            return device.family == Family::ipv4 ? generate_no_address(netlink_, device.index) : error;
    }
    return 0;
}

int MacvlanManager::remove(int index) {
    return transact(netlink_, netlink::build(rtnl_link_build_delete_request, netlink::make_link(index).get()));
}

// ---- the interface below ----------------------------------------------------------------------------------

void MacvlanManager::take_parent(const Device& device, const ArpSettings& present) {
    if (device.family != Family::ipv4) return;
    auto& parent = parents_[device.parent];
    if (parent.users++ != 0) return;
    parent.before = present;
    for (const auto& left : left_)  // a former lvsd has changed them already
        if (left.parent == device.parent) parent.before = from_alias(left.alias).value_or(parent.before);
}

void MacvlanManager::leave_parent(const Device& device) {
    const auto found = parents_.find(device.parent);
    if (device.family != Family::ipv4 || found == parents_.end() || --found->second.users > 0) return;
    restore(device.parent, found->second.before);
    parents_.erase(found);
}

// Restores only the settings that still have the values that lvsd set.
void MacvlanManager::restore(int parent, const ArpSettings& before) {
    const auto link = read_link(netlink_, parent);
    if (!link) return;
    const auto now = arp_settings(link->get());
    (void)write_settings(parent, {.ignore = now.ignore == kArp.ignore ? before.ignore : now.ignore,
                                  .announce = now.announce == kArp.announce ? before.announce : now.announce});
}

int MacvlanManager::write_settings(int index, const ArpSettings& settings) {
    const auto link = netlink::make_link(index);
    rtnl_link_inet_set_conf(link.get(), IPV4_DEVCONF_ARP_IGNORE, settings.ignore);
    rtnl_link_inet_set_conf(link.get(), IPV4_DEVCONF_ARP_ANNOUNCE, settings.announce);
    return change_link(netlink_, link);
}

bool MacvlanManager::set_promote_secondaries(int index, bool on) {
    const auto present = read_link(netlink_, index);
    if (present && (setting(present->get(), IPV4_DEVCONF_PROMOTE_SECONDARIES) != 0) == on) return false;
    const auto link = netlink::make_link(index);
    rtnl_link_inet_set_conf(link.get(), IPV4_DEVCONF_PROMOTE_SECONDARIES, on ? 1U : 0U);
    return change_link(netlink_, link) == 0;
}

}  // namespace lvs::vrrp::io
