// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/promises.hpp"

#include <algorithm>
#include <ranges>

namespace lvs::witness {

void Promises::begin_round(Time now) {
    stamp_ = std::max(now, stamp_ + Duration(1));
    recent_stamps_.insert(stamp_);
    recent_stamps_.erase(recent_stamps_.begin(), recent_stamps_.lower_bound(stamp_ - kPromise));
}

heartbeat::Vote Promises::request(heartbeat::Standing standing, std::vector<IpAddress> addresses) const {
    return {.kind = heartbeat::Vote::Kind::request,
            .stamp = stamp_.time_since_epoch(),
            .standing = standing,
            .addresses = std::move(addresses),
            .directors = {others_.begin(), others_.end()}};
}

void Promises::forget_received(const IpAddress& address) {
    auto& entry = entries_[address];
    entry.received.clear();
    entry.end = {};
    entry.void_stamp = stamp_;
}

heartbeat::Vote Promises::give(Time now, DirectorId to, Duration stamp, std::vector<IpAddress> addresses) {
    for (const auto& address : addresses) {
        forget_received(address);
        auto& given = entries_[address].given[to];
        given = {.end = now + kPromise, .stamp = std::max(given.stamp, stamp)};
    }
    return {.kind = heartbeat::Vote::Kind::promise,
            .stamp = stamp,
            .addresses = std::move(addresses),
            .directors = {others_.begin(), others_.end()}};
}

// A director that was restored from a snapshot may not know every member, so the others' lists count, too.
std::set<DirectorId> Promises::voters() const {
    auto out = others_;
    for (const auto& [director, known] : known_to_)
        if (others_.contains(director)) out.insert(known.begin(), known.end());
    out.erase(own_);
    return out;
}

void Promises::on_promise(DirectorId from, const heartbeat::Vote& promise) {
    const Time stamp(promise.stamp);
    if (!others_.contains(from) || !recent_stamps_.contains(stamp)) return;

    known_to_[from] = promise.directors;
    const auto all = voters();
    for (const auto& address : promise.addresses) {
        auto& entry = entries_[address];
        if (stamp <= entry.void_stamp) continue;
        entry.given.erase(from);
        entry.received[from] = std::max(entry.received[from], stamp + kPromise);

        auto end = Time::max();
        for (const auto voter : all)
            end = std::min(end, entry.received[voter]);
        entry.end = std::max(entry.end, end);
    }
}

heartbeat::Vote Promises::waive(std::vector<IpAddress> addresses) {
    for (const auto& address : addresses)
        forget_received(address);
    return {
        .kind = heartbeat::Vote::Kind::waiver, .stamp = stamp_.time_since_epoch(), .addresses = std::move(addresses)};
}

void Promises::on_waiver(DirectorId from, const heartbeat::Vote& waiver) {
    const auto is_waived = [&](const auto& given) { return given.first == from && given.second.stamp <= waiver.stamp; };
    for (const auto& address : waiver.addresses)
        if (entries_.contains(address)) std::erase_if(entries_[address].given, is_waived);
}

void Promises::on_release(DirectorId from) {
    stopped_.insert(from);
    for (auto& [address, entry] : entries_)
        entry.given.erase(from);
}

void Promises::forget_old(Time now) {
    const auto is_over = [now](Time end) { return end <= now; };
    std::erase_if(entries_, [&](const auto& each) {
        const auto& entry = each.second;
        return entry.void_stamp + kPromise < stamp_ &&
               std::ranges::all_of(entry.given | std::views::values, is_over, &Given::end) &&
               std::ranges::all_of(entry.received | std::views::values, is_over);
    });
}

Time Promises::end_of(const IpAddress& address) const {
    const auto found = entries_.find(address);
    return found == entries_.end() ? Time{} : found->second.end;
}

// A director forgets the promises of our former process when it stops, or when it promises the address to this one.
bool Promises::are_former_promises_void(const IpAddress& address) const {
    const auto entry = entries_.find(address);
    const auto has_forgotten = [&](DirectorId voter) {
        if (stopped_.contains(voter)) return known_to_.contains(voter);  // otherwise voters() may lack one
        if (entry == entries_.end()) return false;
        const auto promise = entry->second.received.find(voter);
        return promise != entry->second.received.end() && promise->second != Time{};
    };
    return !stopped_.empty() && !others_.empty() && std::ranges::all_of(voters(), has_forgotten);
}

Time Promises::bound_until(const IpAddress& address, bool is_held) const {
    auto out = is_held || are_former_promises_void(address) ? Time{} : started_ + kPromise;
    if (const auto found = entries_.find(address); found != entries_.end())
        for (const auto& [director, given] : found->second.given)
            out = std::max(out, given.end);
    return out;
}

}  // namespace lvs::witness
