// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsd --exabgp TABLE`: the process that ExaBGP starts. ExaBGP cannot read a routing table, so this does, and prints
// ExaBGP's commands for every change. It needs no privileges and no running lvsd, so it also sees when the warden
// removes routes.
#include <fmt/core.h>
#include <linux/rtnetlink.h>
#include <poll.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <map>

#include "lvsd/base/io/netlink.hpp"
#include "lvsd/failover/announce/io/exabgp.hpp"
#include "lvsd/failover/announce/io/export_routes.hpp"

namespace lvs::announce {
namespace {

// A change of metric is a removal and an addition. Wait this long to see both.
constexpr int kSettleMilliseconds = 2;

using Metrics = std::map<IpAddress, std::uint32_t>;

std::string exabgp_route(const IpAddress& address) {
    return fmt::format("route {}/{} next-hop self", to_string(address), address.max_prefix_length());
}

Result<void> print_changes(std::uint32_t table, Metrics& told) {
    const auto routes = read_export_routes(table);
    if (!routes) return std::unexpected(routes.error());
    Metrics now;
    for (const auto& route : *routes)
        now.emplace(route.address, route.metric);

    for (const auto& [address, metric] : told)
        if (!now.contains(address)) fmt::print("withdraw {}\n", exabgp_route(address));
    for (const auto& [address, metric] : now)
        if (const auto before = told.find(address); before == told.end() || before->second != metric)
            fmt::print("announce {}{}\n", exabgp_route(address),
                       metric >= kLowPreferenceMetric ? " community [65535:0]" : "");  // RFC 8326

    told = std::move(now);
    if (std::fflush(stdout) != 0) return fail_errno(errno, "write to ExaBGP");
    return {};
}

// Returns false if ExaBGP has closed our standard input. Its acknowledgements on that input are discarded.
bool await_route_change(netlink::Socket& routes) {
    std::array<char, 4096> ignored{};
    std::array<pollfd, 2> both{pollfd{STDIN_FILENO, POLLIN, 0}, pollfd{routes.fd(), POLLIN, 0}};
    while (both[1].revents == 0)
        if (::poll(both.data(), both.size(), -1) > 0 && both[0].revents != 0 &&
            ::read(STDIN_FILENO, ignored.data(), ignored.size()) <= 0)
            return false;

    ::poll(nullptr, 0, kSettleMilliseconds);
    while (!routes.read(256, [](nlmsghdr&) {}).is_empty) {
    }
    return true;
}

Result<void> follow_table(std::uint32_t table) {
    netlink::Socket routes;
    if (auto opened = routes.open({.groups = {RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE}}); !opened)
        return fail_in("watch the routing tables", opened.error());
    Metrics told;
    do {
        if (auto printed = print_changes(table, told); !printed) return printed;
    } while (await_route_change(routes));
    return {};
}

}  // namespace

int run_exabgp(std::uint32_t table) {
    const auto done = follow_table(table);
    if (!done) fmt::print(stderr, "lvsd: {}\n", to_string(done.error()));
    return done ? 0 : 1;
}

}  // namespace lvs::announce
