// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/announce/io/export_routes.hpp"

#include <fmt/format.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "lvsd/runtime/fd.hpp"

namespace lvs::announce {
namespace {

using Message = std::unique_ptr<nl_msg, Freer<nlmsg_free>>;

struct Step {
    SignalRoute route;
    bool add = false;
};

// The kernel answers a request before send() returns, so nothing here waits.
class RouteSocket {
public:
    explicit RouteSocket(std::uint32_t table) : table_(table) {}

    Result<void> open() {
        fd_ = Fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
        if (!fd_) return fail_errno(errno, "open a netlink socket");
        // The kernel then picks the routes of this table and protocol.
        const int on = 1;
        ::setsockopt(fd_.get(), SOL_NETLINK, NETLINK_GET_STRICT_CHK, &on, sizeof on);
        return {};
    }

    Result<std::set<SignalRoute>> read() {
        std::set<SignalRoute> out;
        for (const auto family : {AF_INET, AF_INET6}) {
            rtmsg header{};
            header.rtm_family = static_cast<std::uint8_t>(family);
            header.rtm_protocol = kSignalProtocol;
            const auto request = start(RTM_GETROUTE, NLM_F_DUMP, header);
            auto* message = nlmsg_hdr(request.get());
            message->nlmsg_seq = ++serial_;
            message->nlmsg_pid = 0;
            const bool is_sent = ::send(fd_.get(), message, message->nlmsg_len, 0) >= 0;
            const int error = is_sent ? answer(serial_, &out) : errno;
            if (error != 0 && error != ENOENT)  // the table does not exist before its first route
                return fail_errno(error, fmt::format("read routing table {}", table_));
        }
        return out;
    }

    // Sends all steps for one address to the kernel in one message.
    Result<void> change(const std::vector<Step>& steps) {
        std::vector<std::uint8_t> request;
        const auto first = serial_ + 1;
        for (const auto& step : steps) {
            const auto message = message_of(step);
            auto* header = nlmsg_hdr(message.get());
            header->nlmsg_seq = ++serial_;
            header->nlmsg_pid = 0;
            const auto* begin = reinterpret_cast<const std::uint8_t*>(header);
            request.insert(request.end(), begin, begin + header->nlmsg_len);
            request.resize(NLMSG_ALIGN(request.size()));
        }
        if (::send(fd_.get(), request.data(), request.size(), 0) < 0) return fail_errno(errno, "change routes");
        Result<void> out;
        for (const auto& step : steps) {
            const int error = answer(first + static_cast<std::uint32_t>(&step - steps.data()), nullptr);
            if (error != 0 && (step.add || error != ESRCH))
                out = fail_errno(
                    error, fmt::format("{} the route to {} with metric {} in table {}", step.add ? "add" : "remove",
                                       to_string(step.route.address), step.route.metric, table_));
        }
        return out;
    }

private:
    Message start(int type, int flags, rtmsg header) {
        header.rtm_table = table_ < 256 ? static_cast<std::uint8_t>(table_) : std::uint8_t{RT_TABLE_UNSPEC};
        Message out(nlmsg_alloc_simple(type, flags | NLM_F_REQUEST));
        LVS_ASSERT(out != nullptr);
        LVS_ASSERT(nlmsg_append(out.get(), &header, sizeof header, NLMSG_ALIGNTO) == 0);
        nla_put_u32(out.get(), RTA_TABLE, table_);
        return out;
    }

    Message message_of(const Step& step) {
        const auto& [address, metric] = step.route;
        const auto bytes = address.bytes();
        rtmsg header{};
        header.rtm_family = address.is_v4() ? AF_INET : AF_INET6;
        header.rtm_dst_len = address.max_prefix_length();
        header.rtm_protocol = kSignalProtocol;
        header.rtm_type = RTN_BLACKHOLE;
        auto out = start(step.add ? RTM_NEWROUTE : RTM_DELROUTE,
                         step.add ? NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL : NLM_F_ACK, header);
        nla_put(out.get(), RTA_DST, static_cast<int>(bytes.size()), bytes.data());
        nla_put_u32(out.get(), RTA_PRIORITY, metric);
        return out;
    }

    // Returns the errno of the answer to that request; 0: it went well.
    int answer(std::uint32_t serial, std::set<SignalRoute>* found) {
        for (;;) {
            const auto size = ::recv(fd_.get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT);
            if (size <= 0) return size == 0 ? EPIPE : errno;
            if (const auto end = take(serial, static_cast<int>(size), found)) return *end;
        }
    }

    std::optional<int> take(std::uint32_t serial, int left, std::set<SignalRoute>* found) {
        for (auto* message = reinterpret_cast<nlmsghdr*>(buffer_.data()); nlmsg_ok(message, left);
             message = nlmsg_next(message, &left)) {
            if (message->nlmsg_seq != serial) continue;
            if (message->nlmsg_type == NLMSG_DONE || message->nlmsg_type == NLMSG_ERROR)
                return nlmsg_datalen(message) >= 4 ? -*static_cast<int*>(nlmsg_data(message)) : 0;
            if (message->nlmsg_type == RTM_NEWROUTE && found != nullptr) add(message, *found);
        }
        return std::nullopt;
    }

    // An older kernel lists the routes of all tables.
    void add(nlmsghdr* message, std::set<SignalRoute>& found) const {
        std::array<nlattr*, RTA_MAX + 1> attributes{};
        if (nlmsg_parse(message, sizeof(rtmsg), attributes.data(), RTA_MAX, nullptr) < 0) return;
        const auto* route = static_cast<const rtmsg*>(nlmsg_data(message));
        const auto* to = attributes[RTA_DST];
        const auto* table = attributes[RTA_TABLE];
        const auto* metric = attributes[RTA_PRIORITY];
        const int size = route->rtm_family == AF_INET ? 4 : 16;
        if (route->rtm_protocol != kSignalProtocol || table == nullptr || nla_get_u32(table) != table_ ||
            to == nullptr || nla_len(to) != size || route->rtm_dst_len != size * 8)
            return;
        found.insert({IpAddress::from_bytes({static_cast<const std::uint8_t*>(nla_data(to)), std::size_t(size)}),
                      metric == nullptr ? 0 : nla_get_u32(metric)});
    }

    std::uint32_t table_;
    Fd fd_;
    std::uint32_t serial_ = 0;
    alignas(nlmsghdr) std::array<std::uint8_t, 32768> buffer_{};
};

}  // namespace

Result<std::set<SignalRoute>> read_signal_routes(std::uint32_t table) {
    RouteSocket socket(table);
    if (auto open = socket.open(); !open) return std::unexpected(open.error());
    return socket.read();
}

Result<void> keep_signal_routes(std::uint32_t table, const std::set<SignalRoute>& desired) {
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
