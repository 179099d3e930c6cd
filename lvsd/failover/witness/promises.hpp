// SPDX-License-Identifier: GPL-2.0-or-later
//
// The promises between the directors, for each address. Pure.
//
// A promise says: "I do not hold this address, I forget all promises that I got for it, and for kPromise I will not
// take it by the lease." Its receiver counts that time from its request, and its sender from the answer, so the
// sender's ends later.
// If the receiver promises the address in turn, the first promise is void. So a planned move waits for no timeout.
#pragma once

#include <map>
#include <set>

#include "lvsd/cluster/heartbeat/vote.hpp"
#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::witness {

inline constexpr Duration kPromise = std::chrono::seconds(4);  // all versions must agree on it

class Promises {
public:
    // A former process may have promised anything until `now`.
    Promises(Time now, DirectorId own) : own_(own), started_(now), stamp_(now) {}
    void set_directors(std::set<DirectorId> others) { others_ = std::move(others); }

    [[nodiscard]] bool knows(DirectorId director) const { return others_.contains(director); }
    void begin_round(Time now);  // the next requests get a new stamp
    [[nodiscard]] Time stamp() const { return stamp_; }
    [[nodiscard]] heartbeat::Vote request(heartbeat::Standing standing, std::vector<IpAddress> addresses) const;
    void on_request(DirectorId from, const heartbeat::Vote& vote) { known_to_[from] = vote.directors; }
    [[nodiscard]] heartbeat::Vote give(Time now, DirectorId to, Duration stamp, std::vector<IpAddress> addresses);
    void on_promise(DirectorId from, const heartbeat::Vote& promise);
    void on_release(DirectorId from);
    void forget_old(Time now);

    // The end of the promise of all other directors. A director that knows no other one has none.
    [[nodiscard]] Time end_of(const IpAddress& address) const;
    // The end of this director's own promises. `is_held`: it has a grant, so no former process has promised the
    // address.
    [[nodiscard]] Time bound_until(const IpAddress& address, bool is_held) const;

private:
    struct Entry {
        std::map<DirectorId, Time> given{}, received{};  // their ends
        Time void_stamp{};                               // promises for requests up to this one do not count
        Time end{};
    };
    [[nodiscard]] std::set<DirectorId> voters() const;
    [[nodiscard]] bool are_former_promises_void(const IpAddress& address) const;

    DirectorId own_;
    Time started_, stamp_;
    std::set<Time> recent_stamps_;  // a request from before a reboot can have any other time
    std::set<DirectorId> others_;
    std::map<DirectorId, std::vector<DirectorId>> known_to_;  // as in their last votes
    std::set<DirectorId> stopped_;                            // at some time since `started_`
    std::map<IpAddress, Entry> entries_;
};

}  // namespace lvs::witness
