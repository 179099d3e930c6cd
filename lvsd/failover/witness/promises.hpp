// SPDX-License-Identifier: GPL-2.0-or-later
//
// The promises between the directors, for each address. Pure.
//
// A promise says: "I do not hold this address, I forget all promises that I got for it, and for kPromise I will not
// take it by the lease." Its receiver counts that time from its request, and its sender from the answer, so the
// sender's ends later.
// If the receiver promises the address in turn, the first promise is void. So a planned move waits for no timeout.
// A receiver that gets no requests cannot do that, and waives the promise unasked.
#pragma once

#include <map>
#include <set>

#include "lvsd/cluster/heartbeat/vote.hpp"
#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::witness {

// All versions must agree on it. It is the time of a failover. Less the kernel's time for a removal and one interval of
// the renewals, it must outlast a pause of 2 s.
inline constexpr Duration kPromise = std::chrono::milliseconds(4800);

class Promises {
public:
    // A former process may have promised anything until `now`.
    Promises(Time now, DirectorId own) : own_(own), started_(now), stamp_(now) {}
    void set_directors(std::set<DirectorId> others) { others_ = std::move(others); }

    // Returns whether the last set_directors() has named this director.
    [[nodiscard]] bool knows(DirectorId director) const { return others_.contains(director); }

    void begin_round(Time now);  // the next requests get a new stamp

    // Returns the time of the present round, which identifies its requests. Every round has a later one.
    [[nodiscard]] Time stamp() const { return stamp_; }

    // Builds this round's request for a promise of the addresses. It records and sends nothing.
    [[nodiscard]] heartbeat::Vote request(heartbeat::Standing standing, std::vector<IpAddress> addresses) const;

    // Only records which directors the sender knows. give() answers the request.
    void on_request(DirectorId from, const heartbeat::Vote& vote) { known_to_[from] = vote.directors; }

    // Promises the addresses for kPromise, and forgets the promises that we got for them. Returns the vote to send to
    // `to`. `stamp` is that of its request.
    [[nodiscard]] heartbeat::Vote give(Time now, DirectorId to, Duration stamp, std::vector<IpAddress> addresses);

    // Records the promise until kPromise after our request. Ignores an unknown director and a stamp that is not of a
    // recent round. It skips an address that we have promised since that round.
    void on_promise(DirectorId from, const heartbeat::Vote& promise);

    // Forgets the promises that we got for the addresses, and those still on their way. Returns the vote that says so.
    [[nodiscard]] heartbeat::Vote waive(std::vector<IpAddress> addresses);

    // Frees us from the promises that the waiver names, unless we have answered a later request since.
    void on_waiver(DirectorId from, const heartbeat::Vote& waiver);

    // Notes that the director has stopped, which frees us from our promises to it.
    void on_release(DirectorId from);

    // Frees the entries of the addresses whose promises have all ended.
    void forget_old(Time now);

    // Returns until when all other directors have promised us the address. Time{}: they have not, or no other director
    // is known.
    [[nodiscard]] Time end_of(const IpAddress& address) const;

    // Returns until when this director's own promises of the address bind it; Time{} or a past time: they do not. That
    // includes kPromise after the start, for the promises of a former process. `is_held`: it has a grant, so no former
    // process has promised the address.
    [[nodiscard]] Time bound_until(const IpAddress& address, bool is_held) const;

private:
    struct Given {
        Time end{};
        Duration stamp{};  // the latest request that it answers
    };
    struct Entry {
        std::map<DirectorId, Given> given{};
        std::map<DirectorId, Time> received{};  // their ends
        Time void_stamp{};                      // promises for requests up to this one do not count
        Time end{};
    };
    void forget_received(const IpAddress& address);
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
