// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/address_conflicts.hpp"

#include <algorithm>

#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

// These intervals hold for all addresses together, because switches with ARP inspection limit the rate of a port.
constexpr Duration kProbeInterval = std::chrono::seconds(1);
constexpr Duration kRivalProbeInterval = std::chrono::milliseconds(500);
constexpr Duration kShortestSweep = std::chrono::seconds(5);  // over all addresses
constexpr int kMaxUnanswered = 4;
// A director that takes over announces the address at once. Its ARP can arrive before our new role is known here.
constexpr Duration kRoleDelay = std::chrono::milliseconds(250);
constexpr Duration kSettled = std::chrono::seconds(3);       // until then the last master may still have the addresses
constexpr Duration kReportAgain = std::chrono::minutes(10);  // between warnings about one host and address
constexpr std::size_t kMaxRivals = 1024;                     // a host can use any number of MAC addresses

}  // namespace

void AddressConflicts::configure(const model::Config& config) {
    addresses_.clear();
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                if (each.address.is_v4())
                    addresses_[each.address] = {router.name, each.device.empty() ? router.interface : each.device,
                                                vrrp::virtual_mac(Family::ipv4, router.vrid)};
}

void AddressConflicts::set_masters(Time now, const std::set<std::string>& routers) {
    std::erase_if(masters_, [&routers](const auto& entry) { return !routers.contains(entry.first); });
    for (const auto& router : routers)
        masters_.try_emplace(router, now);
}

const AddressConflicts::Address* AddressConflicts::held(Time now, const IpAddress& address) const {
    const auto ours = addresses_.find(address);
    if (ours == addresses_.end()) return nullptr;
    const auto master = masters_.find(ours->second.router);
    return master != masters_.end() && now - master->second >= kSettled ? &ours->second : nullptr;
}

const AddressConflicts::Address* AddressConflicts::contested(Time now, const vrrp::ArpSender& sender) const {
    const auto* ours = held(now, sender.address);
    return ours && sender.mac != ours->mac ? ours : nullptr;
}

bool AddressConflicts::is_new_rival(Time now, const vrrp::ArpSender& sender) const {
    return contested(now, sender) && !rivals_.contains({sender.address, sender.mac});
}

bool AddressConflicts::on_arp(Time now, const vrrp::ArpSender& sender) {
    const auto* ours = contested(now, sender);
    if (!ours) return false;
    auto& conflict = conflicts_[ours->router];
    conflict = {.address = sender.address,
                .has_replied = sender.is_reply || (conflict.has_replied && conflict.address == sender.address),
                .next_probe = now + kRivalProbeInterval};
    if (rivals_.size() < kMaxRivals) rivals_.try_emplace({sender.address, sender.mac}, Rival{now});
    return true;
}

AddressConflicts::Effects AddressConflicts::step(Time now) {
    Effects out;
    if (now >= next_probe_) probe_next_address(now, out);
    report_rivals(now, out);
    follow_next_conflict(now, out);
    return out;
}

Time AddressConflicts::deadline() const {
    auto due = next_probe_;
    for (const auto& [key, rival] : rivals_)
        if (!rival.is_reported) due = std::min(due, rival.seen + kRoleDelay);
    for (const auto& [router, conflict] : conflicts_)
        due = std::min(due, std::max(conflict.next_probe, next_rival_probe_));
    return due;
}

std::string AddressConflicts::describe() const {
    for (const auto& [router, conflict] : conflicts_)
        if (conflict.has_replied && masters_.contains(router))
            return "it answers ARP for " + to_string(conflict.address) + " of " + router;
    return {};
}

void AddressConflicts::probe_next_address(Time now, Effects& out) {
    const auto count = std::max<Duration::rep>(std::ssize(addresses_), 1);
    next_probe_ = now + std::max(kProbeInterval, kShortestSweep / count);

    auto next = last_probed_ ? addresses_.upper_bound(*last_probed_) : addresses_.begin();
    for (std::size_t i = 0; i < addresses_.size(); ++i, ++next) {
        if (next == addresses_.end()) next = addresses_.begin();
        if (!held(now, next->first)) continue;
        last_probed_ = next->first;
        out.probes.push_back({next->second.interface, next->first});
        return;
    }
}

void AddressConflicts::report_rivals(Time now, Effects& out) {
    std::erase_if(rivals_, [&](const auto& entry) {
        return entry.second.is_reported ? now - entry.second.seen >= kReportAgain : !held(now, entry.first.first);
    });
    for (auto& [key, rival] : rivals_) {
        if (rival.is_reported || now - rival.seen < kRoleDelay) continue;
        rival.is_reported = true;
        const auto& ours = addresses_.at(key.first);
        out.events.push_back(conflict_event(ours.router, ours.interface, key.first, key.second));
    }
}

// The conflicts take turns.
void AddressConflicts::follow_next_conflict(Time now, Effects& out) {
    std::erase_if(conflicts_, [&](const auto& entry) { return !held(now, entry.second.address); });
    const auto next =
        std::ranges::min_element(conflicts_, {}, [](const auto& entry) { return entry.second.next_probe; });
    if (next == conflicts_.end() || now < std::max(next->second.next_probe, next_rival_probe_)) return;

    next_rival_probe_ = now + kRivalProbeInterval;
    if (!follow(now, next->second, out)) conflicts_.erase(next);
}

bool AddressConflicts::follow(Time now, Conflict& conflict, Effects& out) {
    const auto* ours = &addresses_.at(conflict.address);
    if (conflict.unanswered++ < kMaxUnanswered) {
        out.probes.push_back({ours->interface, conflict.address});
        conflict.next_probe = now + kRivalProbeInterval;
        return true;
    }

    out.garps.push_back(ours->router);
    if (!conflict.has_replied) return false;
    out.events.push_back(conflict_end_event(ours->router, conflict.address));

    // If another address of the router is still in conflict, its next ARP packet is reported again.
    std::erase_if(rivals_, [&](const auto& entry) {
        const auto* other = held(now, entry.first.first);
        return other && other->router == ours->router;
    });
    return false;
}

}  // namespace lvs::director
