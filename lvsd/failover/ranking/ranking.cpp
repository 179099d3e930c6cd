// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/ranking/ranking.hpp"

#include <algorithm>
#include <cstdlib>
#include <ranges>
#include <set>

#include "lvsd/failover/routers/router_groups.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::director {
namespace {

using heartbeat::Restraint;
using heartbeat::Stance;

bool has_penalty(const Stance& stance) {
    return stance.priority <= vrrp::kMaxPenalizedPriority && stance.best_priority() > vrrp::kMaxPenalizedPriority;
}

// A restraint gives the master the lead of the higher priority. So it delays a return, but not an escape from a fault.
bool displaces(const Stance& backup, const Stance& master) {
    if (backup.is_master || !backup.preempts) return false;

    // During a reload the lists of pools differ, and only the backup's own lack of servers is certain.
    if (backup.pools != master.pools && !backup.unserved.empty()) return false;

    if (backup.restraint == Restraint::none) return backup.priority > master.priority;

    const int lead = std::abs(backup.best_priority() - master.best_priority());
    return master.handicap - backup.handicap > lead;
}

// The inner network of a sync group has no gateway, and must not hide the loss of the outer one.
std::pair<heartbeat::Reach, heartbeat::Reach> clients_of(const Stance& stance) {
    const bool is_known = stance.reach != heartbeat::Reach::unknown;
    return {stance.reach, is_known ? stance.best_reach : stance.reach};
}

Score score_of(const Candidate& candidate, const std::vector<Candidate>& all) {
    const auto& stance = candidate.stance;

    auto clients = clients_of(stance);
    std::set<std::size_t> lacking;
    for (const auto& other : all) {
        const auto pools = lacking_pools(stance, other.stance);
        lacking.insert(pools.begin(), pools.end());

        // Without any server the gateway gives no lead, because the other one can serve the clients on the link.
        const bool other_serves = !pools.empty() && other.stance.reach >= heartbeat::Reach::neighbors;
        if (stance.has_no_server && other_serves) clients = std::min(clients, clients_of(other.stance));
    }

    auto masters = all | std::views::transform(&Candidate::stance) | std::views::filter(&Stance::is_master);
    const auto is_displaced = [&stance](const Stance& master) { return displaces(stance, master); };
    const bool may_displace = !masters.empty() && std::ranges::all_of(masters, is_displaced);

    const bool is_fit = stance.restraint < Restraint::failed_claim;
    return {.may_hold = stance.may_hold,
            .clients = clients,
            .self_check = !has_penalty(stance),
            .claim = !stance.claim_fails,
            .servers = -static_cast<int>(lacking.size()),
            .preference = {may_displace, stance.is_master, is_fit, stance.priority, candidate.id}};
}

}  // namespace

Ranking rank(std::vector<Candidate> candidates) {
    for (auto& candidate : candidates)
        candidate.score = score_of(candidate, candidates);

    std::ranges::sort(candidates, std::greater(), &Candidate::score);
    return candidates;
}

Element deciding_element(const Score& one, const Score& other) {
    if (one.may_hold != other.may_hold) return Element::may_hold;
    if (one.clients != other.clients) return Element::clients;
    if (one.self_check != other.self_check) return Element::self_check;
    if (one.claim != other.claim) return Element::claim;
    if (one.servers != other.servers) return Element::servers;
    return Element::preference;
}

std::vector<std::size_t> lacking_pools(const Stance& one, const Stance& other) {
    std::vector<std::size_t> pools;
    if (one.pools != other.pools) return pools;

    for (std::size_t pool = 0; pool < 8 * one.unserved.size(); ++pool)
        if (is_unserved(one.unserved, pool) && !is_unserved(other.unserved, pool)) pools.push_back(pool);
    return pools;
}

}  // namespace lvs::director
