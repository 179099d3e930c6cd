// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director's part in following the ranking (ranking.hpp) of one RouterGroup. Pure. Owner: Mastership.
//
//   - Every director publishes its election state.
//   - A master that is not first yields, and names the first one as its successor. That one takes over at once.
//   - A backup leaves the addresses alone while the master's states arrive.
//
// So VRRP only has to notice the end of a master, and does that as fast as it would alone.
#pragma once

#include <optional>
#include <span>

#include "lvsd/director/handoff/handoff.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/failover/claims/desired.hpp"
#include "lvsd/failover/ranking/ranking.hpp"
#include "lvsd/failover/routers/router_groups.hpp"

namespace lvs::director {

inline constexpr Duration kFirstHoldDown = std::chrono::seconds(10), kLongestHoldDown = std::chrono::minutes(15);

class Succession {
public:
    struct Other {  // another director that has this group
        const heartbeat::Peer& peer;
        const heartbeat::ElectionState& state;
        Time last_seen{};
    };

    struct Facts {
        const RouterGroup& group;
        const PoolHealth& health;
        const ReachRead& reach;
        std::span<const heartbeat::Peer> peers;  // also those without a state
        std::vector<Other> others{};
        std::vector<RouterSituation> routers{};  // by election; empty until this lvsd has read them all
        bool is_master = false;                  // until then, the role that the warden has
        ClaimResult claim = ClaimResult::none;
        bool gets_grants = true, reaches_witness = true;
        bool is_stale = false, is_behind = false;  // as ClusterAgent has them
        bool lacks_connections = false;            // as Lifecycle has it
        std::size_t other_members = 0;
        Duration restart_lease{};
        bool awaits_restart = false;  // another lvsd restarts, and its warden has no cluster link
        bool has_witness = false;
    };

    struct Handover {
        cluster::DirectorId successor = 0;
        Element reason = Element::preference;
        Time planned{};
        Time missed{};    // when the successor's states were last overdue
        Duration wait{};  // from now until the reason is certain; 0: the master may yield
    };

    // `former` is what the former lvsd knew of this group.
    Succession(Time now, cluster::DirectorId id, const SavedElectionState& former = {});

    // Computes the state, the ranking and all that follows from them. Call it after every change of the facts, and
    // several times a second unless is_calm().
    void update(Time now, const Facts& facts);

    // Notes that this master has stepped down for handover(), which must be present. Call update() after it.
    void yield(Time now);

    [[nodiscard]] const heartbeat::ElectionState& state() const { return own_; }
    [[nodiscard]] const Ranking& ranking() const { return ranking_; }

    // Returns the director to which this master is going to yield. Absent: it stays.
    [[nodiscard]] const std::optional<Handover>& handover() const { return plan_; }

    // Returns whether another director has named this one as its successor in the last update(), and not before.
    [[nodiscard]] bool is_newly_named() const { return is_newly_named_; }

    // Returns whether, since the last update(), this master has reason to send gratuitous ARP again.
    [[nodiscard]] bool must_announce() const { return must_announce_; }

    // Returns the veto for the group's routers. Absent: they keep the one that they have from the former lvsd.
    [[nodiscard]] const std::optional<vrrp::Veto>& veto() const { return veto_; }

    // Returns the elections whose networks the directors probe, with bits as in heartbeat::ElectionState::cuts.
    [[nodiscard]] std::uint64_t probed() const { return probed_; }

    // Returns the elections that have gateways, of which none answers. The bits are the same.
    [[nodiscard]] std::uint64_t silent_gateways() const { return silent_gateways_; }

    // Returns since when this backup would serve worse than the master. Absent: it would not.
    [[nodiscard]] std::optional<Time> worse_since() const { return worse_since_; }

    // Returns how long a backup waits after the master's last state.
    [[nodiscard]] Duration veto_duration() const { return veto_duration_; }

