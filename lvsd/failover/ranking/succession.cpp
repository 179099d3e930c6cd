// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/ranking/succession.hpp"

#include <algorithm>
#include <concepts>
#include <utility>

#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/failover/witness/promises.hpp"

namespace lvs::director {
namespace {

using heartbeat::Reachability;
using heartbeat::Restraint;
using heartbeat::Way;
using vrrp::Adverts;

constexpr Duration kInFlight = std::chrono::milliseconds(100);      // a state that arrives sooner may be the last one
constexpr Duration kConfirmation = std::chrono::milliseconds(300);  // longer than a round of probes
constexpr Duration kLostState = heartbeat::kInterval * 7 / 4;       // a longer gap between two states shows a loss
constexpr Duration kShortIsolation = std::chrono::milliseconds(2250);  // two probes of the gateway; VRRP outlasts it
constexpr Duration kFirstListen = std::chrono::seconds(3);             // until a new lvsd has heard the master
constexpr Duration kSettling = std::chrono::seconds(3);                // until a backup has noticed every cut
constexpr Duration kClaimMemory = std::chrono::minutes(1);  // at the latest then a failed claim is worth another try
constexpr Duration kHoldDownMemory = std::chrono::hours(1);
constexpr std::uint64_t kAllElections = UINT64_MAX;

// Returns the election_bit() of each election that passes the test.
std::uint64_t elections_where(const RouterGroup& group, std::predicate<const RouterGroup::Election&> auto passes) {
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < group.elections.size(); ++i)
        if (passes(group.elections[i])) bits |= election_bit(i);
    return bits;
}

std::uint64_t elections_on(const RouterGroup& group, const std::set<std::string>& interfaces) {
    return elections_where(group, [&interfaces](const auto& each) { return interfaces.contains(each.interface); });
}

std::uint64_t elections_without_gateway(const Succession::Facts& facts) {
    return elections_where(facts.group, [&facts](const auto& each) {
        return facts.reach.without_gateway.contains({each.interface, each.family});
    });
}

// With two other masters, a director stays with the one that it follows.
const Succession::Other* other_master(const Succession::Facts& facts, cluster::DirectorId followed) {
    const Succession::Other* master = nullptr;
    for (const auto& other : facts.others)
        if (other.state.is_master && (master == nullptr || other.peer.id == followed)) master = &other;
    return master;
}

bool has_isolation_penalty(const Succession::Facts& facts) {
    return std::ranges::any_of(facts.routers, [](const RouterSituation& each) { return each.machine.takes_penalty; });
}

// With a witness, a new lvsd is bound by whatever the former one may have promised.
Duration settling_time(const Succession::Facts& facts) {
    return facts.has_witness ? witness::kPromise : kSettling;
}

}  // namespace

Succession::Succession(Time now, cluster::DirectorId id, const SavedElectionState& former)
    : id_(id),
      begun_(now),
      listens_until_(now + kFirstListen),
      own_{.default_routes = former.default_routes},
      routes_settled_(now + kSettling),
      has_address_in_cloud_(!former.claim_fails) {}

void Succession::update(Time now, const Facts& facts) {
    const bool was_master = own_.is_master;
    const bool could_hold = own_.may_hold;
    const bool was_cut = is_cut();
    const bool lacked_route = lacking_routes_ != 0;
    const bool had_rival = own_.is_master && own_.master != 0;
    const auto were_silent = std::exchange(silent_gateways_, elections_without_gateway(facts));
    read_routers(now, facts);
    if (was_master && !own_.is_master) routes_settled_ = now + kSettling;
    read_claim(now, facts);
    compare_routes(now, facts);
    find_cuts(facts);
    read_reach(facts);

    // One fault may have hidden another one.
    const bool has_recovered =
        (own_.may_hold && !could_hold) || (was_cut && !is_cut()) || (lacked_route && lacking_routes_ == 0);
    if (has_recovered && own_.master != 0) met_master_ = now;

    follow_master(now, facts);
    accept_handover(now, facts);
    update_ranking(now, facts);

    if (was_master && !own_.is_master) on_stepped_down(now, facts);
    plan_handover(now, facts);
    defer_to_master(now, facts);
    update_isolation(now, facts);
    veto_ = veto_of(now, facts);

    // The neighbors may have learned a rival's MAC address, and a silent gateway may have missed the takeover.
    const bool has_regained_gateway = (were_silent & ~silent_gateways_) != 0 && !has_isolation_penalty(facts);
    must_announce_ = own_.is_master && own_.master == 0 && (had_rival || has_regained_gateway);

    const bool is_settled = own_.is_master ? own_.master == 0 : adverts_ == Adverts::arrive || facts.others.empty();
    const bool is_handing_over = plan_ || own_.successor != 0;
    is_calm_ = is_settled && !is_handing_over && !own_.is_missed && !has_running_timer(now, facts);
}

