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
    // Records the counter, and returns true. Returns false for 0, for a repeated one, and for one that is too old.
    [[nodiscard]] bool accept(std::uint64_t counter);

    // Returns the highest accepted counter; 0 before the first one.
    [[nodiscard]] std::uint64_t highest() const { return highest_; }

private:
    std::uint64_t highest_ = 0;
    std::uint64_t seen_ = 0;  // bit i: highest_ - i
};

// The election states of one session of a director.
class RemoteStates {
public:
    // Records the election states of the message with this counter. A state from a later message stays.
    // Returns true if one is new or has changed.
    bool learn(Time now, std::uint64_t counter, std::span<const ElectionState> states);

    // Has the effect of a message that repeats all states.
    void confirm(Time now, std::uint64_t counter);

    // Removes the election states that the director has not repeated for kSilence before `last_word`.
    // Returns true if there was one.
    bool forget_old(Time last_word);

    // Returns the election state of this group, or null.
    [[nodiscard]] const ElectionState* find(std::uint64_t group) const;

    // Returns the election states by group.
    [[nodiscard]] std::map<std::uint64_t, ElectionState> all() const;

    // Returns the time of the last learn(). Time{}: there was none.
    [[nodiscard]] Time last_seen() const { return last_seen_; }

private:
    struct Entry {
        ElectionState state;
        Time last_seen{};
        std::uint64_t counter = 0;  // messages on two networks overtake each other
    };
    std::map<std::uint64_t, Entry> entries_;
    Time last_seen_{};
};

struct Relayed {  // a director whose election states another one passes on
    Origin origin;
    RemoteStates election_states{};
};

struct Known {
    struct RemoteRole {
        Role role;
        Time last_seen{};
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
    std::map<std::string, Time> hellos;  // by our interface: when the last one arrived by multicast
    RemoteStates election_states;
    std::vector<IpAddress> addresses;    // as it last reported them
    std::vector<std::uint64_t> heard;    // the same
    std::optional<std::uint64_t> held;   // the last held_digest(); absent: its tables have changed since
    std::optional<Time> has_our_tables;  // when it last said so; absent: they have changed since
    std::vector<Contest> contests;
    bool is_contested = false;  // both are masters for longer than kContest, and the notice was sent

    // The search for the setting that differs: both hashes, the current branch, the times of the last question and of
    // the start.
    std::uint64_t ours = 0, theirs = 0;
    Branch branch;
    Time asked{}, searched{};
    bool is_searching = false;

    // Starts a new session. It forgets the window, roles, choices, sources and election states, but not `member`.
    void begin(std::uint64_t with_session, std::uint64_t with_nonce);

    // Records that a message has arrived on this path. With kMaxPaths paths, a new one replaces the longest silent one.
    // `is_answer`: the director confirms that it hears us there.
    void record_arrival(Time now, const Arrival& arrival, bool is_answer);

    // Records the report and its roles. Returns true only if more than the roles and `config_age` has changed.
    bool learn(Time now, const Report& report);

    // Records the choices, up to model::kMaxChoices, and removes none. Returns true if one is new or has changed.
    bool learn(Time now, std::span<const Choice> reported);

    // Records the sources, up to kMaxRoles, and removes none. Returns true if one is new or has changed.
    bool learn(Time now, std::span<const AdvertSource> reported);

    // Returns its roles, choices, sources and election states, as far as this director has them.
    [[nodiscard]] Tables tables() const;

    // Returns the digest of tables().
    [[nodiscard]] std::uint64_t held_digest();

    // Has the effect of messages that repeat all its tables. `counter` is that of the message which confirms them.
    void confirm(Time now, std::uint64_t counter);

    // Removes the choices that were not repeated for kSilence. Returns true if there was one.
    bool forget_choices(Time now);

    // Removes the election states, roles, sources and paths that have been silent for too long. best_path() stays, and so does
    // a path while both ends have their addresses. `networks`: ours.
    void forget_old(Time now, std::span<const Network> networks);

    // Returns the path that was heard most recently. There must be one; it does not check that.
    [[nodiscard]] const Path& best_path() const;

    // Returns true if no multicast of this director has arrived on our interface: never, or not for kSilence before its
    // last message.
    [[nodiscard]] bool lacks_hellos(const std::string& interface) const;

    // Returns true if both directors are master of the router, and this one has said so again since that began.
    [[nodiscard]] bool is_second_master(std::uint64_t router) const;

    // Updates `contests`. True: a report has confirmed one of them at least kContest after it began.
    // `mastered`: the routers of which we are master, sorted.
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
