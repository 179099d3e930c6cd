// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>
#include <utility>

#include "lvsd/failover/witness/witness.hpp"

namespace lvs::witness {
namespace {

using heartbeat::Standing;
using heartbeat::Vote;
using model::kKernelRemoval;

// In a planned move the former master needs a moment to let go. After a failure its lease ends within seconds.
Duration pause_after(Duration waited) {
    using std::chrono::milliseconds;
    return waited > 3 * kPromise ? kRenewal : std::clamp<Duration>(waited, milliseconds(5), milliseconds(100));
}

}  // namespace

Arbiter::Arbiter(Time now, DirectorId own, const model::GrantRequest& first)
    : own_(own), promises_(now, own), lease_(own) {
    for (const auto& [address, end] : first.granted)
        inherited_.ends[address] = end == Time::max() ? now + kPromise - kKernelRemoval : end;
    grants_ = {inherited_.ends, first.withdrawals};
    on_grant_request(now, first);
}

void Arbiter::configure(Time now, std::string name, Duration ttl) {
    ttl_ = ttl;
    lease_.configure(now, std::move(name), ttl);
    for (auto& [address, end] : inherited_.ends)
        end = std::min(end, now + ttl - kKernelRemoval);
}

// ---- inputs -----------------------------------------------------------------------------------------------

void Arbiter::on_grant_request(Time now, model::GrantRequest request) {
    request_ = std::move(request);
    const auto before = std::exchange(requested_, request_.of_masters);
    for (const auto& addresses : request_.of_candidates)
        requested_.insert(addresses.begin(), addresses.end());
    if (!std::ranges::includes(before, requested_)) next_round_ = now;
    std::erase_if(withdrawn_, [this](const auto& entry) { return entry.second.number <= request_.withdrawals; });
}

void Arbiter::on_ballot(Time now, const heartbeat::Ballot& ballot, Effects& out) {
    if (ballot.director == own_) return;
    if (ballot.vote.kind == Vote::Kind::request) on_promise_request(now, ballot.director, ballot.vote, out);
    if (ballot.vote.kind == Vote::Kind::promise) promises_.on_promise(ballot.director, ballot.vote);
    if (ballot.vote.kind == Vote::Kind::release) promises_.on_release(ballot.director);
}

void Arbiter::on_promise_request(Time now, DirectorId from, const Vote& vote, Effects& out) {
    promises_.on_request(from, vote);

    std::vector<IpAddress> promised;
    for (const auto& address : vote.addresses) {
        if (vote.standing == Standing::serving) served_[address] = now;
        const bool comes_first = std::pair(standing_of(now, address), own_) > std::pair(vote.standing, from);
        if (!may_hold(address) && !(requested_.contains(address) && comes_first)) promised.push_back(address);
    }

    if (!promised.empty()) out.ballots.push_back({from, promises_.give(now, from, vote.stamp, std::move(promised))});
}

// ---- facts ------------------------------------------------------------------------------------------------

bool Arbiter::may_hold(const IpAddress& address) const {
    return grants_.ends.contains(address) || withdrawn_.contains(address);
}

bool Arbiter::is_served_elsewhere(Time now, const IpAddress& address) const {
    return served_.contains(address) || (now < lease_.answered() + kRecent && lease_.holder_of(address) != nullptr);
}

Standing Arbiter::standing_of(Time now, const IpAddress& address) const {
    if (grants_.ends.contains(address)) return Standing::serving;
    if (is_forced_) return Standing::forced;
    return now + kKernelRemoval < lease_.end_of(address) ? Standing::leased : Standing::candidate;
}

// When etcd comes back, it gives every lease a whole ttl and an election timeout, even that of a dead director. So a
// key ends a forced grant only if it outlasts that time.
bool Arbiter::may_force(Time now, const IpAddress& address) const {
    constexpr Duration kElectionAndMargin = std::chrono::seconds(3);
    if (!is_forced_ || served_.contains(address)) return false;
    const bool may_be_revived = disputed_ && now < *disputed_ + ttl_ + kElectionAndMargin;
    return !is_served_elsewhere(now, address) || (may_be_revived && grants_.ends.contains(address));
}

// A director that was removed or replaced during a cut may still serve, and nobody asks for its promise.
bool Arbiter::is_leased_to_stranger(Time now, const IpAddress& address) const {
    const auto* holder = lease_.holder_of(address);
    return holder != nullptr && !promises_.knows(holder->director) && now < lease_.answered() + kRecent + ttl_;
}

Time Arbiter::end_for(Time now, const IpAddress& address) const {
    if (!grants_.ends.contains(address) && is_leased_to_stranger(now, address) && !may_force(now, address)) return {};
    auto reason = promises_.end_of(address);
    if (now >= promises_.bound_until(address, grants_.ends.contains(address))) {
        reason = std::max(reason, lease_.end_of(address));
        if (may_force(now, address)) reason = std::max(reason, promises_.stamp() + kPromise);
    }
    return std::max(reason - kKernelRemoval, inherited_.end_of(address));
}

Arbiter::Reasons Arbiter::reasons(Time now) const {
    Reasons out{!grants_.ends.empty(), !grants_.ends.empty()};
    for (const auto& [address, end] : grants_.ends) {
        out.promise &= now + kKernelRemoval < promises_.end_of(address);
        out.lease &= now + kKernelRemoval < lease_.end_of(address);
    }
    return out;
}

// ---- the step ---------------------------------------------------------------------------------------------

void Arbiter::update(Time now, Effects& out) {
    std::erase_if(served_, [now](const auto& entry) { return now >= entry.second + kRecent; });
    std::erase_if(withdrawn_, [now](const auto& entry) { return now >= entry.second.gone; });

    const auto has_other_key = [this](const auto& grant) { return lease_.holder_of(grant.first) != nullptr; };
    if (now >= lease_.answered() + kRecent || std::ranges::none_of(grants_.ends, has_other_key))
        disputed_.reset();
    else if (!disputed_)
        disputed_ = now;

    const bool is_due = now >= next_round_;
    if (is_due) promises_.begin_round(now);
    update_grants(now);
    if (is_due) request_promises(now, out);
    update_lease(now, out);
}

void Arbiter::update_grants(Time now) {
    std::map<IpAddress, Time> ends;
    const auto has_reason = [&](const IpAddress& address) { return now < end_for(now, address); };
    for (const auto& address : request_.of_masters)
        if (has_reason(address)) ends[address] = end_for(now, address);
    for (const auto& addresses : request_.of_candidates) {
        if (!std::ranges::all_of(addresses, has_reason)) continue;
        for (const auto& address : addresses)
            ends[address] = end_for(now, address);
    }

    for (const auto& [address, end] : std::exchange(grants_.ends, ends)) {
        if (ends.contains(address)) continue;
        withdrawn_[address] = {++grants_.withdrawals, end + kKernelRemoval};
        inherited_.ends.erase(address);
    }

    for (const auto& address : requested_)
        if (!ends.contains(address)) waiting_.try_emplace(address, now);
    std::erase_if(waiting_,
                  [&](const auto& entry) { return ends.contains(entry.first) || !requested_.contains(entry.first); });
}

void Arbiter::request_promises(Time now, Effects& out) {
    std::map<Standing, std::vector<IpAddress>> by_standing;
    for (const auto& address : requested_)
        by_standing[standing_of(now, address)].push_back(address);
    for (auto& [standing, addresses] : by_standing)
        out.ballots.push_back({0, promises_.request(standing, std::move(addresses))});
    promises_.forget_old(now);

    next_round_ = now + kRenewal;
    for (const auto& [address, since] : waiting_)
        next_round_ = std::min(next_round_, now + pause_after(now - since));
    for (const auto& [address, end] : inherited_.ends)  // the cluster link is just coming up
        if (grants_.end_of(address) == end) next_round_ = std::min(next_round_, now + pause_after(kRenewal));
}

// A candidate leaves the lease to a director that serves by its promise, so that this one can keep serving after a cut.
void Arbiter::update_lease(Time now, Effects& out) {
    Addresses granted;
    for (const auto& [address, end] : grants_.ends)
        granted.insert(address);
    for (const auto& [address, withdrawal] : withdrawn_)
        granted.insert(address);

    const auto is_free = [&](const IpAddress& address) {
        const bool is_promised = served_.contains(address) && now < promises_.bound_until(address, true);
        return !is_promised && lease_.holder_of(address) == nullptr;
    };
    auto wanted = granted;
    for (const auto& address : request_.of_masters)
        if (is_free(address)) wanted.insert(address);
    for (const auto& addresses : request_.of_candidates)
        if (std::ranges::all_of(addresses, is_free)) wanted.insert(addresses.begin(), addresses.end());

    if (auto request = lease_.update(promises_.stamp(), wanted, granted)) out.request = std::move(request);
}

}  // namespace lvs::witness
