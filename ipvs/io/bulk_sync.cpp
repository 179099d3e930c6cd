// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>
#include <cerrno>
#include <fstream>
#include <set>
#include <thread>

#include "ipvs/sync_records.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/socket_address.hpp"

namespace lvs::ipvs {
namespace {

// Connects to the default group and port of the daemons. Loopback is off, so that our own backup daemon gets nothing.
Result<Fd> open_sync_socket(const std::string& interface) {
    const auto group = socket_address(*parse_endpoint("224.0.0.81:8848"));
    const ip_mreqn by{
        .imr_multiaddr = {}, .imr_address = {}, .imr_ifindex = static_cast<int>(interface_index(interface))};
    const int off = 0;

    Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (!socket || by.imr_ifindex == 0 ||
        ::setsockopt(socket.get(), IPPROTO_IP, IP_MULTICAST_IF, &by, sizeof by) != 0 ||
        ::setsockopt(socket.get(), IPPROTO_IP, IP_MULTICAST_LOOP, &off, sizeof off) != 0 ||
        ::connect(socket.get(), group.get(), group.size) != 0)
        return fail_errno(errno, "send connections on " + interface);
    return socket;
}

// Calls `visit` for each connection, until it returns false.
template <class Visit>
Result<void> each_connection(Visit visit) {
    std::ifstream rows("/proc/net/ip_vs_conn");
    if (!rows) return fail_errno(errno, "read /proc/net/ip_vs_conn");
    for (std::string line; std::getline(rows, line);)
        if (const auto row = proc::parse_connection(line); row && !visit(*row)) break;
    return {};
}

}  // namespace

Result<std::uint32_t> sync_all(Table table, const std::optional<SyncDaemon>& to) {
    constexpr std::uint32_t kBurst = 1024;  // records; the socket of the kernel's own daemon holds about 3,000
    const auto socket = to ? open_sync_socket(to->interface) : Fd();
    if (!socket) return std::unexpected(socket.error());

    SyncRecords records(std::move(table), static_cast<std::uint8_t>(to ? to->id : 0));
    const auto flush = [&] {
        const auto bytes = records.take();
        return !to || bytes.empty() || ::send(socket->get(), bytes.data(), bytes.size(), 0) >= 0;
    };

    std::uint32_t count = 0;
    int error = 0;
    const auto read = each_connection([&](const proc::ConnectionRow& row) {
        if (!records.add(row)) return true;
        ++count;
        if (count % kBurst == 0 && to) std::this_thread::sleep_for(std::chrono::milliseconds(1));
        if (records.is_full() && !flush()) error = errno;
        return error == 0;
    });
    if (!read) return std::unexpected(read.error());

    if (error == 0 && !flush()) error = errno;
    if (error != 0) return fail_errno(error, "send connections on " + to->interface);
    return count;
}

Result<std::vector<std::uint32_t>> sample_connections(Table table, const Sampling& sampling) {
    SyncRecords records(std::move(table), 0);
    std::set<std::uint32_t> lowest;
    const auto read = each_connection([&](const proc::ConnectionRow& row) {
        if (row.client.port == 0 || (row.protocol == "UDP" && !sampling.with_udp) || !records.add(row)) return true;
        if (records.is_full()) (void)records.take();

        const auto fingerprint = fingerprint_of(row);
        if (sampling.among.empty() || std::ranges::count(sampling.among, fingerprint) != 0) lowest.insert(fingerprint);
        if (lowest.size() > sampling.max) lowest.erase(std::prev(lowest.end()));
        return true;
    });

    if (!read) return std::unexpected(read.error());
    return std::vector(lowest.begin(), lowest.end());
}

Result<std::uint16_t> missing_connections(const std::vector<std::uint32_t>& samples) {
    LVS_ASSERT(samples.size() <= 16);
    unsigned missing = (1U << samples.size()) - 1;
    const auto read = each_connection([&](const proc::ConnectionRow& row) {
        const auto found = std::ranges::find(samples, fingerprint_of(row));
        if (found != samples.end()) missing &= ~(1U << (found - samples.begin()));
        return missing != 0;
    });
    if (!read) return std::unexpected(read.error());
    return static_cast<std::uint16_t>(missing);
}

}  // namespace lvs::ipvs
