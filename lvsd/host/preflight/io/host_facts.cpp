// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/io/host_facts.hpp"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <memory>
#include <sstream>

#include "ipvs/proc.hpp"
#include "lvsd/base/io/capabilities.hpp"
#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/host/firewall/io/nftables.hpp"

namespace lvs::preflight {
namespace {

// Empty: `address` is neither IPv4 nor IPv6.
std::span<const std::uint8_t> bytes_of(const sockaddr* address) {
    const auto* bytes = reinterpret_cast<const std::uint8_t*>(address);
    if (address != nullptr && address->sa_family == AF_INET) return {bytes + offsetof(sockaddr_in, sin_addr), 4};
    if (address != nullptr && address->sa_family == AF_INET6) return {bytes + offsetof(sockaddr_in6, sin6_addr), 16};
    return {};
}

// "IP Virtual Server version 1.2.1 (size=4096)", and for each server "-> 0A00000B:0050 Masq 1 ACTIVE INACTIVE".
void read_buckets(HostFacts& out) {
    constexpr std::string_view kSize = "(size=";
    const auto text = read_file("/proc/net/ip_vs").value_or("");
    for (const auto& line : lines_of(text)) {
        const auto fields = ipvs::proc::fields_of(line);
        if (fields.size() != 6) continue;
        if (const auto last = fields[5]; last.starts_with(kSize))
            out.buckets = parse_number(last.substr(kSize.size(), last.size() - kSize.size() - 1)).value_or(0);
        if (fields[0] == "->")
            out.connections += parse_number(fields[4]).value_or(0) + parse_number(fields[5]).value_or(0);
    }
}

void read_interfaces(HostFacts& out) {
    const Fd any(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    for (const auto& name : interface_names()) {
        out.interfaces[name] = is_strict(name);
        out.indexes[name] = interface_index(name);
        ifreq request{};
        name.copy(request.ifr_name, sizeof request.ifr_name - 1);
        if (::ioctl(any.get(), SIOCGIFMTU, &request) == 0) out.mtus[name] = static_cast<std::uint64_t>(request.ifr_mtu);
    }
    for (const auto& [own, name] : read_addresses())
        out.local.insert(own.address);
}

// A route of type "local" makes every address of a network local to this machine.
void add_local(const IpAddress& address, std::set<IpAddress>& local) {
    if (!local.contains(address) && is_local_address(address)) local.insert(address);
}

// /proc/net/route: "eth0 00000000 0102A8C0 0003 ...": interface, destination, gateway, flags.
std::set<std::string> read_default_routes() {
    std::set<std::string> out;
    std::istringstream lines(read_file("/proc/net/route").value_or(""));
    for (std::string line, interface, destination; std::getline(lines, line);)
        if (std::istringstream words(line); words >> interface >> destination && destination == "00000000")
            out.insert(interface);
    return out;
}

// /proc/net/netstat has pairs of lines: names, then values.
std::uint64_t read_filtered() {
    std::istringstream lines(read_file("/proc/net/netstat").value_or(""));
    for (std::string names, values; std::getline(lines, names) && std::getline(lines, values);) {
        std::istringstream name_words(names), value_words(values);
        for (std::string name, value; name_words >> name && value_words >> value;)
            if (name == "IPReversePathFilter") return parse_number(value).value_or(0);
    }
    return 0;
}

// The kernel accepts requests to IPVS only with CAP_NET_ADMIN in the initial user namespace.
bool may_use_ipvs() {
    constexpr ino_t kInitialUserNamespace = 0xEFFFFFFD;  // PROC_USER_INIT_INO
    struct stat own {};
    if (::stat("/proc/self/ns/user", &own) == 0 && own.st_ino != kInitialUserNamespace) return false;

    return effective_capabilities().value_or(Capabilities()).test(CAP_NET_ADMIN);
}

}  // namespace

std::set<std::string> interface_names() {
    std::set<std::string> out;
    const std::unique_ptr<struct if_nameindex, void (*)(struct if_nameindex*)> names(::if_nameindex(),
                                                                                     ::if_freenameindex);
    for (const auto* each = names.get(); each != nullptr && each->if_name != nullptr; ++each)
        out.insert(each->if_name);
    return out;
}

std::optional<IpAddress> own_address(const model::Config& config, const std::string& interface) {
    const auto holders = holders_of(config);
    std::optional<IpAddress> out;
    for (const auto& [own, name] : read_addresses())
        if (name == interface && !holders.contains(own.address) && (!out || (own.address.is_v4() && out->is_v6())))
            out = own.address;
    return out;
}

std::vector<std::pair<Prefix, std::string>> read_addresses() {
    std::vector<std::pair<Prefix, std::string>> out;
    ifaddrs* list = nullptr;
    if (::getifaddrs(&list) != 0) return out;
    for (const auto* each = list; each != nullptr; each = each->ifa_next) {
        if (bytes_of(each->ifa_addr).empty()) continue;
        int length = 0;
        for (const auto byte : bytes_of(each->ifa_netmask))
            length += std::popcount(byte);

        const std::string_view label = each->ifa_name;
        out.emplace_back(Prefix{IpAddress::from_bytes(bytes_of(each->ifa_addr)), static_cast<std::uint8_t>(length)},
                         label.substr(0, label.find(':')));
    }
    ::freeifaddrs(list);
    return out;
}

model::HostAbilities read_host_abilities() {
    return {.may_use_ipvs = may_use_ipvs(),
            .has_nftables = ::access("/usr/sbin/nft", X_OK) == 0,
            .forwards4 = forwards(Family::ipv4),
            .forwards6 = forwards(Family::ipv6)};
}

bool is_uplink(const std::string& interface) {
    const auto is_elsewhere = [&interface](const auto& each) {
        return each.second != interface && each.second != "lo" && !each.first.address.is_link_local();
    };
    return read_default_routes().contains(interface) || std::ranges::none_of(read_addresses(), is_elsewhere);
}

LinkState read_link_state(const std::string& interface) {
    LinkState out;
    out.index = interface_index(interface);
    if (out.index == 0) return out;
    const Fd any(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    ifreq request{};
    interface.copy(request.ifr_name, sizeof request.ifr_name - 1);
    out.has_carrier = ::ioctl(any.get(), SIOCGIFFLAGS, &request) == 0 && (request.ifr_flags & IFF_RUNNING) != 0;
    if (::ioctl(any.get(), SIOCGIFADDR, &request) == 0)
        out.address = std::bit_cast<sockaddr_in>(request.ifr_addr).sin_addr.s_addr;
    return out;
}

HostFacts read_host_facts(const model::Config& config) {
    HostFacts facts;
    const auto conntrack = read_file("/proc/sys/net/ipv4/vs/conntrack");
    facts.conntrack = conntrack && conntrack->starts_with('1');
    facts.picks_up = !read_file("/proc/sys/net/netfilter/nf_conntrack_tcp_loose").value_or("").starts_with('0');
    facts.has_our_module = read_file("/sys/module/ip_vs/version").value_or("").starts_with("lvsd");
    if (auto ruleset = firewall::read_nftables()) facts.ruleset = std::move(*ruleset);
    if (!facts.has_our_module) read_buckets(facts);

    read_interfaces(facts);
    for (const auto& service : config.services) {
        for (const auto& address : addresses_of(service))
            add_local(address.address, facts.local);
        for (const auto& source : service.source_addresses)
            add_local(source, facts.local);
        for (const auto& server : service.servers) {
            const auto& address = server.address.address;
            if (server.forward != model::Forward::tun || facts.tunnels.contains(address)) continue;
            if (const auto route = route_to(address); route && !route->interfaces.empty())
                facts.tunnels[address] = route->interfaces.front();
        }
    }

    facts.default_routes = read_default_routes();
    facts.filtered = read_filtered();
    facts.forwards4 = forwards(Family::ipv4);
    facts.forwards6 = forwards(Family::ipv6);
    return facts;
}

}  // namespace lvs::preflight
