// SPDX-License-Identifier: GPL-2.0-or-later
//
// The order of the directors for one sync group or router. The first one should be master. Every director computes it
// from the same election states, so all get the same order. Pure.
#pragma once

#include <compare>
#include <string>
#include <tuple>
#include <vector>

#include "lvsd/cluster/heartbeat/election_state.hpp"

namespace lvs::director {

// The elements of a Score, in their order.
enum class Element : std::uint8_t { may_hold, clients, self_check, claim, servers, preference };

// A greater score is better, and the first element that differs decides.
struct Score {
    // In this order: whether it reaches anybody on every network; its reach on the best network; on the worst one.
    using Clients = std::tuple<bool, heartbeat::Reachability, heartbeat::Reachability>;

    // In this order: it may displace every master; it is the master; it is fit to follow one; its priority; its id.
    using Preference = std::tuple<bool, bool, bool, std::uint8_t, std::uint64_t>;

    bool may_hold = false;
    Clients clients{};
    bool self_check = false;  // it has no priority penalty
    bool claim = false;       // its claim does not fail
    int servers = 0;          // less one for each pool for which it has no server, and another director has one
    Preference preference{};
    friend auto operator<=>(const Score&, const Score&) = default;
};

struct Candidate {
    std::uint64_t id = 0;
    std::string name{};
    heartbeat::ElectionState state{};
    Score score{};  // rank() sets it
};
using Ranking = std::vector<Candidate>;

// Returns the candidates with their scores, the best one first. No two scores are equal if the ids differ.
[[nodiscard]] Ranking rank(std::vector<Candidate> candidates);

// Returns the first element in which the scores differ, or `preference` if they are equal.
[[nodiscard]] Element deciding_element(const Score& one, const Score& other);

// Returns the positions of the pools for which only `other` has a server. Empty if the two have different pools.
[[nodiscard]] std::vector<std::size_t> lacking_pools(const heartbeat::ElectionState& one,
                                                     const heartbeat::ElectionState& other);

}  // namespace lvs::director
