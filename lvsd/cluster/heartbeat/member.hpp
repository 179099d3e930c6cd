// SPDX-License-Identifier: GPL-2.0-or-later
//
// The channel's record of one other director. Private to lvs_heartbeat.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/cluster/heartbeat/message.hpp"

namespace lvs::heartbeat {

// The anti-replay window: it accepts each counter of a session once. Messages on two networks can arrive out of order,
// so it also accepts a counter that is up to 63 below the highest one.
class Window {
public:
    [[nodiscard]] bool accept(std::uint64_t counter);
    [[nodiscard]] std::uint64_t highest() const { return highest_; }

private:
    std::uint64_t highest_ = 0;
    std::uint64_t seen_ = 0;  // bit i: highest_ - i
};

struct Known {
    struct RemoteRole {
        Role role;
        Time last_seen{};
    };
    struct RemoteStance {
        Stance stance;
        Time last_seen{};
        std::uint64_t counter = 0;  // messages on two networks overtake each other
    };
    struct Contest {
        std::uint64_t router = 0;
        Time since{};
    };

    std::uint64_t session = 0;  // 0: the director has stopped
    std::uint64_t nonce = 0;    // the nonce that this session returned
    Window window;
    Member member;
    std::uint64_t common_id = 0;        // an id from its last report that made it one of this cluster; 0: none
    std::optional<Time> foreign_since;  // since then its reports have shared nothing with this director
    std::vector<RemoteRole> roles;      // by router
    std::map<std::uint64_t, std::pair<Choice, Time>> choices;        // by service, with the time of the last message
    std::map<std::uint64_t, std::pair<AdvertSource, Time>> sources;  // by router, with the time of the last message
    std::map<std::string, Time> hellos;             // by our interface: when the last one arrived by multicast
    std::map<std::uint64_t, RemoteStance> stances;  // by group
    Time stances_seen{};
    std::vector<IpAddress> addresses;  // as it last reported them
    std::vector<Contest> contests;
    bool is_contested = false;  // both are masters for longer than kContest, and the notice was sent

    // The search for the setting that differs: both hashes, the current branch, the times of the last question and of
    // the start.
    std::uint64_t ours = 0, theirs = 0;
    Branch branch;
    Time asked{}, searched{};
    bool is_searching = false;

    void begin(std::uint64_t with_session, std::uint64_t with_nonce);  // forgets the previous session's state
    void record_arrival(Time now, const Arrival& arrival, bool is_answer);
    bool learn(Time now, const Report& report);                    // true: the report has changed
    bool learn(Time now, std::span<const Choice> reported);        // true: one has changed
    bool learn(Time now, std::span<const AdvertSource> reported);  // true: one has changed
    bool forget_choices(Time now);                                 // true: one was not repeated for kSilence
    void learn_stances(Time now, const Message& message);
    void forget_old(Time now, std::span<const Network> networks);  // a path stays while both ends have their addresses
    [[nodiscard]] const Path& best_path() const;                   // the path that was heard most recently
    [[nodiscard]] bool lacks_hellos(const std::string& interface) const;  // its unicast arrives, but not its multicast
    [[nodiscard]] bool is_second_master(std::uint64_t router) const;      // it has said so again since both are master
    // Updates `contests`. True: a report has confirmed one of them at least kContest after it began.
    [[nodiscard]] bool contest(Time now, std::span<const std::uint64_t> mastered);
};

struct Candidate {
    std::uint64_t session = 0;
    std::uint64_t nonce = 0;
    Time since{}, challenged{};
    std::map<std::string, Time> hellos{};  // by our interface: when the last one arrived by multicast
    std::set<std::string> interfaces{};    // each has had a challenge since `challenged`
};

}  // namespace lvs::heartbeat
