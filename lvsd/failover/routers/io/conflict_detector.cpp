// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/io/conflict_detector.hpp"

#include "lvsd/base/io/runtime.hpp"

namespace lvs::director {
namespace {

constexpr std::size_t kArpPacketsAtOnce = 64;

}  // namespace

ConflictDetector::ConflictDetector(asio::io_context& loop, Emit emit, GarpSender send_garp)
    : emit_(std::move(emit)), send_garp_(std::move(send_garp)), readable_(loop), timer_(loop) {}

void ConflictDetector::set_masters(const std::set<std::string>& routers) {
    conflicts_.set_masters(monotonic_now(), routers);
    if (routers.empty() || is_running_) return;
    is_running_ = true;

    if (!socket_.open()) return;  // without CAP_NET_RAW there is no VRRP either, which is reported
    LVS_ASSERT(readable_.borrow(socket_.fd()));
    listen();
    step();
}

void ConflictDetector::stop() {
    timer_.cancel();
    readable_.close();
}

void ConflictDetector::listen() {
    readable_.await_readable([this] {
        const auto now = monotonic_now();
        bool is_contested = false;
        for (std::size_t i = 0; i < kArpPacketsAtOnce; ++i) {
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
    const auto now = monotonic_now();
    auto effects = conflicts_.step(now);
    timer_.start(conflicts_.deadline() - now, [this] { step(); });

    for (const auto& probe : effects.probes)
        socket_.ask(probe.interface, probe.address);
    for (const auto& router : effects.garps)
        send_garp_(router);
    for (auto& event : effects.events)
        emit_(std::move(event));
}

}  // namespace lvs::director
