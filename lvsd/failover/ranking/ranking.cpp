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

using heartbeat::ElectionState;
using heartbeat::Restraint;

bool has_penalty(const ElectionState& state) {
    return state.priority <= vrrp::kMaxPenalizedPriority && state.best_priority() > vrrp::kMaxPenalizedPriority;
}

// A restraint gives the master the lead of the higher priority. So it delays a return, but not an escape from a fault.
bool displaces(const ElectionState& backup, const ElectionState& master) {
    if (backup.is_master || !backup.preempts) return false;

    // During a reload the lists of pools differ, and only the backup's own lack of servers is certain.
    if (backup.pools != master.pools && !backup.unserved.empty()) return false;

    if (backup.restraint == Restraint::none) return backup.priority > master.priority;

    const int lead = std::abs(backup.best_priority() - master.best_priority());
    return master.priority_loss - backup.priority_loss > lead;
}

// The inner network of a sync group has no gateway, and its hosts must not outweigh the loss of the outer one.
Score::Clients clients_of(const ElectionState& state) {
    if (state.reach == heartbeat::Reachability::unknown) return {};
    return {state.reach != heartbeat::Reachability::nobody, state.best_reach, state.reach};
}

Score score_of(const Candidate& candidate, const std::vector<Candidate>& all) {
    const auto& state = candidate.state;

    auto clients = clients_of(state);
    std::set<std::size_t> lacking;
    for (const auto& other : all) {
        const auto pools = lacking_pools(state, other.state);
        lacking.insert(pools.begin(), pools.end());

        // Without any server the gateway gives no lead, because the other one can serve the clients on the link.
        const bool other_serves = !pools.empty() && other.state.reach >= heartbeat::Reachability::neighbors;
        if (state.has_no_server && other_serves) clients = std::min(clients, clients_of(other.state));
    }

    auto masters = all | std::views::transform(&Candidate::state) | std::views::filter(&ElectionState::is_master);
    const auto is_displaced = [&state](const ElectionState& master) { return displaces(state, master); };
    const bool may_displace = !masters.empty() && std::ranges::all_of(masters, is_displaced);

    const bool is_fit = state.restraint < Restraint::failed_claim;
    return {.may_hold = state.may_hold,
            .clients = clients,
            .self_check = !has_penalty(state),
            .claim = !state.claim_fails,
            .servers = -static_cast<int>(lacking.size()),
            .preference = {may_displace, state.is_master, is_fit, state.priority, candidate.id}};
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

std::vector<std::size_t> lacking_pools(const ElectionState& one, const ElectionState& other) {
    std::vector<std::size_t> pools;
    if (one.pools != other.pools) return pools;

    for (std::size_t pool = 0; pool < 8 * one.unserved.size(); ++pool)
        if (is_unserved(one.unserved, pool) && !is_unserved(other.unserved, pool)) pools.push_back(pool);
    return pools;
}

}  // namespace lvs::director
