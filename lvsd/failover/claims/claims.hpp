// SPDX-License-Identifier: GPL-2.0-or-later
//
// The `claim` programs of the virtual routers. A provider sends a floating address to the director that has asked last,
// so the master must be the last one to ask. Pure. Owner: the director.
//
// - Only a master runs its program, and only one at a time. The program is killed when the role ends.
// - Only a success that began after the last sign of another master counts.
// - The provider may still work on a request of that other master. So one more run follows, a timeout later.
// - A director can take the address and die unheard. `claim_refresh` repairs that.
// - A new lvsd does not know what the warden has heard, so it claims again.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/director/running_config.hpp"

namespace lvs::director {

enum class ClaimReason : std::uint8_t { master, other_master, confirm, refresh };

class Claims final : public Part {
public:
    Claims(RunningConfig& config, Output& out, DesiredClaims& own) : engine_(config.engine()), out_(out), own_(own) {}

    // Restarts the claim of a router whose state has changed, and asks for another run after a contest. Ignores routers
    // without `claim`, and the IPv6 events of a router that has IPv4, too.
    void on_event(const vrrp::Event& event);

    // Asks for another run of every claim if a director that was gone or deaf is no longer so.
    void on_peers(const heartbeat::Peers& peers);

    // Records the result of a run; a failed one is repeated after 1 to 4 s. Emits an event, except for a repeated
    // failure or a routine refresh. Ignores a run that is no longer desired.
    void on_end(Time now, const ClaimEnded& ended);

    // Begins the runs that are due, and updates Desired::claims and Desired::claimed. Begins none before the routers
    // run.
    void derive(Time now);

    // Returns when the next run is due. Absent: none is planned.
    [[nodiscard]] Deadline deadline() const override;

    // Adds a problem for each router whose last run has failed.
    void describe(Readings& readings) const override;

    // Returns the state of the router's claim, as of the last derive().
    [[nodiscard]] ClaimResult result_of(const std::string& router) const;

    [[nodiscard]] std::uint64_t generation() const override { return own_.claimed.generation + results_.generation; }

private:
    // The provider may carry out another director's request after ours. That is most likely at once, and possible until
    // the timeout of its program. So a claim is repeated at both times.
    static constexpr int kConfirmations = 2;

    struct Run {
        ClaimId id{};
        ClaimReason reason{};
        runner::Command command;
    };
    struct Claim {
        runner::Command command{};  // without LVSD_REASON
        Duration refresh{};
        std::optional<ClaimReason> needed = ClaimReason::master;  // by facts that no run has covered
        int confirmations = kConfirmations;                       // that are still to run
        std::optional<Run> run{};
        Time ended{};         // the last run
        Duration pause{};     // after it; it doubles until the claim has settled, because providers limit the rate
        std::string error{};  // why the last run failed; empty: it did not
        bool has_had_rival = false;  // a second master, since the last run that succeeded

        void on_contest();
        [[nodiscard]] Deadline next_run() const;
        [[nodiscard]] ClaimResult result() const;
    };
    void begin(Claim& claim);

    const engine::Engine& engine_;
    Output& out_;
    DesiredClaims& own_;
    std::map<std::string, Claim> claims_;  // by router; only masters have one
    std::set<std::string> reachable_;      // the known directors that are neither gone nor deaf
    std::ptrdiff_t answering_ = 0;         // how many directors answer on the cluster link
    std::uint64_t runs_ = 0;
    Versioned<std::map<std::string, ClaimResult>> results_;
};

}  // namespace lvs::director
