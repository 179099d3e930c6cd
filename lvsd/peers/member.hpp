// SPDX-License-Identifier: GPL-2.0-or-later
//
// The channel's record of one other director. Private to lvs_peers.
#pragma once

#include <span>
#include <vector>

#include "lvsd/peers/message.hpp"
#include "lvsd/peers/peers.hpp"

namespace lvs::peers {

// Lets every counter of a session pass once. Messages that travel on two networks overtake each other, so a counter
// that is up to 63 lower than the highest one may still come.
class Window {
public:
    [[nodiscard]] bool accept(std::uint64_t counter);
    [[nodiscard]] std::uint64_t highest() const { return highest_; }

private:
    std::uint64_t highest_ = 0;
    std::uint64_t seen_ = 0;  // bit i: highest_ - i
};

struct Known {
    struct HeardRole {
        Role role;
        Time heard{};
    };
    struct Contest {
        std::uint64_t router = 0;
        Time since{};
    };

    std::uint64_t session = 0;  // 0: it has stopped
    std::uint64_t nonce = 0;    // that the session has returned
    Window window;
    Member member;
    std::vector<HeardRole> roles;  // by router
    std::vector<Contest> contests;
    bool is_contested = false;  // for longer than kContest, and told

    // The search for the difference of two configurations: both hashes, where it is, when it last asked and when it began.
    std::uint64_t ours = 0, theirs = 0;
    Branch branch;
    Time asked{}, searched{};
    bool is_searching = false;
    bool is_told = false;  // that they differ

    void begin(std::uint64_t with_session, std::uint64_t with_nonce);  // forgets what the last session said
    void hear(Time now, const Arrival& arrival, bool is_answer);
    bool learn(Time now, const Report& report);  // true: it says something new
    void forget_old(Time now);
    [[nodiscard]] const Way& best_way() const;  // heard last
    // Brings `contests` up to date. True: one of them is older than kContest and was confirmed since.
    [[nodiscard]] bool contest(Time now, std::span<const std::uint64_t> mastered);
};

struct Candidate {
    std::uint64_t session = 0;
    std::uint64_t nonce = 0;
    Time since{}, challenged{};
};

}  // namespace lvs::peers
