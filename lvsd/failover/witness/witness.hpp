// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_witness: never two holders of a virtual address, even if the directors cannot talk.
//
//   VRRP ──GrantRequest──► Arbiter ──Grants──► VRRP, the warden, the module's adverts, the lifetime of the address
//                     ▲   ▲
//      the others ◄───┘   └───► lvsd-witness ──► etcd
//     (promises.hpp)            (lease.hpp)
//
// VRRP still elects. Its winner gets a grant for an address while
//   - all other directors promise it, or
//   - it has the lease, and its own promises have ended.
// It neither promises an address nor gives up the lease while the kernel may have that address. Two holders would need
// the same lease, or one of them would have broken its promise. A grant ends model::kKernelRemoval before its reason
// does.
//
// The clocks must run at the same rate; their times do not matter. Everything but io/ is pure. Owner: the director.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/config/model/grants.hpp"
#include "lvsd/failover/witness/lease.hpp"
#include "lvsd/failover/witness/promises.hpp"

namespace lvs::witness {

inline constexpr Duration kRenewal = std::chrono::milliseconds(400);
inline constexpr Duration kRecent = std::chrono::seconds(2);  // a word of etcd or of a director counts for this long

struct Effects {
    std::vector<heartbeat::Ballot> ballots;
    std::optional<Request> request;
};

class Arbiter {
public:
    // Continues the grants in `first`. A master that has needed none so far gets the time to find a reason.
    Arbiter(Time now, DirectorId own, const model::GrantRequest& first);

    // Sets the director's name and the ttl of the lease. Call it before the first update(), too.
    void configure(Time now, std::string name, Duration ttl);

    void set_directors(std::set<DirectorId> others) { promises_.set_directors(std::move(others)); }
    // The operator knows that the silent directors are off. It does not count against one that is known to serve.
    void set_forced(bool is_forced) { is_forced_ = is_forced; }

    void set_stances(std::vector<std::string> stances) { lease_.set_stances(std::move(stances)); }

    // Replaces the addresses that the routers hold or want. A new address makes the next round due at once.
    void on_grant_request(Time now, model::GrantRequest request);

    // Takes another director's request, promise or release. For a request it adds a promise to `out`, for the addresses
    // that we neither may hold nor want with a better standing.
    void on_ballot(Time now, const heartbeat::Ballot& ballot, Effects& out);

    // Takes etcd's answer to Effects::request. An error only shows in lease().failure().
    void on_answer(const Answer& answer) { lease_.on_answer(answer); }

    // Computes grants(), and adds the ballots and the request to etcd that are due. Call it after every input, and at
    // deadline().
    void update(Time now, Effects& out);

    // Returns when the next round of requests begins: at most kRenewal after the last one.
    [[nodiscard]] Time deadline() const { return next_round_; }

    [[nodiscard]] const model::Grants& grants() const { return grants_; }

    // Returns the addresses of all masters and candidates in the last GrantRequest, with or without a grant.
    [[nodiscard]] const Addresses& requested() const { return requested_; }

    [[nodiscard]] const Lease& lease() const { return lease_; }
    // The requested addresses without a grant, and since when.
    [[nodiscard]] const std::map<IpAddress, Time>& waiting() const { return waiting_; }

    // Returns whether, within kRecent, another director has said that it serves the address, or etcd has shown it in
    // another director's key.
    [[nodiscard]] bool is_served_elsewhere(Time now, const IpAddress& address) const;

    struct Reasons {  // each holds for all grants, and there is at least one
        bool promise = false, lease = false;
    };

    // Returns whether the promises cover all grants, and whether the lease does. Both are false without grants.
    [[nodiscard]] Reasons reasons(Time now) const;

private:
    struct Withdrawal {
        std::uint64_t number = 0;
        Time gone{};  // without a confirmation
    };
    [[nodiscard]] bool may_hold(const IpAddress& address) const;
    [[nodiscard]] heartbeat::Standing standing_of(Time now, const IpAddress& address) const;
    [[nodiscard]] bool may_force(Time now, const IpAddress& address) const;
    [[nodiscard]] bool is_leased_to_stranger(Time now, const IpAddress& address) const;
    [[nodiscard]] Time end_for(Time now, const IpAddress& address) const;
    void on_promise_request(Time now, DirectorId from, const heartbeat::Vote& vote, Effects& out);
    void update_grants(Time now);
    void request_promises(Time now, Effects& out);
    void update_lease(Time now, Effects& out);

    DirectorId own_;
    Promises promises_;
    Lease lease_;
    model::GrantRequest request_;
    Addresses requested_;
    model::Grants grants_, inherited_;
    std::map<IpAddress, Withdrawal> withdrawn_;  // the kernel may still have these
    std::map<IpAddress, Time> waiting_;
    std::map<IpAddress, Time> served_;  // by another director, as it has said then
    std::optional<Time> disputed_;      // since then another key has had a granted address
    Duration ttl_{};
    Time next_round_{};
    bool is_forced_ = false;
};

}  // namespace lvs::witness
