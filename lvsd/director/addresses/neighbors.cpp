// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/addresses/neighbors.hpp"

#include <algorithm>

namespace lvs::director {

void Neighbors::add(const IpAddress& address, bool is_gateway) {
    if (address.is_link_local() && !is_gateway) return;  // the switch itself may have one, and no client needs one
    if (std::ranges::count(list_, address, &Neighbor::address) != 0) return;
    if (list_.size() == kMax && !answers(list_.back())) list_.pop_back();
    if (list_.size() < kMax) list_.push_back({address, is_gateway, round_, 0});
}

void Neighbors::on_answer(const IpAddress& address) {
    const auto found = std::ranges::find(list_, address, &Neighbor::address);
    if (found != list_.end()) found->answered = round_;
}

bool Neighbors::answers(const Neighbor& neighbor) const {
    return neighbor.answered != 0 && round_ < neighbor.answered + kSilentRounds;
}

std::vector<IpAddress> Neighbors::next_round() {
    std::set<IpAddress> out;
    for (const auto& each : list_)
        if (each.is_gateway) out.insert(each.address);
    const auto latest = std::ranges::max_element(list_, {}, &Neighbor::answered);
    if (latest != list_.end() && answers(*latest)) out.insert(latest->address);
    if (latest != list_.end() && (round_ == 0 || latest->answered != round_))
        for (std::size_t i = 0; i < kPerRound; ++i)
            out.insert(list_[next_++ % list_.size()].address);
    ++round_;
    return {out.begin(), out.end()};
}

peers::Reach Neighbors::reach(const std::set<IpAddress>& directors) const {
    if (round_ < kSilentRounds) return peers::Reach::unknown;
    bool has_answer = false, has_silence = false;
    for (const auto& each : list_) {
        const bool is_director = directors.contains(each.address);
        if (answers(each) && each.is_gateway && !is_director) return peers::Reach::gateway;
        has_answer = has_answer || answers(each);
        has_silence = has_silence || (!is_director && round_ >= each.added + kSilentRounds);
    }
    if (has_answer) return peers::Reach::neighbors;
    return has_silence ? peers::Reach::isolated : peers::Reach::alone;
}

std::vector<IpAddress> Neighbors::hints(const std::set<IpAddress>& directors) const {
    std::vector<IpAddress> out;
    for (const bool has_answered : {true, false})
        for (const auto& each : list_)
            if ((each.answered != 0) == has_answered && !directors.contains(each.address) &&
                out.size() < peers::kMaxHints)
                out.push_back(each.address);
    return out;
}

}  // namespace lvs::director