bool Succession::has_running_timer(Time now, const Facts& facts) const {
    const Time end = std::max(
        {listens_until_, routes_settled_, met_master_ + settling_time(facts), held_down_until_, defers_until_});
    const bool awaits_preempt_delay = outranks_since_ && facts.group.preempts && !own_.preempts;
    const bool awaits_isolation = isolated_since_ && !own_.is_isolated;
    return now < end || awaits_preempt_delay || awaits_isolation || own_.claim_fails || worse_since_;
}

// ---- the election state -----------------------------------------------------------------------------------

void Succession::read_routers(Time now, const Facts& facts) {
    const auto& group = facts.group;
    const std::pair before(own_.is_master, adverts_);
    const bool is_read = !facts.routers.empty();
    const auto is_master = [](const RouterSituation& each) { return each.machine.state == vrrp::State::master; };

    own_.group = group.first().id;
    own_.vrid = group.first().vrid;
    own_.is_master = is_read ? std::ranges::any_of(facts.routers, is_master) : facts.is_master;
    own_.may_hold = own_.is_master || (is_read && facts.gets_grants);
    own_.priority = is_read ? facts.routers.front().machine.priority : group.best_priority;
    own_.priority_loss = static_cast<std::uint8_t>(std::max(group.best_priority - own_.priority, 0));

    // In doubt nothing moves: a master publishes a pool of unknown health as served, and a backup as unserved.
    own_.pools = facts.health.pools;
    const auto& unserved = own_.is_master ? facts.health.down : facts.health.not_up;
    if (own_.unserved != unserved) pools_changed_ = now;
    own_.unserved = unserved;
    own_.has_no_server = facts.health.are_all_down;

    adverts_ = is_read ? Adverts::arrive : Adverts::awaited;
    overdue_ = 0;
    veto_duration_ = heartbeat::kSilence;
    has_switched_over_ = false;
    for (std::size_t i = 0; i < facts.routers.size(); ++i) {
        const auto& machine = facts.routers[i].machine;
        const bool is_delayed = machine.state == vrrp::State::initialize && !own_.is_master;
        if (!machine.is_running || is_delayed || machine.held) own_.may_hold = false;
        if (machine.preempt_suspended) has_switched_over_ = true;
        if (machine.adverts == Adverts::awaited) adverts_ = Adverts::awaited;
        if (machine.adverts == Adverts::overdue && !own_.is_master) overdue_ |= election_bit(i);
        veto_duration_ = std::max(veto_duration_, 3 * machine.interval);
    }

    if (overdue_ != 0) adverts_ = Adverts::overdue;
    if (before != std::pair(own_.is_master, adverts_)) adverts_since_ = now;
    own_.misses_adverts = overdue_ != 0;

    const bool is_master_again = own_.is_master && !before.first;
    if (is_master_again || now >= left_ + heartbeat::kSilence) own_.successor = 0;
    if (is_master_again) held_down_until_ = std::min(held_down_until_, now);
}

// A failed claim does no harm while the cloud still sends the clients here.
void Succession::read_claim(Time now, const Facts& facts) {
    const bool starts_as_backup = now == begun_ && !own_.is_master;
    if (starts_as_backup) has_address_in_cloud_ = false;

    own_.has_claimed = own_.is_master && facts.claim == ClaimResult::succeeded;
    const auto has_claimed = [](const Other& each) { return each.state.has_claimed; };
    if (own_.has_claimed) has_address_in_cloud_ = true;
    if (std::ranges::any_of(facts.others, has_claimed) || facts.claim == ClaimResult::lost)
        has_address_in_cloud_ = false;

    const bool has_failed = facts.claim >= ClaimResult::failed;
    if (own_.is_master && has_failed && !has_address_in_cloud_) claim_failed_ = now;

    // A failure during an isolation says nothing about the next claim.
    if (own_.has_claimed || !facts.group.has_claim || has_isolation_penalty(facts)) claim_failed_.reset();

    const bool is_trying = own_.is_master && own_.successor == 0 && !has_failed;
    const auto memory = std::clamp(hold_down_, kFirstHoldDown, kClaimMemory);
    own_.claim_fails = claim_failed_ && now < *claim_failed_ + memory && !is_trying;
}

