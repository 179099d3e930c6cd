// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/neighbors.hpp"

#include <algorithm>

namespace lvs::director {
namespace {

using heartbeat::Reachability;

// Before a director calls itself cut off, it asks each preferred neighbor kTries times, and the first kSample once.
constexpr std::uint64_t kTries = 3;
constexpr std::ptrdiff_t kSample = 4;
constexpr std::ptrdiff_t kMaxInsiders = 8;  // more would crowd the clients out

// Returns the matching neighbor that has had no probe for the longest time, or null.
template <class Neighbor, class Predicate>
const Neighbor* longest_waiting(const std::vector<Neighbor>& list, Predicate matches) {
    const Neighbor* found = nullptr;
    for (const auto& each : list)
        if (matches(each) && (!found || each.asked < found->asked)) found = &each;
    return found;
}

Reachability reach_of_family(Reachability own, Reachability other) {
    if (own >= Reachability::neighbors) return own;
    if (own == Reachability::unknown || other == Reachability::unknown) return Reachability::unknown;
    return std::max(own, std::min(other, Reachability::neighbors));
}

}  // namespace

Reachability reach_by(const IpAddress& address, const NeighborProbes& probes) {
    const bool is_insider = probes.directors.contains(address) || probes.servers.contains(address);
    return is_insider ? Reachability::insiders : Reachability::neighbors;
}

std::map<Family, Reachability> reach_of(const Neighbors& ipv4, const Neighbors& ipv6) {
    return {{Family::ipv4, reach_of_family(ipv4.reach(), ipv6.reach())},
            {Family::ipv6, reach_of_family(ipv6.reach(), ipv4.reach())}};
}

std::vector<IpAddress> hints_of(const Neighbors& ipv4, const Neighbors& ipv6) {
    std::vector<IpAddress> all;
    for (const auto* neighbors : {&ipv4, &ipv6}) {
        auto hints = neighbors->hints();
        if (neighbors->reach() >= Reachability::neighbors) return hints;
        all.insert(all.end(), hints.begin(), hints.end());
    }
    return all;
}

void Neighbors::add(const IpAddress& address, Reachability proves) {
    // The switch itself may have a link-local address, and no client needs one.
    if (address.is_link_local() && proves != Reachability::gateway) return;
    if (std::ranges::count(list_, address, &Neighbor::address) != 0) return;
    if (proves == Reachability::insiders && std::ranges::count(list_, proves, &Neighbor::proves) >= kMaxInsiders)
        return;

    const Neighbor added{.address = address, .proves = proves};
    if (list_.size() < kMax) {
        list_.push_back(added);
        return;
    }
    const auto is_spare = [this](const Neighbor& each) { return !is_preferred(each) && !answers(each); };
    const auto spare = std::find_if(list_.rbegin(), list_.rend(), is_spare);
    if (spare != list_.rend()) *spare = added;
}

void Neighbors::set_peer_hints(const std::set<IpAddress>& addresses) {
    if (addresses == peer_hints_) return;
    peer_hints_ = addresses;

    for (const auto& address : addresses)
        add(address);
    for (auto& each : list_)
        if (addresses.contains(each.address)) each.unanswered = 0;
}

void Neighbors::on_answer(const IpAddress& address) {
    const auto found = std::ranges::find(list_, address, &Neighbor::address);
    if (found == list_.end()) return;

    // The network may only have paused, so the better neighbors get their probes again.
    if (reach() == Reachability::nobody)
        for (auto& each : list_)
            if (each.answered != 0) each.unanswered = 0;

    found->answered = round_;
    found->unanswered = 0;
}

bool Neighbors::answers(const Neighbor& neighbor) const {
    return neighbor.answered != 0 && round_ < neighbor.answered + kSilentRounds;
}

bool Neighbors::is_preferred(const Neighbor& neighbor) const {
    return neighbor.proves == Reachability::gateway || peer_hints_.contains(neighbor.address);
}

// Whether the neighbor is silent, but has had too few probes to give it up.
bool Neighbors::is_undecided(const Neighbor& neighbor) const {
    if (answers(neighbor)) return false;
    if (is_preferred(neighbor)) return neighbor.unanswered < kTries;
    const auto position = &neighbor - list_.data();
    return position < kSample && neighbor.unanswered == 0;
}

const Neighbors::Neighbor* Neighbors::best_answer() const {
    const Neighbor* best = nullptr;
    for (const auto& each : list_)
        if (answers(each) && (best == nullptr || each.proves > best->proves)) best = &each;
    return best;
}

const Neighbors::Neighbor& Neighbors::choose() {
    // One neighbor that answers is enough. After each of its answers there is time to search for a better one.
    const auto* living = best_answer();
    if (living != nullptr && living->answered != round_) return *living;
    const auto is_better = [living](const Neighbor& each) { return living == nullptr || each.proves > living->proves; };

    const auto* next =
        longest_waiting(list_, [&](const Neighbor& each) { return is_better(each) && is_undecided(each); });
    if (next != nullptr) return *next;

    // The search goes on through the whole list. The preferred neighbors get every second probe.
    if (++searches_ % 2 == 0)
        next = longest_waiting(list_, [&](const Neighbor& each) { return is_better(each) && is_preferred(each); });
    if (next == nullptr) next = longest_waiting(list_, is_better);
    return next != nullptr ? *next : *living;
}

std::optional<IpAddress> Neighbors::next_round() {
    const auto address = list_.empty() ? std::nullopt : std::optional(choose().address);
    ++round_;
    if (!address) return std::nullopt;

    auto& chosen = *std::ranges::find(list_, *address, &Neighbor::address);
    chosen.asked = round_;
    ++chosen.unanswered;
    return address;
}

Reachability Neighbors::reach() const {
    const auto* living = best_answer();
    const auto best = living != nullptr ? living->proves : Reachability::nobody;

    const auto may_improve = [&](const Neighbor& each) { return each.proves > best && is_undecided(each); };
    const bool is_searching = round_ < kSilentRounds || std::ranges::any_of(list_, may_improve);
    return is_searching ? Reachability::unknown : best;
}

std::vector<IpAddress> Neighbors::hints() const {
    const auto* living = best_answer();
    if (living != nullptr && living->proves > Reachability::insiders) return {living->address};

    std::vector<IpAddress> out;
    for (const bool has_answered : {true, false})
        for (const auto& each : list_)
            if ((each.answered != 0) == has_answered && each.proves > Reachability::insiders &&
                out.size() < heartbeat::kMaxHints)
                out.push_back(each.address);
    return out;
}

}  // namespace lvs::director
