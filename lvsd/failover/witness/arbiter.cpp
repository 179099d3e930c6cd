// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>
#include <utility>

#include "lvsd/failover/witness/witness.hpp"

namespace lvs::witness {
namespace {

using heartbeat::Standing;
using heartbeat::Vote;
using model::kKernelRemoval;

constexpr Duration kHurry = std::chrono::milliseconds(100);  // between two rounds, while a grant is missing or short
constexpr Duration kShortGrant = std::chrono::milliseconds(1200);  // more than one renewal has failed

// The key of a master is challenged if for this long it has not said that it renews its lease. Then the default ttl ends
// together with the last promise, and a failover waits only once.
constexpr Duration kOverdue = std::chrono::milliseconds(700);

// In a planned move the former master needs a moment to let go. After a failure its lease ends within seconds.
Duration pause_after(Duration waited) {
    return waited > 3 * kPromise ? kRenewal : std::clamp<Duration>(waited, std::chrono::milliseconds(5), kHurry);
}

}  // namespace

Arbiter::Arbiter(Time now, Settings first)
    : promises_(now, first.own),
      lease_(KeyId{first.own, static_cast<std::uint64_t>(now.time_since_epoch().count())}),
      accompanied_(now) {
    for (const auto& [address, end] : first.request.granted)
        inherited_.ends[address] = end == Time::max() ? now + kPromise - kKernelRemoval : end;
    grants_ = {inherited_.ends, first.request.withdrawals};
    configure(now, std::move(first));
}

// ---- inputs -----------------------------------------------------------------------------------------------

void Arbiter::configure(Time now, Settings settings) {
    settings_ = std::move(settings);
    promises_.set_directors(settings_.others);
    on_grant_request(now, settings_.request);
}

void Arbiter::on_grant_request(Time now, model::GrantRequest request) {
    const auto before = std::exchange(requested_, request.of_masters);
    for (const auto& addresses : request.of_candidates)
        requested_.insert(addresses.begin(), addresses.end());
    if (!std::ranges::includes(before, requested_)) next_round_ = now;

    std::erase_if(withdrawn_, [&request](const auto& entry) { return entry.second.number <= request.withdrawals; });
    settings_.request = std::move(request);
}

void Arbiter::on_ballot(Time now, const heartbeat::Ballot& ballot, Effects& out) {
    if (ballot.director == settings_.own) return;
    if (ballot.vote.kind == Vote::Kind::request) on_promise_request(now, ballot.director, ballot.vote, out);
    if (ballot.vote.kind == Vote::Kind::promise) promises_.on_promise(ballot.director, ballot.vote);
    if (ballot.vote.kind == Vote::Kind::waiver) promises_.on_waiver(ballot.director, ballot.vote);
    if (ballot.vote.kind == Vote::Kind::release) promises_.on_release(ballot.director);
}

void Arbiter::on_promise_request(Time now, DirectorId from, const Vote& vote, Effects& out) {
    promises_.on_request(from, vote);

    std::vector<IpAddress> promised;
    for (const auto& address : vote.addresses) {
        if (vote.standing == Standing::serving) served_[address] = now;
        if (vote.standing == Standing::serving && vote.reaches_witness) leased_[address] = now;
        if (vote.standing == Standing::serving && !vote.reaches_witness) leased_.erase(address);

        const bool competes = requested_.contains(address) && can_get_grant(now);
        const bool comes_first = std::pair(standing_of(address), settings_.own) > std::pair(vote.standing, from);
        if (!may_hold(address) && !(competes && comes_first)) promised.push_back(address);
    }

    if (!promised.empty()) out.ballots.push_back({from, promises_.give(now, from, vote.stamp, std::move(promised))});
}

// ---- facts ------------------------------------------------------------------------------------------------

bool Arbiter::may_hold(const IpAddress& address) const {
    return grants_.ends.contains(address) || withdrawn_.contains(address);
}

bool Arbiter::has_peer() const {
    return settings_.unheard.size() < settings_.others.size();
}

bool Arbiter::can_get_grant(Time now) const {
    return settings_.unheard.empty() || now < lease_.answered() + kRecent || settings_.is_forced;
}

bool Arbiter::is_served_elsewhere(Time now, const IpAddress& address) const {
    const auto has_it = [&address](const Record* key) { return key->addresses.contains(address); };
    return served_.contains(address) || std::ranges::any_of(lease_.living_keys(now), has_it);
}

// A master whose grant has ended still has its key. So it goes on if nobody has taken over.
Standing Arbiter::standing_of(const IpAddress& address) const {
    if (grants_.ends.contains(address)) return Standing::serving;
    if (settings_.is_forced) return Standing::forced;
    return lease_.has_in_key(address) ? Standing::leased : Standing::candidate;
}

bool Arbiter::may_force(Time now, const IpAddress& address) const {
    return settings_.is_forced && !is_served_elsewhere(now, address);
}

// A clone may serve, and so may a director that was removed or replaced during a cut. Nobody asks for their promise.
bool Arbiter::is_leased_to_stranger(Time now, const IpAddress& address) const {
    const auto* holder = lease_.holder_of(address);
    if (holder == nullptr || now >= lease_.answered() + kRecent + holder->ttl) return false;

    const bool is_known = holder->id.director == settings_.own || promises_.knows(holder->id.director);
    return holder->is_clone || !is_known;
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
    std::erase_if(leased_, [now](const auto& entry) { return now >= entry.second + kOverdue; });
    std::erase_if(withdrawn_, [now](const auto& entry) { return now >= entry.second.gone; });
    std::erase_if(given_up_, [now](const auto& entry) { return now >= entry.second + kPromise; });

    const bool is_due = now >= next_round_;
    if (is_due) promises_.begin_round(now);
    update_grants(now);
    if (is_due) request_promises(now, out);
    if (is_due) waive_promises(out);
    update_lease(now, out);
}

void Arbiter::update_grants(Time now) {
    std::map<IpAddress, Time> ends;
    const auto has_reason = [&](const IpAddress& address) { return now < end_for(now, address); };
    for (const auto& address : settings_.request.of_masters)
        if (has_reason(address)) ends[address] = end_for(now, address);
    for (const auto& addresses : settings_.request.of_candidates) {
        if (!std::ranges::all_of(addresses, has_reason)) continue;
        for (const auto& address : addresses)
            ends[address] = end_for(now, address);
    }

    for (const auto& [address, end] : std::exchange(grants_.ends, ends)) {
        if (ends.contains(address)) continue;
        withdrawn_[address] = {++grants_.withdrawals, end + kKernelRemoval};
        inherited_.ends.erase(address);
        given_up_[address] = now;
    }

    for (const auto& address : requested_)
        if (!ends.contains(address)) waiting_.try_emplace(address, now);
    std::erase_if(waiting_,
                  [&](const auto& entry) { return ends.contains(entry.first) || !requested_.contains(entry.first); });
}

void Arbiter::request_promises(Time now, Effects& out) {
    std::map<Standing, std::vector<IpAddress>> by_standing;
    for (const auto& address : requested_)
        by_standing[standing_of(address)].push_back(address);

    // Whoever promises forgets its own promises. So a request in vain could keep a third director from its grant.
    if (!can_get_grant(now))
        std::erase_if(by_standing, [](const auto& each) { return each.first != Standing::serving; });

    for (auto& [standing, addresses] : by_standing) {
        auto request = promises_.request(standing, std::move(addresses));
        request.reaches_witness = lease_.is_answered(now);
        out.ballots.push_back({0, std::move(request)});
    }

    promises_.forget_old(now);
    next_round_ = next_round_after(now);
}

// The others may still hear this director. Their promises are of no use to it, and would delay its successor.
void Arbiter::waive_promises(Effects& out) {
    if (settings_.unheard.empty()) return;

    // A candidate that hears nobody waives what it has just requested.
    auto addresses = has_peer() ? Addresses{} : requested_;
    for (const auto& [address, since] : given_up_)
        addresses.insert(address);

    std::erase_if(addresses, [this](const IpAddress& each) { return may_hold(each); });
    if (!addresses.empty()) out.ballots.push_back({0, promises_.waive({addresses.begin(), addresses.end()})});
}

Time Arbiter::next_round_after(Time now) const {
    auto next = now + kRenewal;
    for (const auto& [address, since] : waiting_)
        next = std::min(next, now + pause_after(now - since));

    // An inherited grant means that the cluster link is just coming up.
    for (const auto& [address, end] : grants_.ends)
        if (end < now + kShortGrant || end == inherited_.end_of(address)) next = std::min(next, now + kHurry);

    // A challenge begins or ends.
    for (const auto& [address, said] : leased_)
        next = std::min(next, said + kOverdue);
    if (lease_.deadline() > now) next = std::min(next, lease_.deadline());
    return next;
}

// No failover waits for a master without a backup, so its lease can outlast a restart of etcd.
Duration Arbiter::choose_ttl(Time now) {
    const auto is_of_our_kind = [this](const Record* key) { return key->is_clone == settings_.is_clone; };
    const bool has_company = has_peer() || std::ranges::any_of(lease_.living_keys(now), is_of_our_kind);

    // After an outage of etcd, the others need a moment to show themselves there.
    if (has_company || grants_.ends.empty()) accompanied_ = now;

    const bool is_alone = now >= accompanied_ + kRecent;
    return is_alone ? 2 * settings_.ttl : settings_.ttl;
}

void Arbiter::update_lease(Time now, Effects& out) {
    Lease::Intent intent{.name = settings_.name,
                         .ttl = choose_ttl(now),
                         .cluster = settings_.cluster,
                         .is_clone = settings_.is_clone,
                         .election_states = settings_.election_states,
                         .unheard = settings_.unheard};
    for (const auto& [address, said] : leased_)
        intent.served.insert(address);

    for (const auto& [address, end] : grants_.ends)
        intent.held.insert(address);
    for (const auto& [address, withdrawal] : withdrawn_)
        intent.held.insert(address);

    // A candidate leaves the lease to a director that serves by its promise, so that this one can go on after a cut.
    const auto is_free = [&](const IpAddress& address) {
        const bool is_promised = served_.contains(address) && now < promises_.bound_until(address, true);
        return !is_promised && lease_.holder_of(address) == nullptr && !lease_.is_beside_original();
    };
    intent.wanted = intent.held;
    for (const auto& address : settings_.request.of_masters)
        if (is_free(address)) intent.wanted.insert(address);
    for (const auto& addresses : settings_.request.of_candidates)
        if (std::ranges::all_of(addresses, is_free)) intent.wanted.insert(addresses.begin(), addresses.end());

    if (auto request = lease_.update(now, promises_.stamp(), std::move(intent))) out.request = std::move(request);
}

}  // namespace lvs::witness