// A default route is expected only where a backup has had one, because a master's may come with its addresses.
void Succession::compare_routes(Time now, const Facts& facts) {
    const auto& routes = facts.reach.default_routes;
    const auto routed = elections_where(facts.group, [&routes](const auto& each) {
        return routes.contains(each.family) && routes.at(each.family).contains(each.interface);
    });
    const auto unrouted = elections_where(facts.group, [&routes](const auto& each) {
        return routes.contains(each.family) && routes.at(each.family).empty();
    });

    std::uint64_t expected = 0;
    for (const auto& other : facts.others)
        expected |= other.state.default_routes;

    // A master remembers the expectation for a backup that loses its route later.
    if (own_.is_master) own_.default_routes |= expected & routed;
    if (!own_.is_master && now >= routes_settled_) own_.default_routes = routed;
    lacking_routes_ = (expected | own_.default_routes) & unrouted;
}

void Succession::find_cuts(const Facts& facts) {
    std::uint64_t apart = 0;
    std::uint64_t reported = 0;
    own_.is_missed = false;
    for (const auto& [peer, state, last_seen] : facts.others) {
        const bool is_second_master = own_.is_master && state.is_master && last_seen >= adverts_since_ + kInFlight;
        if (is_second_master || peer.way != Way::direct) apart = kAllElections;
        if (state.is_missed) apart |= overdue_;
        apart |= elections_on(facts.group, peer.lost);

        if (own_.is_master && state.misses_adverts) own_.is_missed = true;
        reported |= state.cuts;
    }

    is_apart_ = apart != 0;
    const auto without_gateway = lacking_routes_ | silent_gateways_;
    own_.cuts = facts.others.empty() ? 0 : apart | without_gateway;
    probed_ = own_.cuts | reported;
}

void Succession::read_reach(const Facts& facts) {
    std::optional<Reachability> worst;
    std::set<std::string> interfaces;
    own_.best_reach = Reachability::unknown;
    own_.hints.clear();
    for (std::size_t i = 0; i < facts.group.elections.size(); ++i) {
        if ((probed_ & election_bit(i)) == 0) continue;

        const auto& election = facts.group.elections[i];
        const auto found = facts.reach.interfaces.find(election.interface);
        auto result = found == facts.reach.interfaces.end() ? ReachRead::Interface{} : found->second;
        auto reach = result.reach[election.family];
        if ((lacking_routes_ & election_bit(i)) != 0) reach = std::min(reach, Reachability::neighbors);

        worst = std::min(worst.value_or(reach), reach);
        own_.best_reach = std::max(own_.best_reach, reach);

        // Not all hints may fit, so those that answer come first.
        const auto place = reach >= Reachability::neighbors ? own_.hints.begin() : own_.hints.end();
        const bool is_first_election = interfaces.insert(election.interface).second;
        if (is_first_election) own_.hints.insert(place, result.hints.begin(), result.hints.end());
    }

    if (own_.hints.size() > heartbeat::kMaxHints) own_.hints.resize(heartbeat::kMaxHints);
    own_.reach = worst.value_or(Reachability::unknown);
}

void Succession::follow_master(Time now, const Facts& facts) {
    const auto* master = other_master(facts, own_.master);
    const auto before = std::exchange(own_.master, master != nullptr ? master->peer.id : 0);
    if (own_.master != before) met_master_ = now;
    if (master != nullptr || own_.is_master) knows_master_ = true;
    if (master != nullptr) master_shows_penalty_ = master->state.best_priority() > vrrp::kMaxPenalizedPriority;

    // `preempt_delay` runs while this director could preempt.
    const bool is_backup = master != nullptr && own_.may_hold && !own_.is_master;
    const bool outranks = is_backup && own_.priority > master->state.priority;
    outranks_since_ = outranks ? outranks_since_.value_or(now) : std::optional<Time>();
    const bool has_waited = now >= outranks_since_.value_or(now) + facts.group.preempt_delay;
    own_.preempts = facts.group.preempts && has_waited && (own_.is_master || !is_settling(now, facts));
}

