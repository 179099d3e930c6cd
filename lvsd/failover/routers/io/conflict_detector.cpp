// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/io/conflict_detector.hpp"

#include <unistd.h>

#include "lvsd/base/io/runtime.hpp"

namespace lvs::director {
namespace {

constexpr std::size_t kClaimsAtOnce = 64;

}  // namespace

ConflictDetector::ConflictDetector(asio::io_context& loop, Emit emit, GarpSender send_garp)
    : emit_(std::move(emit)), send_garp_(std::move(send_garp)), readable_(loop), timer_(loop) {}

void ConflictDetector::set_masters(const std::set<std::string>& routers) {
    conflicts_.set_masters(monotonic_now(), routers);
    if (routers.empty() || std::exchange(is_running_, true)) return;
    if (!socket_.open()) return;  // without CAP_NET_RAW there is no VRRP either, which is reported
    readable_.assign(::dup(socket_.fd()));
    listen();
    step();
}

void ConflictDetector::stop() {
    timer_.cancel();
    if (readable_.is_open()) readable_.close();
}

void ConflictDetector::listen() {
    readable_.async_wait(asio::posix::stream_descriptor::wait_read, [this](error_code error) {
        if (error) return;
        const auto now = monotonic_now();
        bool is_contested = false;
        for (std::size_t i = 0; i < kClaimsAtOnce; ++i) {
            const auto received = socket_.next();
            if (!received) break;
            const auto& sender = received->sender;
            if (conflicts_.is_new_rival(now, sender) && vrrp::is_own_mac(sender.mac)) continue;
            if (conflicts_.on_arp(now, sender)) is_contested = true;
        }
        listen();
        if (is_contested) step();
    });
}

void ConflictDetector::step() {
    if (!readable_.is_open()) return;  // the handler was queued before stop()
    const auto now = monotonic_now();
    auto effects = conflicts_.step(now);
    timer_.expires_after(conflicts_.deadline() - now);
    timer_.async_wait([this](error_code error) {
        if (!error) step();
    });
    for (const auto& probe : effects.probes)
        socket_.ask(probe.interface, probe.address);
    for (const auto& router : effects.garps)
        send_garp_(router);
    for (auto& event : effects.events)
        emit_(std::move(event));
}

}  // namespace lvs::director
