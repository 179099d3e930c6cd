// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/address_conflicts.hpp"

#include <fmt/format.h>
#include <unistd.h>
#include <memory>

#include "lvsd/base/messages.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::director {
namespace {

constexpr Duration kAskEvery = std::chrono::seconds(5);
constexpr Duration kAskRivalEvery = std::chrono::milliseconds(500);
constexpr int kMostUnanswered = 4;      // then the conflict is over
constexpr std::size_t kAskAtOnce = 64;  // addresses
constexpr Duration kRoleDelay = std::chrono::milliseconds(250);
constexpr Duration kSettled = std::chrono::seconds(3);       // until then the last master may still have the addresses
constexpr Duration kReportAgain = std::chrono::minutes(10);  // between warnings about one host and address
constexpr std::size_t kMostTold = 1024;                      // a host can claim with any number of MAC addresses
constexpr std::size_t kClaimsAtOnce = 64;

std::string to_text(const vrrp::Mac& mac) {
    return fmt::format("{:02x}", fmt::join(mac, ":"));
}

events::Event conflict_event(const std::string& router, Level level, std::string message, events::Details details) {
    auto event = events::daemon_event(ev::address_conflict, level, std::move(message), std::move(details));
    event.subject = events::Subject::router;
    event.object = router;
    return event;
}

}  // namespace

AddressConflictDetector::AddressConflictDetector(asio::io_context& loop, Emit emit, GarpSender send_garp)
    : emit_(std::move(emit)), send_garp_(std::move(send_garp)), readable_(loop), timer_(loop), conflict_timer_(loop) {}

void AddressConflictDetector::configure(const model::Config& config) {
    addresses_.clear();
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                if (each.address.is_v4())
                    addresses_[each.address] = {router.name, each.device.empty() ? router.interface : each.device,
                                                vrrp::virtual_mac(Family::ipv4, router.vrid)};
}

void AddressConflictDetector::set_masters(const std::set<std::string>& routers) {
    std::erase_if(masters_, [&routers](const auto& entry) { return !routers.contains(entry.first); });
    for (const auto& router : routers)
        masters_.try_emplace(router, monotonic_now());
    if (routers.empty() || std::exchange(is_running_, true)) return;
    if (!socket_.open()) return;  // without CAP_NET_RAW there is no VRRP either, which is reported
    readable_.assign(::dup(socket_.fd()));
    listen();
    ask();
}

void AddressConflictDetector::stop() {
    timer_.cancel();
    conflict_timer_.cancel();
    if (readable_.is_open()) readable_.close();
}

bool AddressConflictDetector::is_held(const Address& address) const {
    const auto master = masters_.find(address.router);
    return master != masters_.end() && monotonic_now() - master->second >= kSettled;
}

// Probes the addresses in batches, so that ten thousand addresses cause no ARP flood.
void AddressConflictDetector::ask() {
    auto next = asked_ ? addresses_.upper_bound(*asked_) : addresses_.begin();
    for (std::size_t i = 0; i < std::min(kAskAtOnce, addresses_.size()); ++i, ++next) {
        if (next == addresses_.end()) next = addresses_.begin();
        asked_ = next->first;
        if (is_held(next->second)) socket_.ask(next->second.interface, next->first);
    }
    timer_.expires_after(kAskEvery);
    timer_.async_wait([this](error_code error) {
        if (!error) ask();
    });
}

void AddressConflictDetector::note_conflict(const std::string& router, const IpAddress& address) {
    const bool is_first = conflicts_.empty();
    conflicts_[router] = {address};
    if (is_first) follow_conflicts();
}

void AddressConflictDetector::follow_conflicts() {
    conflict_timer_.expires_after(kAskRivalEvery);
    conflict_timer_.async_wait([this](error_code error) {
        if (error) return;
        for (const auto& [router, conflict] : std::exchange(conflicts_, {})) {
            const auto ours = addresses_.find(conflict.address);
            if (ours == addresses_.end() || !is_held(ours->second)) continue;
            if (conflict.unanswered == kMostUnanswered) {
                settle(ours->second.router, conflict.address);
                continue;
            }
            socket_.ask(ours->second.interface, conflict.address);
            conflicts_[router] = {conflict.address, conflict.unanswered + 1};
        }
        if (!conflicts_.empty()) follow_conflicts();
    });
}

// If another address of the router is still in conflict, its next claim is reported again.
void AddressConflictDetector::settle(const std::string& router, const IpAddress& address) {
    send_garp_(router);
    std::erase_if(reported_, [&](const auto& entry) {
        const auto ours = addresses_.find(entry.first.first);
        return ours == addresses_.end() || ours->second.router == router;
    });
    auto event = conflict_event(router, Level::notice,
                                fmt::format("the other host no longer has the virtual address {}", to_string(address)),
                                {{"router", router}, {"address", to_string(address)}});
    event.to = "settled";
    emit_(std::move(event));
}

void AddressConflictDetector::listen() {
    readable_.async_wait(asio::posix::stream_descriptor::wait_read, [this](error_code error) {
        if (error) return;
        for (std::size_t i = 0; i < kClaimsAtOnce; ++i) {
            const auto received = socket_.next();
            if (!received) break;
            on_claim(*received);
        }
        listen();
    });
}

void AddressConflictDetector::on_claim(const vrrp::ArpProbeSocket::Received& received) {
    const auto& [address, mac] = received.claim;
    const auto ours = addresses_.find(address);
    if (ours == addresses_.end() || mac == ours->second.mac || !is_held(ours->second)) return;
    const auto now = monotonic_now();
    const auto told = reported_.find({address, mac});
    if (told == reported_.end() && vrrp::is_own_mac(mac)) return;
    note_conflict(ours->second.router, address);
    if (told != reported_.end() && now - told->second < kReportAgain) return;
    if (reported_.size() >= kMostTold) reported_.clear();
    reported_[{address, mac}] = now;
    const auto& [router, interface, virtual_mac] = ours->second;
    auto event = conflict_event(
        router, Level::warning,
        fmt::format("another host with MAC address {} also has the virtual address {}", to_text(mac),
                    to_string(address)),
        {{"router", router}, {"address", to_string(address)}, {"interface", interface}, {"mac", to_text(mac)}});
    // A director that takes over announces the address at once. Its claim can arrive before our new role is known here.
    const auto pause = std::make_shared<asio::steady_timer>(timer_.get_executor(), kRoleDelay);
    pause->async_wait([this, pause, claim = std::pair(address, mac), event = std::move(event)](error_code) {
        const auto still = addresses_.find(claim.first);
        still != addresses_.end() && is_held(still->second) ? emit_(event) : (void)reported_.erase(claim);
    });
}

}  // namespace lvs::director