bool Succession::is_settling(Time now, const Facts& facts) const {
    return now < met_master_ + settling_time(facts);
}

Restraint Succession::restraint(Time now, const Facts& facts) const {
    if (!facts.reaches_witness) return Restraint::no_witness;

    // A master that has served through a restart trusts its configuration until a member shows a newer one.
    if (own_.is_master ? facts.is_behind : facts.is_stale) return Restraint::old_configuration;

    if (facts.lacks_connections) return Restraint::lacks_connections;
    if (claim_failed_) return Restraint::failed_claim;
    if (is_cut()) return Restraint::cut;
    if (now < held_down_until_) return Restraint::hold_down;
    if (has_switched_over_) return Restraint::switchover;
    return is_settling(now, facts) ? Restraint::settling : Restraint::none;
}

// ---- the ranking ------------------------------------------------------------------------------------------

void Succession::update_ranking(Time now, const Facts& facts) {
    own_.restraint = restraint(now, facts);

    std::vector<Candidate> candidates{{.id = id_, .state = own_}};
    for (const auto& other : facts.others)
        candidates.push_back({other.peer.id, other.peer.name, other.state});
    ranking_ = rank(std::move(candidates));

    const auto master = std::ranges::find(ranking_, own_.master, &Candidate::id);
    const auto& score = own_place().score;
    const bool is_worse = own_.may_hold && !own_.is_master && master != ranking_.end() && score < master->score &&
                          deciding_element(score, master->score) != Element::preference;
    worse_since_ = is_worse ? worse_since_.value_or(now) : std::optional<Time>();
    if (master != ranking_.end() && own_.may_hold) was_worse_ = is_worse;

    // The hold-down time counts only while this director is well.
    const bool is_well = !is_worse && !is_apart_;
    if (now < held_down_until_ && !is_well) held_down_until_ = now + hold_down_;
}

// A ranking moves both families together. That is wrong if they are independent, and a director can hold only one.
bool Succession::is_left_to_vrrp(const Facts& facts) const {
    const auto may_hold = [](const Candidate& each) { return each.state.may_hold; };
    return facts.group.may_split && !facts.routers.empty() && !std::ranges::all_of(ranking_, may_hold);
}

const Candidate& Succession::own_place() const {
    return *std::ranges::find(ranking_, id_, &Candidate::id);
}

// A backup must get our states, or it would not learn that it is named.
const Candidate* Succession::best_successor() const {
    const auto best = std::ranges::find_if(ranking_, [this](const Candidate& each) {
        return each.id != id_ && each.state.may_hold && (each.state.is_master || each.state.master == id_);
    });
    return best == ranking_.end() ? nullptr : &*best;
}

// ---- the master -------------------------------------------------------------------------------------------

// Two directors notice one fault of the network or of the servers at different times. That must move nothing.
Duration Succession::time_to_confirm(const Facts& facts, const Candidate& successor) const {
    const auto element = deciding_element(own_place().score, successor.score);
    if (successor.state.is_master || element == Element::clients || element == Element::self_check)
        return kConfirmation;

    // A reload changes the configured priority a moment before the routers follow, which looks like a tracker's weight.
    // And during a search a few lost probes can hide the master's lead.
    const bool may_be_mistaken = successor.state.restraint != Restraint::none || probed_ != 0;
    if (element == Element::preference && may_be_mistaken) return kConfirmation;
    if (element != Element::servers) return {};

    std::optional<Duration> shortest;
    for (const auto& [pool, lag] : facts.health.lags) {
        if (!is_unserved(own_.unserved, pool) || is_unserved(successor.state.unserved, pool)) continue;

        // A later plan comes from a change at the successor, such as a repair that our checks have yet to see.
        const bool follows_fall = plan_->planned <= pools_changed_;
        const auto wait = follows_fall ? lag.after_fall : lag.usual;
        shortest = std::min(shortest.value_or(wait), wait);
    }
    return shortest.value_or(kConfirmation);
}