    // Returns whether nothing changes by the passing of time, or by a repeated state.
    [[nodiscard]] bool is_calm() const { return is_calm_; }

private:
    [[nodiscard]] bool has_running_timer(Time now, const Facts& facts) const;
    void read_routers(Time now, const Facts& facts);
    void read_claim(Time now, const Facts& facts);
    void compare_routes(Time now, const Facts& facts);
    void find_cuts(const Facts& facts);
    [[nodiscard]] bool is_cut() const { return is_apart_ || own_.misses_adverts; }
    void read_reach(const Facts& facts);
    void follow_master(Time now, const Facts& facts);
    [[nodiscard]] bool is_settling(Time now, const Facts& facts) const;
    [[nodiscard]] heartbeat::Restraint restraint(Time now, const Facts& facts) const;
    void update_ranking(Time now, const Facts& facts);
    [[nodiscard]] bool is_left_to_vrrp(const Facts& facts) const;
    [[nodiscard]] const Candidate& own_place() const;
    [[nodiscard]] const Candidate* best_successor() const;
    [[nodiscard]] Duration time_to_confirm(const Facts& facts, const Candidate& successor) const;
    void plan_handover(Time now, const Facts& facts);
    void update_isolation(Time now, const Facts& facts);
    [[nodiscard]] bool needs_isolation_penalty(Time now, const Facts& facts) const;
    void on_stepped_down(Time now, const Facts& facts);
    void name_successor(Time now, cluster::DirectorId successor);
    void accept_handover(Time now, const Facts& facts);
    void hold_down(Time now);
    void defer_to_master(Time now, const Facts& facts);
    [[nodiscard]] std::optional<vrrp::Veto> veto_of(Time now, const Facts& facts) const;

    cluster::DirectorId id_;
    Time begun_;
    Time listens_until_;  // for the other directors, after a start or an isolation
    heartbeat::ElectionState own_;
    Ranking ranking_;
    std::optional<vrrp::Veto> veto_;
    bool is_calm_ = false;

    // The routers.
    vrrp::Adverts adverts_ = vrrp::Adverts::awaited;
    Time adverts_since_{};       // the last change of `adverts_` or of the role
    std::uint64_t overdue_ = 0;  // bits as in heartbeat::ElectionState::cuts
    std::uint64_t probed_ = 0;
    Duration veto_duration_{};
    bool has_switched_over_ = false;
    bool is_apart_ = false;               // a network does not connect all directors
    std::optional<Time> isolated_since_;  // it is alone, and cannot serve

    // The default routes.
    std::uint64_t silent_gateways_ = 0;  // bits as in heartbeat::ElectionState::cuts
    std::uint64_t lacking_routes_ = 0;   // the same bits
    Time routes_settled_;                // until then a backup may still have a route that came with the addresses

    // The cloud.
    bool has_address_in_cloud_;  // the last claim that is known to have succeeded was ours
    std::optional<Time> claim_failed_;

    // As the master.
    std::optional<Handover> plan_;
    Time left_{};
    bool must_announce_ = false;

    // As a backup.
    bool knows_master_ = false;  // at some time since `begun_`, be it this director
    cluster::DirectorId defers_to_ = 0;
    Time master_seen_{}, defers_until_{};
    Time met_master_{};  // the last change of ElectionState::master, or the end of a fault since
    std::optional<Time> outranks_since_, worse_since_;
    Time pools_changed_{};              // when `own_.unserved` last did
    bool was_worse_ = false;            // than the last master that was heard
    bool master_shows_penalty_ = true;  // the last one was configured with a higher priority than a penalty gives
    bool is_named_ = false, is_newly_named_ = false;
    Duration hold_down_{};
    Time held_down_until_{};
};

// Returns the bit of the election at this position in RouterGroup::elections, for heartbeat::ElectionState::cuts.
[[nodiscard]] constexpr std::uint64_t election_bit(std::size_t position) {
    return std::uint64_t{1} << position % 64;
}

}  // namespace lvs::director
