// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/firewall/io/nftables.hpp"

#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <netlink/attr.h>

#include <algorithm>
#include <array>

#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::firewall {
namespace {

netlink::Message dump_request(int command, std::uint8_t family) {
    return netlink::make_message(NFNL_SUBSYS_NFTABLES << 8 | command, NLM_F_DUMP, nfgenmsg{family, NFNETLINK_V0, 0});
}

// `take` gets the family and the attributes of each message. Returns 0 or an errno.
template <class Take>
int dump(netlink::Socket& socket, const netlink::Message& request, Take take) {
    const auto handler = [&take](nlmsghdr& message) {
        const auto body = netlink::view_of(message).subspan(sizeof message);
        if (body.size() >= sizeof(nfgenmsg)) take(body[0], Attributes(body.subspan(sizeof(nfgenmsg))));
    };
    return socket.request(netlink::bytes_of(request), handler).error;
}

int read_elements(netlink::Socket& socket, std::uint8_t family, const std::string& table, const std::string& name,
                  Set& set) {
    const auto request = dump_request(NFT_MSG_GETSETELEM, family);
    LVS_ASSERT(nla_put_string(request.get(), NFTA_SET_ELEM_LIST_TABLE, table.c_str()) == 0);
    LVS_ASSERT(nla_put_string(request.get(), NFTA_SET_ELEM_LIST_SET, name.c_str()) == 0);
    const int error =
        dump(socket, request, [&set](std::uint8_t, const Attributes& message) { add_elements(set, message); });
    join_intervals(set);
    return error;
}

}  // namespace

Result<Ruleset> read_nftables() {
    using Add = void (Ruleset::*)(std::uint8_t, const Attributes&);
    constexpr std::array<std::pair<int, Add>, 4> kDumps{{{NFT_MSG_GETTABLE, &Ruleset::add_table},
                                                         {NFT_MSG_GETCHAIN, &Ruleset::add_chain},
                                                         {NFT_MSG_GETSET, &Ruleset::add_set},
                                                         {NFT_MSG_GETRULE, &Ruleset::add_rule}}};

    netlink::Socket socket;
    const auto opened =
        socket.open({.protocol = NETLINK_NETFILTER, .buffer = 64 * 1024, .timeout = std::chrono::seconds(5)});
    if (!opened) return std::unexpected(opened.error());

    Ruleset ruleset;
    for (const auto& each : kDumps) {
        const auto add = [&](std::uint8_t family, const Attributes& message) {
            (ruleset.*each.second)(family, message);
        };
        if (const int error = dump(socket, dump_request(each.first, 0), add); error != 0)
            return fail_errno(error, "read the rules of nftables");
    }

    for (auto& [key, table] : ruleset.tables)
        for (auto& [name, set] : table.sets)
            if (const int error = read_elements(socket, key.first, key.second, name, set); error != 0)
                return fail_errno(error, "read a set of nftables");
    return ruleset;
}

bool has_table(std::string_view name) {
    netlink::Socket socket;
    if (!socket.open({.protocol = NETLINK_NETFILTER, .buffer = 64 * 1024, .timeout = std::chrono::seconds(5)}))
        return false;
    Ruleset found;
    dump(socket, dump_request(NFT_MSG_GETTABLE, 0),
         [&found](std::uint8_t family, const Attributes& message) { found.add_table(family, message); });
    return std::ranges::any_of(found.tables, [name](const auto& each) { return each.first.second == name; });
}

Changes::Kind Changes::read(const Ruleset& ruleset) {
    constexpr int kMaxDatagrams = 8192;
    if (!socket_.is_open()) {
        if (!socket_.open({.protocol = NETLINK_NETFILTER, .groups = {NFNLGRP_NFTABLES}, .receive_queue = 1 << 20}))
            socket_.release();
        return Kind::rules;
    }

    auto kind = Kind::none;
    const auto reading = socket_.read(kMaxDatagrams, [&kind, &ruleset](nlmsghdr& message) {
        const auto type = NFNL_MSG_TYPE(message.nlmsg_type);
        const auto body = netlink::view_of(message).subspan(sizeof message);
        const bool has_elements =
            (type == NFT_MSG_NEWSETELEM || type == NFT_MSG_DELSETELEM) && body.size() >= sizeof(nfgenmsg);
        const bool is_covered =
            has_elements && ruleset.covers_elements(body[0], Attributes(body.subspan(sizeof(nfgenmsg))));
        kind = std::max(kind, is_covered || type == NFT_MSG_NEWGEN ? Kind::members : Kind::rules);
    });
    return reading.is_empty && !reading.lost && !reading.overrun ? kind : Kind::rules;
}

std::set<Family> read_legacy_nat() {
    std::set<Family> out;
    for (const auto family : {Family::ipv4, Family::ipv6}) {
        const std::string name = family == Family::ipv4 ? "ip_tables_names" : "ip6_tables_names";
        const auto names = read_file("/proc/thread-self/net/" + name).value_or("");
        if (std::ranges::count(lines_of(names), "nat") != 0) out.insert(family);
    }
    return out;
}

}  // namespace lvs::firewall