void Succession::plan_handover(Time now, const Facts& facts) {
    const auto* successor = best_successor();
    const bool is_searching = probed_ != 0 || (successor != nullptr && successor->state.reach != Reachability::unknown);
    const auto is_unsure = [is_searching](const Candidate& each) {
        const bool lacks_reach = is_searching && each.state.reach == Reachability::unknown;
        return each.state.is_master && (each.state.successor != 0 || lacks_reach);
    };
    const bool is_master = own_.is_master && !facts.routers.empty();
    const bool may_yield = is_master && std::ranges::none_of(ranking_, is_unsure) && !is_left_to_vrrp(facts);

    if (!may_yield || successor == nullptr || successor->score < own_place().score) {
        plan_.reset();
        return;
    }

    const auto reason = deciding_element(own_place().score, successor->score);
    const auto is_successor = [successor](const Other& each) { return each.peer.id == successor->id; };
    const auto& [peer, state, last_seen] = *std::ranges::find_if(facts.others, is_successor);
    if (!plan_ || plan_->successor != successor->id || plan_->reason != reason) plan_ = {successor->id, reason, now};

    // The successor may have failed. Or the network has paused, and the two find their neighbors again at different
    // times.
    const auto longest_gap = peer.way == Way::witness ? witness::kTimeout : kLostState;
    if (now > last_seen + longest_gap) plan_->missed = now;

    // Only a later state of the successor confirms the reason.
    const auto confirmation = time_to_confirm(facts, *successor);
    const auto certain = std::max(plan_->planned + confirmation, plan_->missed + kConfirmation);
    plan_->wait = std::max(certain - std::max(last_seen, plan_->planned), Duration{});
}

// A director that can talk with no other one cannot name a successor. Its adverts may still go out, so it says by its
// priority that it cannot serve. That costs nothing if the others are dead.
void Succession::update_isolation(Time now, const Facts& facts) {
    const auto is_in_witness = [](const Other& each) { return each.peer.way == Way::witness; };
    const bool can_talk =
        std::ranges::any_of(facts.peers, &heartbeat::Peer::answers) || std::ranges::any_of(facts.others, is_in_witness);
    const bool is_alone = facts.other_members > 0 && !can_talk;

    const bool cannot_serve = silent_gateways_ != 0 || own_.has_no_server;

    if (!is_alone || !cannot_serve)
        isolated_since_.reset();
    else if (!isolated_since_ || facts.awaits_restart)
        isolated_since_ = now;

    // The penalty would cost a master its addresses, so it first outwaits a pause of the network.
    const bool must_wait = own_.is_master && !has_isolation_penalty(facts);
    const bool was_isolated = own_.is_isolated;
    own_.is_isolated = isolated_since_ && (!must_wait || now >= *isolated_since_ + kShortIsolation);
    if (was_isolated && !own_.is_isolated) listens_until_ = std::max(listens_until_, now + heartbeat::kSilence);
}

// After a repair or a restart it must not displace the master that has served meanwhile, and must first hear that one.
bool Succession::needs_isolation_penalty(Time now, const Facts& facts) const {
    const bool is_second_master = own_.is_master && own_.master != 0;
    const auto follows_us = [this](const Other& each) { return each.state.master == id_; };
    const bool is_followed = !facts.others.empty() && std::ranges::all_of(facts.others, follows_us);
    const bool is_listening = !is_followed && now < listens_until_;
    return own_.is_isolated || (has_isolation_penalty(facts) && (is_second_master || is_listening));
}

void Succession::yield(Time now) {
    const auto handover = *std::exchange(plan_, std::nullopt);
    if (handover.reason != Element::preference) hold_down(now);
    name_successor(now, handover.successor);
}

// After a fault or an operator's command the routers step down by themselves. A named backup waits for no timer.
void Succession::on_stepped_down(Time now, const Facts& facts) {
    const bool is_displaced = own_.successor == 0 && has_isolation_penalty(facts);
    if (is_displaced) hold_down(now);

    const bool is_for_good = !own_.may_hold || has_switched_over_;
    const auto* successor = best_successor();
    if (is_for_good && own_.successor == 0 && successor != nullptr) name_successor(now, successor->id);

    // A master that has displaced this one may have claimed the addresses long ago.
    if (own_.successor == 0) has_address_in_cloud_ = false;
}

