// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/neighbors.hpp"

#include <algorithm>

namespace lvs::director {
namespace {

// Before a director calls itself cut off, it asks each preferred neighbor kTries times, and the first kSample once.
constexpr std::uint64_t kTries = 3;
constexpr std::ptrdiff_t kSample = 4;

// Returns the matching neighbor that has had no probe for the longest time, or null.
template <class Neighbor, class Predicate>
Neighbor* longest_waiting(std::vector<Neighbor>& list, Predicate matches) {
    Neighbor* found = nullptr;
    for (auto& each : list)
        if (matches(each) && (!found || each.asked < found->asked)) found = &each;
    return found;
}

}  // namespace

void Neighbors::add(const IpAddress& address, bool is_gateway) {
    if (address.is_link_local() && !is_gateway) return;  // the switch itself may have one, and no client needs one
    if (std::ranges::count(list_, address, &Neighbor::address) != 0) return;

    const Neighbor added{.address = address, .is_gateway = is_gateway, .added = round_};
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
    found->answered = round_;
    found->unanswered = 0;
}

bool Neighbors::answers(const Neighbor& neighbor) const {
    return neighbor.answered != 0 && round_ < neighbor.answered + kSilentRounds;
}

bool Neighbors::is_preferred(const Neighbor& neighbor) const {
    return neighbor.is_gateway || peer_hints_.contains(neighbor.address);
}

// Whether the neighbor is silent, but has had too few probes to give it up.
bool Neighbors::is_undecided(const Neighbor& neighbor) const {
    if (answers(neighbor)) return false;
    if (is_preferred(neighbor)) return neighbor.unanswered < kTries;
    const auto position = &neighbor - list_.data();
    return position < kSample && neighbor.unanswered == 0;
}

Neighbors::Neighbor& Neighbors::choose() {
    // One neighbor that answers is enough. After each of its answers there is time for a gateway.
    const auto living = std::ranges::find_if(list_, [this](const Neighbor& each) { return answers(each); });
    if (living != list_.end()) {
        auto* gateway = longest_waiting(list_, [](const Neighbor& each) { return each.is_gateway; });
        return gateway && living->answered == round_ ? *gateway : *living;
    }

    auto* undecided = longest_waiting(list_, [this](const Neighbor& each) { return is_undecided(each); });
    if (undecided) return *undecided;

    // The search goes on through the whole list. The preferred neighbors get every second probe.
    auto* preferred = longest_waiting(list_, [this](const Neighbor& each) { return is_preferred(each); });
    if (preferred && round_ % 2 == 0) return *preferred;
    next_ = (next_ + 1) % list_.size();
    return list_[next_];
}

std::optional<IpAddress> Neighbors::next_round() {
    auto* chosen = list_.empty() ? nullptr : &choose();
    ++round_;
    if (!chosen) return std::nullopt;

    chosen->asked = round_;
    ++chosen->unanswered;
    return chosen->address;
}

heartbeat::Reach Neighbors::reach(const std::set<IpAddress>& directors) const {
    if (round_ < kSilentRounds) return heartbeat::Reach::unknown;
    bool has_answer = false, has_silence = false;
    for (const auto& each : list_) {
        const bool is_director = directors.contains(each.address);
        if (answers(each) && each.is_gateway && !is_director) return heartbeat::Reach::gateway;
        has_answer = has_answer || answers(each);
        has_silence = has_silence || (!is_director && round_ >= each.added + kSilentRounds);
    }

    const auto may_improve = [&](const Neighbor& each) {
        return is_undecided(each) && (each.is_gateway || !has_answer);
    };
    if (std::ranges::any_of(list_, may_improve)) return heartbeat::Reach::unknown;
    if (has_answer) return heartbeat::Reach::neighbors;
    return has_silence ? heartbeat::Reach::isolated : heartbeat::Reach::alone;
}

std::vector<IpAddress> Neighbors::hints(const std::set<IpAddress>& directors) const {
    for (const auto& each : list_)
        if (answers(each) && !directors.contains(each.address)) return {each.address};

    std::vector<IpAddress> out;
    for (const bool has_answered : {true, false})
        for (const auto& each : list_)
            if ((each.answered != 0) == has_answered && !directors.contains(each.address) &&
                out.size() < heartbeat::kMaxHints)
                out.push_back(each.address);
    return out;
}

}  // namespace lvs::director
