// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/certificates/ticket_keys.hpp"

#include <utility>

#include "checkers/tls/digests.hpp"

namespace lvs::director {
namespace {

constexpr Duration kLongestSharing = std::chrono::minutes(1);  // a member that hangs does not stop the rotation
constexpr Duration kRotationDelay = std::chrono::minutes(5);   // for all directors but one

bool has_expired(Time now, const cluster::Item<TicketKey>& key) {
    return now - key.added >= TicketKeys::kLife;
}

std::vector<cluster::Item<TicketKey>> newest_first(Time now, const cluster::ReplicatedSet& set) {
    auto out = set.all<TicketKey>();
    std::erase_if(out, [now](const auto& key) { return has_expired(now, key); });
    std::ranges::stable_sort(out, std::greater(), [](const auto& key) { return key.value.rank; });
    return out;
}

}  // namespace

// The seed changes with each key, so that it does not reveal an erased one.
std::string TicketKeys::next_secret() {
    const auto seed = std::exchange(seed_, checkers::digests::hmac_sha256(seed_, "seed"));
    return checkers::digests::hmac_sha256(seed, "ticket key");
}

void TicketKeys::update(Time now, cluster::ReplicatedSet& set, const TlsFacts& facts, bool is_needed) {
    // After a boot the ages come from the wall clock, until a member has corrected them.
    if (facts.is_settled) set.erase_if<TicketKey>([now](const auto& key) { return has_expired(now, key); });
    auto keys = newest_first(now, set);

    std::map<cluster::ItemId, Time> shared;
    for (const auto& key : keys)
        shared[key.id] = facts.is_shared ? now : shared_.try_emplace(key.id, now + kLongestSharing).first->second;
    shared_ = std::move(shared);
    const auto is_shared = [&](const auto& key) { return shared_.contains(key.id) && shared_.at(key.id) <= now; };

    const bool revokes = key_generation_ != facts.key_generation && !keys.empty();
    key_generation_ = facts.key_generation;

    const bool is_first = std::ranges::all_of(facts.connected, [&facts](std::uint64_t id) { return facts.id < id; });
    const auto rotation = is_first ? kRotation : kRotation + kRotationDelay;
    const bool needs_new_key =
        revokes || (is_needed && (keys.empty() || (facts.is_settled && now - keys.front().added >= rotation)));
    if (needs_new_key) {
        const auto id = set.add(now, TicketKey{next_secret(), keys.empty() ? 1 : keys.front().value.rank + 1, revokes});
        if (facts.connected.empty()) shared_[id] = now;
    }

    for (const auto& key : keys)
        if (key.value.revokes && is_shared(key))
            set.erase_if<TicketKey>([&key](const auto& each) { return each.value.rank < key.value.rank; });

    keys = newest_first(now, set);
    std::ranges::stable_partition(keys, is_shared);
    secrets_.clear();
    for (auto& key : keys)
        secrets_.push_back(std::move(key.value.secret));
}

}  // namespace lvs::director
