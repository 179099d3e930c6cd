// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/runtime/route.hpp"

#include <fmt/format.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "lvsd/runtime/netlink.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs {
namespace {

netlink::Bytes question_about(const IpAddress& address, unsigned flags) {
    rtmsg route{};
    route.rtm_family = address.is_v4() ? AF_INET : AF_INET6;
    route.rtm_dst_len = address.max_prefix_length();
    route.rtm_flags = flags;
    const auto message = netlink::make_message(RTM_GETROUTE, 0, route);
    nla_put(message.get(), RTA_DST, static_cast<int>(address.bytes().size()), address.bytes().data());
    return netlink::bytes_of(message);
}

void add(Route& route, std::uint32_t index) {
    char name[IF_NAMESIZE];
    if (if_indextoname(index, name) != nullptr) route.interfaces.emplace_back(name);
}

void add_several(Route& route, nlattr* attribute) {
    auto* hop = static_cast<rtnexthop*>(nla_data(attribute));
    for (int left = nla_len(attribute); RTNH_OK(hop, left);) {
        add(route, static_cast<std::uint32_t>(hop->rtnh_ifindex));
        left -= static_cast<int>(RTNH_ALIGN(hop->rtnh_len));
        hop = RTNH_NEXT(hop);
    }
}

std::optional<Route> read_answer(nlmsghdr* answer) {
    nlattr* attributes[RTA_MAX + 1] = {};
    if (answer->nlmsg_type != RTM_NEWROUTE || nlmsg_parse(answer, sizeof(rtmsg), attributes, RTA_MAX, nullptr) < 0)
        return std::nullopt;
    const auto* route = static_cast<const rtmsg*>(nlmsg_data(answer));
    Route out{.is_local = route->rtm_type == RTN_LOCAL, .interfaces = {}};
    if (auto* one = attributes[RTA_OIF]) add(out, nla_get_u32(one));
    if (auto* several = attributes[RTA_MULTIPATH]) add_several(out, several);
    return out;
}

std::optional<IpAddress> address_in(const nlattr* attribute, int skipped = 0) {
    const int size = attribute == nullptr ? 0 : nla_len(attribute) - skipped;
    if (size != 4 && size != 16) return std::nullopt;
    return IpAddress::from_bytes(
        {static_cast<const std::uint8_t*>(nla_data(attribute)) + skipped, static_cast<std::size_t>(size)});
}

std::optional<NextHop> read_next_hop(nlmsghdr* answer) {
    nlattr* attributes[RTA_MAX + 1] = {};
    if (answer->nlmsg_type != RTM_NEWROUTE || nlmsg_parse(answer, sizeof(rtmsg), attributes, RTA_MAX, nullptr) < 0)
        return std::nullopt;
    char name[IF_NAMESIZE];
    const auto source = address_in(attributes[RTA_PREFSRC]);
    if (!source || attributes[RTA_OIF] == nullptr || if_indextoname(nla_get_u32(attributes[RTA_OIF]), name) == nullptr)
        return std::nullopt;
    const auto gateway = address_in(attributes[RTA_GATEWAY]);
    const auto length = source->max_prefix_length();
    return NextHop{name, gateway ? gateway : address_in(attributes[RTA_VIA], sizeof(rtvia)), *source, length};
}

int setting(const std::string& interface, const char* name) {
    std::ifstream in(fmt::format("/proc/sys/net/ipv4/conf/{}/{}", interface, name));
    int value = 0;
    return in >> value ? value : 0;
}

bool accepts(const std::string& interface) {
    return setting("all", "accept_local") != 0 || setting(interface, "accept_local") != 0;
}

// Asks for the FIB entry. The resolved route would name `lo` for every address of this host.
std::optional<Route> ask_for_route(const IpAddress& address) {
    netlink::Socket socket;
    std::optional<Route> route;
    if (socket.open({.buffer = 4096}))
        socket.request(question_about(address, RTM_F_FIB_MATCH),
                       [&route](nlmsghdr& answer) { route = read_answer(&answer); });
    return route;
}

bool is_on(const std::string& path) {
    const auto text = read_file(path);
    return text && text->starts_with('1');
}

}  // namespace

std::optional<Route> route_to(const IpAddress& address) {
    return address.is_v4() ? ask_for_route(address) : std::nullopt;
}

std::optional<NextHop> next_hop_to(const IpAddress& address) {
    netlink::Socket socket;
    std::optional<NextHop> hop;
    if (socket.open({.buffer = 4096}))
        socket.request(question_about(address, 0), [&hop](nlmsghdr& answer) { hop = read_next_hop(&answer); });
    if (!hop) return hop;
    socket.request(question_about(hop->gateway.value_or(address), RTM_F_FIB_MATCH), [&hop](nlmsghdr& answer) {
        if (answer.nlmsg_type == RTM_NEWROUTE)
            hop->link_length = static_cast<const rtmsg*>(nlmsg_data(&answer))->rtm_dst_len;
    });
    return hop;
}

bool is_local_address(const IpAddress& address) {
    const auto route = ask_for_route(address);
    return route && route->is_local;
}

Accepting accept_local(const std::string& interface) {
    if (accepts(interface)) return Accepting::already;
    std::ofstream(fmt::format("/proc/sys/net/ipv4/conf/{}/accept_local", interface)) << "1\n" << std::flush;
    return accepts(interface) ? Accepting::now : Accepting::no;
}

bool is_strict(const std::string& interface) {
    return std::max(setting("all", "rp_filter"), setting(interface, "rp_filter")) == 1;
}

// IPv4 forwarding is a setting of each interface; "all" only holds the last value written to all of them. For IPv6,
// "all" decides.
bool forwards(Family family) {
    if (family == Family::ipv6) return is_on("/proc/sys/net/ipv6/conf/all/forwarding");
    if (is_on("/proc/sys/net/ipv4/ip_forward")) return true;
    std::error_code error;
    const std::filesystem::directory_iterator interfaces("/proc/sys/net/ipv4/conf", error);
    return !error && std::ranges::any_of(interfaces, [](const auto& entry) {
        const auto name = entry.path().filename();
        return name != "default" && name != "lo" && is_on(entry.path() / "forwarding");
    });
}

}  // namespace lvs
