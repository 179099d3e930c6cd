// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/announce/io/export_routes.hpp"

#include <fmt/format.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <cerrno>
#include <map>
#include <vector>

#include "lvsd/base/io/rtnetlink.hpp"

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
        std::set<ExportRoute> routes;
        for (const auto family : {AF_INET, AF_INET6}) {
            rtmsg header{};
            header.rtm_family = static_cast<std::uint8_t>(family);
            header.rtm_protocol = kExportProtocol;
            const auto request = netlink::make_message(RTM_GETROUTE, NLM_F_DUMP, header);
            nla_put_u32(request.get(), RTA_TABLE, table_);

            const auto take = [this, &routes](nlmsghdr& message) {
                if (const auto route = netlink::parse_route(message)) add(route.get(), routes);
            };
            const int error = netlink_.request(netlink::bytes_of(request), take).error;
            if (error != 0 && error != ENOENT)  // the table does not exist before its first route
                return fail_errno(error, fmt::format("read routing table {}", table_));
        }
        return routes;
    }

    // Sends all steps for one address to the kernel in one message.
    Result<void> change(const std::vector<Step>& steps) {
        std::vector<netlink::Bytes> messages;
        for (const auto& step : steps)
            messages.push_back(netlink::bytes_of(message_of(step)));
        const auto errors = netlink_.batch(messages);

        Result<void> result;
        for (const auto& step : steps) {
            const int error = errors[static_cast<std::size_t>(&step - steps.data())];
            if (error != 0 && (step.add || error != ESRCH))
                result = fail_errno(
                    error, fmt::format("{} the route to {} with metric {} in table {}", step.add ? "add" : "remove",
                                       to_string(step.route.address), step.route.metric, table_));
        }
        return result;
    }

private:
    netlink::Message message_of(const Step& step) const {
        const auto& [address, metric] = step.route;
        const auto route =
            netlink::make_route({address, address.max_prefix_length()}, RTN_BLACKHOLE, table_, kExportProtocol);
        rtnl_route_set_priority(route.get(), metric);
        if (step.add) return netlink::build(rtnl_route_build_add_request, route.get(), NLM_F_EXCL);
        return netlink::build(rtnl_route_build_del_request, route.get(), 0);
    }

    // An older kernel lists the routes of all tables.
    void add(rtnl_route* route, std::set<ExportRoute>& found) const {
        if (rtnl_route_get_protocol(route) != kExportProtocol || rtnl_route_get_table(route) != table_) return;
        const auto* to = rtnl_route_get_dst(route);
        const auto address = netlink::ip_address_of(to);
        if (address && nl_addr_get_prefixlen(to) == address->max_prefix_length())
            found.insert({*address, rtnl_route_get_priority(route)});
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

    Result<void> changed;
    for (const auto& [address, some] : steps)
        if (auto done = socket.change(some); !done && changed) changed = done;
    if (!changed) return changed;

    const auto now = socket.read();
    if (!now) return std::unexpected(now.error());
    if (*now != desired) return fail(std::errc::io_error, fmt::format("keep the routes of table {}", table));
    return {};
}

}  // namespace lvs::announce