void Succession::name_successor(Time now, cluster::DirectorId successor) {
    own_.successor = successor;
    left_ = now;
    met_master_ = now;

    defers_to_ = successor;
    master_seen_ = now;
    defers_until_ = now + veto_duration_;
}

// ---- a backup ---------------------------------------------------------------------------------------------

void Succession::accept_handover(Time now, const Facts& facts) {
    const auto names_us = [this](const Other& each) { return !each.state.is_master && each.state.successor == id_; };
    const bool is_named = !facts.routers.empty() && std::ranges::any_of(facts.others, names_us);
    const bool has_failed = is_named_ && !is_named && !own_.is_master && own_.master == 0;
    is_newly_named_ = is_named && !is_named_;
    is_named_ = is_named;

    if (is_newly_named_) defers_until_ = {};
    if (has_failed) hold_down(now);
}

// The time doubles with each hold-down, so that a fault that comes and goes moves the addresses less and less often.
void Succession::hold_down(Time now) {
    if (now >= held_down_until_ + kHoldDownMemory) hold_down_ = {};
    hold_down_ = std::clamp(2 * hold_down_, kFirstHoldDown, kLongestHoldDown);
    held_down_until_ = now + hold_down_;
}

// Finds out until when the lack of adverts must cause no takeover.
void Succession::defer_to_master(Time now, const Facts& facts) {
    const bool has_named = own_.successor != 0;
    if (own_.is_master ? !has_named : adverts_ == Adverts::arrive) {
        defers_until_ = {};
        return;
    }

    // The warden of a master that restarts has no cluster link.
    const auto former = std::ranges::find(facts.peers, defers_to_, &heartbeat::Peer::id);
    if (former != facts.peers.end() && former->state == heartbeat::PeerState::stopped && now < defers_until_)
        defers_until_ = master_seen_ + (former->is_restarting ? facts.restart_lease : Duration{});

    for (const auto& [peer, state, last_seen] : facts.others) {
        const bool has_resigned = peer.id == defers_to_ && !state.is_master && state.successor == 0;
        if (has_resigned && !has_named) defers_until_ = {};
    }

    // Only a state from after the last advert shows that the master lives. etcd repeats the state of a dead one,
    // so these count for a shorter time.
    for (const auto& [peer, state, last_seen] : facts.others) {
        const bool is_after_adverts = last_seen >= adverts_since_ + (state.is_missed ? Duration{} : kInFlight);
        if (!state.is_master || (adverts_ == Adverts::overdue && !is_after_adverts)) continue;

        defers_to_ = peer.id;
        master_seen_ = last_seen;
        defers_until_ = last_seen + (peer.way == Way::witness ? heartbeat::kSilence : veto_duration_);
    }
}

std::optional<vrrp::Veto> Succession::veto_of(Time now, const Facts& facts) const {
    const bool is_informed = knows_master_ && !facts.routers.empty();
    if (!is_informed && now < begun_ + kFirstListen) return veto_;

    vrrp::Veto veto;
    veto.expects_penalty = facts.other_members != 0 && master_shows_penalty_;
    veto.takes_penalty = needs_isolation_penalty(now, facts);
    if (own_.is_master && own_.successor == 0) return veto;

    veto.takeover = std::max(defers_until_ - now, Duration{});
    if (is_left_to_vrrp(facts)) return veto;

    // A master whose states arrive yields by itself. Without them it may only be restarting. An isolated backup would
    // not serve better than any master.
    veto.is_strict = own_.master != 0 || own_.is_isolated;
    veto.preemption = std::max(met_master_ + facts.restart_lease - now, Duration{});

    // After that VRRP decides, unless this director knows that it could not serve.
    const bool is_unheard = std::ranges::any_of(facts.routers, &RouterSituation::is_one_way);
    const bool lacks_servers = was_worse_ && !own_.unserved.empty();
    if (veto.is_strict || is_unheard || lacks_servers || claim_failed_) veto.preemption = Duration::max();

    // A director with a former key gets no states. So if it is stale, it assumes that another backup is better.
    const auto is_backup = [](const Candidate& each) { return !each.state.is_master; };
    const auto first = std::ranges::find_if(ranking_, is_backup);
    veto.goes_last = facts.other_members >= 2 && (facts.is_stale || (first != ranking_.end() && first->id != id_));
    return veto;
}

}  // namespace lvs::director
