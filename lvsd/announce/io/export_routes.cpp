// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/announce/io/export_routes.hpp"

#include <fmt/format.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <array>
#include <cerrno>
#include <map>
#include <vector>

#include "lvsd/runtime/netlink.hpp"

namespace lvs::announce {
namespace {

struct Step {
    ExportRoute route;
    bool add = false;
};

// The kernel answers a request before send() returns, so nothing here waits.
class RouteSocket {
public:
    explicit RouteSocket(std::uint32_t table) : table_(table) {}

    Result<void> open() { return netlink_.open({.strict = true}); }

    Result<std::set<ExportRoute>> read() {
        std::set<ExportRoute> out;
        for (const auto family : {AF_INET, AF_INET6}) {
            rtmsg header{};
            header.rtm_family = static_cast<std::uint8_t>(family);
            header.rtm_protocol = kExportProtocol;
            const auto request = start(RTM_GETROUTE, NLM_F_DUMP, header);
            const auto take = [this, &out](nlmsghdr& message) {
                if (message.nlmsg_type == RTM_NEWROUTE) add(&message, out);
            };
            const int error = netlink_.request(netlink::bytes_of(request), take).error;
            if (error != 0 && error != ENOENT)  // the table does not exist before its first route
                return fail_errno(error, fmt::format("read routing table {}", table_));
        }
        return out;
    }

    // Sends all steps for one address to the kernel in one message.
    Result<void> change(const std::vector<Step>& steps) {
        std::vector<netlink::Bytes> messages;
        for (const auto& step : steps)
            messages.push_back(netlink::bytes_of(message_of(step)));
        const auto errors = netlink_.batch(messages);
        Result<void> out;
        for (const auto& step : steps) {
            const int error = errors[static_cast<std::size_t>(&step - steps.data())];
            if (error != 0 && (step.add || error != ESRCH))
                out = fail_errno(
                    error, fmt::format("{} the route to {} with metric {} in table {}", step.add ? "add" : "remove",
                                       to_string(step.route.address), step.route.metric, table_));
        }
        return out;
    }

private:
    netlink::Message start(int type, int flags, rtmsg header) {
        header.rtm_table = table_ < 256 ? static_cast<std::uint8_t>(table_) : std::uint8_t{RT_TABLE_UNSPEC};
        auto out = netlink::make_message(type, flags, header);
        nla_put_u32(out.get(), RTA_TABLE, table_);
        return out;
    }

    netlink::Message message_of(const Step& step) {
        const auto& [address, metric] = step.route;
        const auto bytes = address.bytes();
        rtmsg header{};
        header.rtm_family = address.is_v4() ? AF_INET : AF_INET6;
        header.rtm_dst_len = address.max_prefix_length();
        header.rtm_protocol = kExportProtocol;
        header.rtm_type = RTN_BLACKHOLE;
        auto out = start(step.add ? RTM_NEWROUTE : RTM_DELROUTE, step.add ? NLM_F_CREATE | NLM_F_EXCL : 0, header);
        nla_put(out.get(), RTA_DST, static_cast<int>(bytes.size()), bytes.data());
        nla_put_u32(out.get(), RTA_PRIORITY, metric);
        return out;
    }

    // An older kernel lists the routes of all tables.
    void add(nlmsghdr* message, std::set<ExportRoute>& found) const {
        std::array<nlattr*, RTA_MAX + 1> attributes{};
        if (nlmsg_parse(message, sizeof(rtmsg), attributes.data(), RTA_MAX, nullptr) < 0) return;
        const auto* route = static_cast<const rtmsg*>(nlmsg_data(message));
        const auto* to = attributes[RTA_DST];
        const auto* table = attributes[RTA_TABLE];
        const auto* metric = attributes[RTA_PRIORITY];
        const int size = route->rtm_family == AF_INET ? 4 : 16;
        if (route->rtm_protocol != kExportProtocol || table == nullptr || nla_get_u32(table) != table_ ||
            to == nullptr || nla_len(to) != size || route->rtm_dst_len != size * 8)
            return;
        found.insert({IpAddress::from_bytes({static_cast<const std::uint8_t*>(nla_data(to)), std::size_t(size)}),
                      metric == nullptr ? 0 : nla_get_u32(metric)});
    }

    std::uint32_t table_;
    netlink::Socket netlink_;
};

}  // namespace

Result<std::set<ExportRoute>> read_export_routes(std::uint32_t table) {
    RouteSocket socket(table);
    if (auto open = socket.open(); !open) return std::unexpected(open.error());
    return socket.read();
}

Result<void> reconcile_export_routes(std::uint32_t table, const std::set<ExportRoute>& desired) {
    RouteSocket socket(table);
    if (auto open = socket.open(); !open) return open;
    const auto present = socket.read();
    if (!present) return std::unexpected(present.error());
    if (*present == desired) return {};
    std::map<IpAddress, std::vector<Step>> steps;
    for (const auto& route : *present)
        if (!desired.contains(route)) steps[route.address].push_back({route, false});
    for (const auto& route : desired)
        if (!present->contains(route)) steps[route.address].push_back({route, true});
    Result<void> out;
    for (const auto& [address, some] : steps)
        if (auto done = socket.change(some); !done && out) out = done;
    if (!out) return out;
    const auto now = socket.read();
    if (!now) return std::unexpected(now.error());
    if (*now != desired) return fail(std::errc::io_error, fmt::format("keep the routes of table {}", table));
    return {};
}

}  // namespace lvs::announce
