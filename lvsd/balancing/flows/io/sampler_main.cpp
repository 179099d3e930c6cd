// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-sampler: reads the headers of the clients' packets without privileges, and reports their flows (flow.hpp).
#include <linux/if_packet.h>
#include <poll.h>

#include <functional>

#include "lvsd/balancing/flows/flow_table.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/sandbox.hpp"

namespace lvs::flows {
namespace {

using namespace std::chrono_literals;

// A wake-up costs more than many packets, so they are read in batches.
constexpr Duration kBatchInterval = 50ms;
constexpr Duration kHeartbeatInterval = 1s;

// With -1 for `socket`, it only sleeps.
void await_packet(int socket, Duration longest) {
    pollfd wanted{.fd = socket, .events = POLLIN, .revents = 0};
    ::poll(&wanted, 1,
           static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(std::max(longest, Duration{})).count()));
}

void read_batch(int socket, FlowTable& table) {
    const auto now = monotonic_now();
    for (std::size_t count = 0; count < kMaxPackets && !table.is_full(); ++count) {
        std::array<std::uint8_t, 128> buffer{};
        sockaddr_ll origin{};
        socklen_t length = sizeof origin;
        const auto size =
            ::recvfrom(socket, buffer.data(), buffer.size(), 0, reinterpret_cast<sockaddr*>(&origin), &length);
        if (size < 0) return;

        const auto packet = parse_packet(std::span(buffer).first(static_cast<std::size_t>(size)));
        if (!packet)
            table.on_other();
        else if (origin.sll_pkttype == PACKET_OUTGOING)
            table.on_sent(*packet);
        else
            table.on_received(now, *packet);
    }
}

bool has_lost_packets(int socket) {
    tpacket_stats statistics{};
    socklen_t length = sizeof statistics;
    return ::getsockopt(socket, SOL_PACKET, PACKET_STATISTICS, &statistics, &length) != 0 || statistics.tp_drops != 0;
}

Sample take_sample(const Request& request, int socket, DaemonLink<Protocol>& link) {
    auto now = monotonic_now();
    const auto end = now + request.length;
    auto next_heartbeat = now + kHeartbeatInterval;
    FlowTable table(now, request);

    bool is_whole = true;
    while (now < end && is_whole && !table.is_full() && !link.is_closed()) {
        await_packet(socket, std::min(end, next_heartbeat) - now);
        read_batch(socket, table);
        is_whole = !has_lost_packets(socket);
        now = monotonic_now();

        if (now >= next_heartbeat) {
            link.send_heartbeat();
            next_heartbeat = now + kHeartbeatInterval;
        }
        if (is_whole && !table.is_full() && now < end) await_packet(-1, kBatchInterval);
    }

    // A lost packet may be the one that shows a success.
    auto sample = table.sample(now);
    if (!is_whole) std::erase_if(sample.flows, std::mem_fn(&Flow::has_failed));
    return sample;
}

Result<void> confine_and_serve(const WorkerArguments& arguments) {
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    if (auto installed = install_seccomp(Sandbox::sampler); !installed) return installed;

    DaemonLink<Protocol> link;
    link.send_hello();
    while (auto received = link.receive_waiting()) {
        if (received->fds.size() != 1) return fail(std::errc::bad_message, "a request without a socket");

        const auto sample = take_sample(std::get<Request>(received->command), received->fds.front().get(), link);
        received->fds.clear();
        link.send_waiting(sample);
    }
    return {};
}

}  // namespace
}  // namespace lvs::flows

int main(int argc, char** argv) {
    lvs::worker_main("lvsd-sampler", argc, argv, lvs::flows::confine_and_serve);
}
