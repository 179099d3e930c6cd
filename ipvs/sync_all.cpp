// SPDX-License-Identifier: GPL-2.0-or-later
#include <net/if.h>

#include <cerrno>
#include <fstream>
#include <thread>

#include "ipvs/sync_records.hpp"
#include "lvsd/runtime/fd.hpp"
#include "lvsd/runtime/socket_address.hpp"

namespace lvs::ipvs {
namespace {

// Connects to the default group and port of the daemons. Loopback is off, so that our own backup daemon gets nothing.
Result<Fd> open_sync_socket(const std::string& interface) {
    const auto group = socket_address(*parse_endpoint("224.0.0.81:8848"));
    const ip_mreqn by{
        .imr_multiaddr = {}, .imr_address = {}, .imr_ifindex = static_cast<int>(if_nametoindex(interface.c_str()))};
    const int off = 0;
    Fd out(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (!out || by.imr_ifindex == 0 || ::setsockopt(out.get(), IPPROTO_IP, IP_MULTICAST_IF, &by, sizeof by) != 0 ||
        ::setsockopt(out.get(), IPPROTO_IP, IP_MULTICAST_LOOP, &off, sizeof off) != 0 ||
        ::connect(out.get(), group.get(), group.size) != 0)
        return fail_errno(errno, "send connections on " + interface);
    return out;
}

}  // namespace

Result<std::uint32_t> sync_all(Table table, const std::optional<SyncDaemon>& to) {
    constexpr std::uint32_t kBurst = 1024;  // records; the socket of the kernel's own daemon holds about 3,000
    const auto socket = to ? open_sync_socket(to->interface) : Fd();
    if (!socket) return std::unexpected(socket.error());
    std::ifstream rows("/proc/net/ip_vs_conn");
    if (!rows) return fail_errno(errno, "read /proc/net/ip_vs_conn");
    SyncRecords records(std::move(table), static_cast<std::uint8_t>(to ? to->id : 0));
    const auto flush = [&] {
        const auto bytes = records.take();
        return !to || bytes.empty() || ::send(socket->get(), bytes.data(), bytes.size(), 0) >= 0;
    };
    std::uint32_t count = 0;
    bool is_sent = true;
    for (std::string line; is_sent && std::getline(rows, line);) {
        const auto row = proc::parse_connection(line);
        if (!row || !records.add(*row)) continue;
        if (++count % kBurst == 0 && to) std::this_thread::sleep_for(std::chrono::milliseconds(1));
        if (records.is_full()) is_sent = flush();
    }
    if (!is_sent || !flush()) return fail_errno(errno, "send connections on " + to->interface);
    return count;
}

}  // namespace lvs::ipvs
