// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/runtime/route.hpp"

#include <fmt/format.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "lvsd/runtime/fd.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs {
namespace {

struct Question {
    nlmsghdr head{};
    rtmsg route{};
    rtattr about{};
    std::uint8_t address[16]{};
};

Question question_about(const IpAddress& address) {
    Question out;
    const auto size = static_cast<std::uint8_t>(address.bytes().size());
    out.head.nlmsg_len = static_cast<std::uint32_t>(offsetof(Question, address) + size);
    out.head.nlmsg_type = RTM_GETROUTE;
    out.head.nlmsg_flags = NLM_F_REQUEST;
    out.route.rtm_family = address.is_v4() ? AF_INET : AF_INET6;
    out.route.rtm_dst_len = static_cast<std::uint8_t>(8 * size);
    // Ask for the FIB entry. The resolved route would name `lo` for every address of this host.
    out.route.rtm_flags = RTM_F_FIB_MATCH;
    out.about.rta_type = RTA_DST;
    out.about.rta_len = static_cast<std::uint16_t>(RTA_LENGTH(size));
    std::ranges::copy(address.bytes(), out.address);
    return out;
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

std::optional<Route> read_answer(nlmsghdr* answer, int size) {
    nlattr* attributes[RTA_MAX + 1] = {};
    if (!nlmsg_ok(answer, size) || answer->nlmsg_type != RTM_NEWROUTE ||
        nlmsg_parse(answer, sizeof(rtmsg), attributes, RTA_MAX, nullptr) < 0)
        return std::nullopt;
    const auto* route = static_cast<const rtmsg*>(nlmsg_data(answer));
    Route out{.is_local = route->rtm_type == RTN_LOCAL, .interfaces = {}};
    if (auto* one = attributes[RTA_OIF]) add(out, nla_get_u32(one));
    if (auto* several = attributes[RTA_MULTIPATH]) add_several(out, several);
    return out;
}

int setting(const std::string& interface, const char* name) {
    std::ifstream in(fmt::format("/proc/sys/net/ipv4/conf/{}/{}", interface, name));
    int value = 0;
    return in >> value ? value : 0;
}

bool accepts(const std::string& interface) {
    return setting("all", "accept_local") != 0 || setting(interface, "accept_local") != 0;
}

std::optional<Route> ask_for_route(const IpAddress& address) {
    const Fd fd(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
    const auto question = question_about(address);
    if (!fd || send(fd.get(), &question, question.head.nlmsg_len, 0) < 0) return std::nullopt;
    alignas(nlmsghdr) std::uint8_t answer[4096];  // the kernel has answered before send() returned
    const auto size = recv(fd.get(), answer, sizeof answer, MSG_DONTWAIT);
    return size > 0 ? read_answer(reinterpret_cast<nlmsghdr*>(answer), static_cast<int>(size)) : std::nullopt;
}

bool is_on(const std::string& path) {
    const auto text = read_file(path);
    return text && text->starts_with('1');
}

}  // namespace

std::optional<Route> route_to(const IpAddress& address) {
    return address.is_v4() ? ask_for_route(address) : std::nullopt;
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
