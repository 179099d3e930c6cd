// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/ranking/explain.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>

namespace lvs::director {
namespace {

using heartbeat::Reachability;
using heartbeat::Restraint;

constexpr std::array kElements{"may-hold", "clients", "self-check", "claim", "servers", "preference"};

constexpr std::array kReaches{"does not know yet whom it reaches", "reaches nobody on the network",
                              "reaches only directors and servers on the network", "does not reach the gateway",
                              "reaches the gateway"};

constexpr std::array kRestraints{"",
                                 "has only just met the master",
                                 "has handed over on an operator's command",
                                 "waits out its hold-down time",
                                 "does not reach the other directors on every network",
                                 "has failed in its last claim",
                                 "still waits for the master's connections",
                                 "may have an old configuration",
                                 "cannot use the witness"};

template <class Words, class Enum>
std::string word_for(const Words& words, Enum value) {
    return words.at(static_cast<std::size_t>(value));
}

std::string why_fewer_servers(const Candidate& worse, const Candidate& better, const RouterGroup& group) {
    const auto pools = lacking_pools(worse.state, better.state);
    if (pools.empty() || pools.front() >= group.pools.size()) return "reaches no server of a service";
    return "reaches no server of " + group.pools[pools.front()].service;
}

std::string why_not_preferred(const heartbeat::ElectionState& worse, const heartbeat::ElectionState& better) {
    if (worse.priority < better.priority) return "has a lower priority";
    if (worse.priority > better.priority && worse.restraint != Restraint::none)
        return word_for(kRestraints, worse.restraint);
    if (worse.priority > better.priority && !worse.is_master)
        return "has `preempt` off, or waits for its `preempt_delay`";
    if (worse.priority > better.priority) return "has lost priority by its trackers";
    return better.is_master ? "has the same priority, so the master stays" : "has the same priority, and loses the tie";
}

}  // namespace

std::string why_behind(const Candidate& worse, const Candidate& better, const RouterGroup& group) {
    switch (deciding_element(worse.score, better.score)) {
        case Element::may_hold:
            return worse.state.restraint == Restraint::no_witness ? word_for(kRestraints, Restraint::no_witness)
                                                                  : "is drained, starting, or has a fault";
        case Element::clients:
            return word_for(kReaches,
                            worse.state.reach < better.state.reach ? worse.state.reach : worse.state.best_reach);
        case Element::self_check:
            return "has a priority penalty";
        case Element::claim:
            return "has failed in its claim";
        case Element::servers:
            return why_fewer_servers(worse, better, group);
        case Element::preference:
            break;
    }
    return why_not_preferred(worse.state, better.state);
}

std::string why_not_ready(const Candidate& backup, const Candidate& master, const RouterGroup& group) {
    // The addresses would come straight back.
    std::vector pair{backup, master};
    pair[0].state.is_master = true;
    pair[1].state.is_master = false;
    pair[1].state.restraint = Restraint::switchover;
    const auto after = rank(std::move(pair));
    if (after[0].id == master.id) return why_behind(after[1], after[0], group);

    const bool is_probing = (backup.state.cuts | master.state.cuts) != 0;
    if (is_probing && backup.state.reach == Reachability::unknown) return word_for(kReaches, Reachability::unknown);
    if (backup.state.restraint == Restraint::no_witness) return word_for(kRestraints, Restraint::no_witness);
    return {};
}

std::vector<status::RankedDirector> shown(const Ranking& ranking, const RouterGroup& group,
                                          const std::string& own_name) {
    const auto master = std::ranges::find_if(ranking, [](const Candidate& each) { return each.state.is_master; });

    std::vector<status::RankedDirector> rows;
    for (const auto& candidate : ranking) {
        auto& row = rows.emplace_back();
        row.director = candidate.name.empty() ? own_name : candidate.name;
        row.is_master = candidate.state.is_master;
        row.may_hold = candidate.state.may_hold;
        row.priority = candidate.state.priority;
        if (master != ranking.end() && !row.is_master) row.not_ready_reason = why_not_ready(candidate, *master, group);

        if (&candidate == &ranking.front()) continue;
        row.element = word_for(kElements, deciding_element(candidate.score, ranking.front().score));
        row.reason = why_behind(candidate, ranking.front(), group);
    }
    return rows;
}

}  // namespace lvs::director
