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
// The clocks must run at the same rate; their times do not matter. The Arbiter is pure. Its owner is the driver, whose
// thread renews the grants while the main loop is busy.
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

// All that the director tells the Arbiter.
struct Settings {
    DirectorId own = 0;  // it does not change
    std::string name{};
    Duration ttl{};                              // a master without a backup takes twice as long a lease
    std::set<DirectorId> others{};               // all must promise
    std::set<DirectorId> unheard{};              // the others that do not answer on the cluster link
    std::vector<std::uint64_t> cluster{};        // as in Record
    bool is_clone = false;                       // as in Record
    std::vector<std::string> election_states{};  // as in Record
    model::GrantRequest request{};               // the addresses that the routers hold or want

    // The operator knows that the unheard directors are off. It does not count against one that is known to serve.
    bool is_forced = false;

    friend bool operator==(const Settings&, const Settings&) = default;
};

struct Effects {
    std::vector<heartbeat::Ballot> ballots;
    std::optional<Request> request;
};

// The driver tells the director that the Arbiter has run.
struct Progress {
    std::vector<heartbeat::Ballot> ballots;  // to send
};

class Arbiter {
public:
    // Continues the grants in `first.request`. A master that has needed none so far gets the time to find a reason.
    Arbiter(Time now, Settings first);

    // Replaces the settings. A newly requested address makes the next round due at once.
    void configure(Time now, Settings settings);

    // Replaces only Settings::request.
    void on_grant_request(Time now, model::GrantRequest request);

    // Takes another director's vote. For a request it adds a promise to `out`, for the addresses that
    // we neither may hold nor want with a better standing.
    void on_ballot(Time now, const heartbeat::Ballot& ballot, Effects& out);

    // Takes etcd's answer to Effects::request. An error only shows in lease().failure().
    void on_answer(Time now, const Answer& answer) { lease_.on_answer(now, answer); }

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

    // Returns whether, within kRecent, another director has said that it serves the address, or has written it to etcd.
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
    [[nodiscard]] bool has_peer() const;  // on the cluster link
    [[nodiscard]] bool can_get_grant(Time now) const;
    [[nodiscard]] heartbeat::Standing standing_of(const IpAddress& address) const;
    [[nodiscard]] bool may_force(Time now, const IpAddress& address) const;
    [[nodiscard]] bool is_leased_to_stranger(Time now, const IpAddress& address) const;
    [[nodiscard]] Time end_for(Time now, const IpAddress& address) const;
    void on_promise_request(Time now, DirectorId from, const heartbeat::Vote& vote, Effects& out);
    void update_grants(Time now);
    void request_promises(Time now, Effects& out);
    void waive_promises(Effects& out);
    [[nodiscard]] Time next_round_after(Time now) const;
    [[nodiscard]] Duration choose_ttl(Time now);
    void update_lease(Time now, Effects& out);

    Settings settings_;
    Promises promises_;
    Lease lease_;
    Addresses requested_;
    model::Grants grants_, inherited_;
    std::map<IpAddress, Withdrawal> withdrawn_;  // the kernel may still have these
    std::map<IpAddress, Time> given_up_;         // when their grants ended; a promise may outlast that
    std::map<IpAddress, Time> waiting_;
    std::map<IpAddress, Time> served_;  // by another director, as it has said then
    std::map<IpAddress, Time> leased_;  // the same, while it also reached etcd
    Time accompanied_;                  // when another director last showed that it runs, or this one had no grant
    Time next_round_{};
};

}  // namespace lvs::witness
