// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/mastership.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

using heartbeat::Reach;
using heartbeat::Stance;
using vrrp::Adverts;

constexpr Duration kInFlight = std::chrono::milliseconds(100);      // a word that arrives sooner may be a last word
constexpr Duration kConfirmation = std::chrono::milliseconds(300);  // longer than a round of probes
constexpr Duration kJudgementGap = std::chrono::milliseconds(200);  // between two passes over all pools
constexpr Duration kRenewal = std::chrono::milliseconds(500);
constexpr Duration kPreemptionVeto = std::chrono::seconds(5);
constexpr Duration kNoticeMargin = std::chrono::seconds(2);
constexpr Duration kFirstListen = std::chrono::seconds(3);  // for the master, before the vetoes of the former lvsd end
constexpr Duration kHoldDownMemory = std::chrono::hours(1);

std::uint64_t election_bit(std::size_t position) {
    return std::uint64_t{1} << position % 64;
}

bool has_same_pools(const Stance& one, const Stance& other) {
    return one.pools != 0 && one.pools == other.pools;
}

// Whether `one` has no server for a pool for which `other` has one.
bool lacks_pool(const Stance& one, const Stance& other) {
    if (!has_same_pools(one, other)) return false;
    for (std::size_t pool = 0; pool < 8 * one.unserved.size(); ++pool)
        if (is_unserved(one.unserved, pool) && !is_unserved(other.unserved, pool)) return true;
    return false;
}

bool has_fewer_pools(const Stance& one, const Stance& other) {
    return lacks_pool(one, other) && !lacks_pool(other, one);
}

auto election_rank(const Stance& stance, cluster::DirectorId id) {
    return std::tuple(stance.reach, !stance.is_behind, stance.priority, id);
}

std::uint64_t elections_on(const RouterGroup& group, const std::set<std::string>& interfaces) {
    std::uint64_t out = 0;
    for (std::size_t i = 0; i < group.elections.size(); ++i)
        if (interfaces.contains(group.elections[i].interface)) out |= election_bit(i);
    return out;
}

std::string motive_text(Motive motive, const std::string& service) {
    switch (motive) {
        case Motive::no_server:
            return fmt::format("it reaches servers of {}, and this director does not", service);
        case Motive::reaches_less:
        case Motive::cut_off:
            return "the network between them is cut, and this director is cut off from its neighbors or its gateway";
        case Motive::priority:
        case Motive::preemption:
            return "it has a higher priority";
        case Motive::second_master:
            return "both were master";
        case Motive::none:
            break;
    }
    return {};
}

}  // namespace

Motive motive_to_yield(const Stance& own, const Stance& other, bool preempts) {
    const bool is_cut = own.reach != Reach::unknown;
    const bool is_comparable = is_cut == (other.reach != Reach::unknown);  // both have a result of probes, or neither
    if (!other.is_ready || !is_comparable) return Motive::none;

    // No neighbor answers this director, but one answers the other.
    if (own.reach < Reach::neighbors && other.reach >= Reach::neighbors) return Motive::cut_off;

    // From here on the other must be worse in nothing. Otherwise the two could hand the addresses back and forth.
    const bool is_worse = other.reach < own.reach || other.handicap > own.handicap || lacks_pool(other, own);
    if (is_worse) return Motive::none;

    const bool has_fallen = is_cut && own.handicap > other.handicap && own.priority < other.priority;
    if (has_fallen && own.priority <= vrrp::kMaxPenalizedPriority) return Motive::priority;

    if (other.is_behind) return Motive::none;
    if (has_fallen && preempts) return Motive::priority;
    if (other.reach > own.reach) return Motive::reaches_less;
    return lacks_pool(own, other) ? Motive::no_server : Motive::none;
}

// ---- the step ---------------------------------------------------------------------------------------------

void Mastership::on_partners(heartbeat::Partners partners) {
    partners_.set(std::move(partners.list));
    if (next_decision_ && partners.last_seen != last_seen_) next_decision_ = kAtOnce;
    last_seen_ = std::move(partners.last_seen);
}

bool Mastership::is_on() const {
    return !desired_.cluster.value.key.empty() && engine_.config().cluster.channel;
}

std::uint64_t Mastership::sources() const {
    return routers_.generation + reach_.generation + partners_.generation + is_stale_.generation +
           is_behind_.generation + other_members_.generation + drain_time_.generation +
           desired_.can_get_grants.generation + own_.routers.generation;
}

Deadline Mastership::deadline() const {
    if (decided_.is_behind(sources())) return kAtOnce;
    const bool is_stale = !groups_.empty() && judged_.is_behind(engine_.generation());
    return earliest({next_decision_, is_stale ? Deadline(next_judgement_) : std::nullopt});
}

void Mastership::derive(Time now) {
    const bool has_news = decided_.catch_up(sources());
    if (!begun_ && !is_on()) return;
    if (!begun_) begun_ = now;

    const bool is_new = configured_.catch_up(is_on() ? config_.generation() : 0);
    if (is_new) configure();

    const bool must_judge = is_new || (now >= next_judgement_ && judged_.is_behind(engine_.generation()));
    if (must_judge) {
        judged_.catch_up(engine_.generation());
        next_judgement_ = now + kJudgementGap;
        for (auto& group : groups_)
            group.health = pool_health_of(group.config, engine_);
    }

    if (has_news || must_judge || has_come(next_decision_, now)) decide(now);
}

// A group keeps its memory while its first election stays in its place.
void Mastership::configure() {
    const auto before = std::exchange(groups_, {});
    if (!is_on()) return;

    for (auto& next : router_groups_of(engine_.config())) {
        auto former = std::ranges::find(before, next.first().id, [](const Group& each) { return each.own.group; });
        if (former == before.end())
            former = std::ranges::find_if(before, [&next](const Group& each) {
                return each.own.vrid == next.first().vrid && each.config.first().interface == next.first().interface;
            });

        auto& group = groups_.emplace_back(former == before.end() ? Group() : *former);
        group.own.group = next.first().id;
        group.own.vrid = next.first().vrid;
        group.config = std::move(next);
    }
}

void Mastership::decide(Time now) {
    std::vector<Stance> stances;
    std::map<std::string, vrrp::Veto> vetoes;
    std::set<std::string> leaving;
    NeighborProbes probes;
    bool must_renew = false, is_calm = now >= *begun_ + kFirstListen;

    for (const auto& router : engine_.config().routers)  // its group may be gone
        if (own_.vetoes.value.contains(router.name)) vetoes[router.name] = {};

    for (auto& group : groups_) {
        const auto others = others_in(group);
        read_routers(now, group);
        find_cuts(group, others, probes);
        accept_handover(group, others);

        const bool is_due = update_plan(now, group, others);
        const bool is_planned = group.plan.motive < Motive::cut_off;
        if (is_due && !is_planned) yield(now, group);

        const auto veto = veto_of(now, group, others);
        for (const auto& election : group.config.elections) {
            if (veto) vetoes[election.router] = *veto;
            if (is_due && is_planned) leaving.insert(election.router);
        }

        const auto& own = group.own;
        if (group.is_read || own.is_master) stances.push_back(own);
        must_renew = must_renew || (veto && veto->takeover + veto->preemption > Duration{});

        const bool has_master = std::ranges::any_of(others, [](const Other& each) { return each.stance->is_master; });
        const bool is_settled = own.is_master ? !has_master : group.adverts == Adverts::arrive || others.empty();
        is_calm = is_calm && is_settled && !own.is_missed && own.successor == 0 && group.plan.motive == Motive::none;
        for (const auto& other : others)
            is_calm = is_calm && !group.pauses(now, other.partner->id);
    }

    if (!probes.interfaces.empty()) probes.directors = director_addresses();
    own_.probes.set(std::move(probes));
    own_.stances.set(std::move(stances));
    if (applied_.catch_up(own_.routers.generation) || must_renew || vetoes != own_.vetoes.value)
        own_.vetoes.replace(std::move(vetoes));
    leaving_.set(std::move(leaving));

    next_decision_ = is_calm && !must_renew ? std::nullopt : Deadline(now + kRenewal);
    show(now);
}

// ---- the facts --------------------------------------------------------------------------------------------

// A reload may have changed the lowest address on one director only. Then the VRID identifies the group.
Mastership::Others Mastership::others_in(const Group& group) const {
    const auto is_renumbered = [&](const auto& entry) {
        return entry.second.vrid == group.own.vrid && std::ranges::none_of(groups_, [&](const Group& each) {
                   return &each != &group && each.own.vrid == group.own.vrid;
               });
    };

    Others out;
    for (const auto& partner : partners_.value) {
        auto found = partner.stances.find(group.own.group);
        if (found == partner.stances.end()) found = std::ranges::find_if(partner.stances, is_renumbered);
        if (found != partner.stances.end()) out.push_back({&partner, &found->second, last_seen_.at(partner.id)});
    }
    return out;
}

// Until the routers are read, the engine knows the roles that the warden has.
void Mastership::read_routers(Time now, Group& group) const {
    auto& own = group.own;
    const std::pair before(own.is_master, group.adverts);

    own.is_ready = true;
    own.wants_to_preempt = true;
    own.is_master = false;
    group.is_read = true;
    group.is_one_way = false;
    group.has_failed_over = false;
    group.adverts = Adverts::arrive;
    group.overdue = 0;
    group.patience = heartbeat::kSilence;
    own.handicap = 0;

    for (std::size_t i = 0; i < group.config.elections.size(); ++i) {
        const auto& election = group.config.elections[i];
        const auto found = routers_.value.find({election.router, election.family});
        if (found == routers_.value.end()) {
            group.is_read = false;
            own.is_ready = false;
            own.wants_to_preempt = false;
            group.adverts = Adverts::awaited;
            own.is_master |= engine_.is_master(election.router, election.family);
            continue;
        }

        const auto& machine = found->second.machine;
        own.is_master |= machine.state == vrrp::State::master;
        own.is_ready &= machine.state != vrrp::State::initialize && !machine.held;
        own.wants_to_preempt &= machine.wants_to_preempt;
        if (i == 0) own.priority = machine.priority;
        own.handicap =
            static_cast<std::uint8_t>(std::max<int>(own.handicap, election.best_priority - machine.priority));

        group.is_one_way |= found->second.is_one_way;
        group.has_failed_over |= machine.preempt_suspended;
        group.patience = std::max(group.patience, 3 * machine.interval);
        if (machine.adverts == Adverts::awaited) group.adverts = Adverts::awaited;
        if (machine.adverts == Adverts::overdue) group.overdue |= election_bit(i);
    }

    own.is_ready &= desired_.can_get_grants.value;
    if (own.is_master) group.overdue = 0;
    if (group.overdue != 0) group.adverts = Adverts::overdue;
    if (before != std::pair(own.is_master, group.adverts)) group.since = now;

    if (group.has_failed_over) own.priority = std::min<std::uint8_t>(own.priority, vrrp::kMaxPenalizedPriority + 1);
    if (now >= group.yielded + heartbeat::kSilence || (own.is_master && !before.first)) own.successor = 0;
    own.misses_adverts = group.overdue != 0;

    // A master that has served through a restart trusts its configuration until a member shows a newer one.
    group.has_been_backup |= group.is_read && !own.is_master;
    own.is_behind = own.is_master && !group.has_been_backup ? is_behind_.value : is_stale_.value;

    own.drain_time = drain_time_.value;
    own.pools = group.health.pools;
    own.unserved = group.health.unserved;
}

void Mastership::find_cuts(Group& group, const Others& others, NeighborProbes& probes) const {
    auto& own = group.own;
    std::uint64_t reported = 0;
    own.cuts = 0;
    own.is_missed = false;
    for (const auto& [partner, stance, last_seen] : others) {
        reported |= stance->cuts;
        own.cuts |= elections_on(group.config, partner->lost);
        own.is_missed |= own.is_master && stance->misses_adverts;
        if (stance->is_missed) own.cuts |= group.overdue;
        if (own.is_master && stance->is_master && last_seen >= group.since + kInFlight) own.cuts = UINT64_MAX;
    }

    std::optional<Reach> worst;
    const auto& read = reach_.value;
    own.hints.clear();
    for (std::size_t i = 0; i < group.config.elections.size(); ++i) {
        if (((own.cuts | reported) & election_bit(i)) == 0) continue;

        const auto& interface = group.config.elections[i].interface;
        auto& hints = probes.interfaces[interface];
        if (!worst) {
            if (read.hints.contains(interface)) own.hints = read.hints.at(interface);
            for (const auto& other : others)
                hints.insert(other.stance->hints.begin(), other.stance->hints.end());
        }

        const auto found = read.interfaces.find(interface);
        worst =
            std::min(worst.value_or(Reach::gateway), found == read.interfaces.end() ? Reach::unknown : found->second);
    }
    own.reach = worst.value_or(Reach::unknown);
}

std::set<IpAddress> Mastership::director_addresses() const {
    std::set<IpAddress> out;
    for (const auto& partner : partners_.value)
        out.insert(partner.addresses.begin(), partner.addresses.end());
    for (const auto& router : engine_.config().routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                out.insert(each.address);
    return out;
}

// ---- the master -------------------------------------------------------------------------------------------

Mastership::Plan Mastership::plan_for(Time now, const Group& group, const Other& other) const {
    const auto& own = group.own;
    const auto& theirs = *other.stance;
    const bool preempts = group.config.first().preempts;
    if (other.partner->working.empty() || !theirs.is_ready) return {};  // it could not take the hand-over

    Plan out{motive_to_yield(own, theirs, preempts), other.partner->id, other.partner->name, {}, kConfirmation};
    const bool is_better = motive_to_yield(theirs, own, preempts) != Motive::none;
    if (theirs.is_master) {
        if (own.reach == Reach::unknown || theirs.reach == Reach::unknown || theirs.successor != 0) return {};
        const bool wins_tie = election_rank(own, id_) > election_rank(theirs, out.successor);
        if (is_better || (out.motive == Motive::none && wins_tie)) return {};
        out.motive = Motive::second_master;
    } else if (theirs.wants_to_preempt && !is_better && out.motive != Motive::cut_off) {
        // A backup that has just restarted does not know yet that it is mute. But a firewall may also keep the cluster
        // link off that network for good. So a silent backup gets the time to notice a cut, and to withdraw its
        // request.
        const auto is_silent = [&other](const auto& each) { return !other.partner->working.contains(each.interface); };
        const bool may_be_mute = std::ranges::all_of(group.config.elections, is_silent);
        if ((may_be_mute && own.cuts != 0) || group.pauses(now, out.successor)) return {};
        out.motive = Motive::preemption;
        out.wait = may_be_mute ? 2 * heartbeat::kSilence : Duration{};
    } else if (out.motive == Motive::no_server) {
        for (const auto& [pool, lag] : group.health.lags) {
            if (is_unserved(theirs.unserved, pool) || (!out.service.empty() && lag >= out.wait)) continue;
            out.service = group.config.pools[pool].service;
            out.wait = lag;
        }
    }
    return out;
}

bool Mastership::update_plan(Time now, Group& group, const Others& others) const {
    for (const auto& other : others)
        if (other.stance->is_master) group.attempts.erase(other.partner->id);

    Plan best;
    const Other* successor = nullptr;
    const auto order = [](const Plan& plan, const Other& other) {
        return std::tuple(plan.motive, other.stance->unserved.empty(), election_rank(*other.stance, plan.successor));
    };
    if (group.own.is_master && group.is_read && group.own.successor == 0)
        for (const auto& other : others) {
            auto plan = plan_for(now, group, other);
            if (plan.motive == Motive::none || (successor != nullptr && order(plan, other) < order(best, *successor)))
                continue;
            best = std::move(plan);
            successor = &other;
        }

    if (group.plan != best) group.planned = now;
    group.plan = best;
    if (successor == nullptr || (best.motive <= Motive::reaches_less && now < group.next_yield)) return false;
    return best.wait == Duration{} || successor->last_seen >= group.planned + best.wait;
}

std::string Mastership::objection_to_switchover() const {
    for (const auto& group : groups_) {
        auto backups = others_in(group);
        std::erase_if(backups, [](const Other& each) { return !each.stance->is_ready; });
        const auto is_worse = [&group](const Other& each) { return has_fewer_pools(*each.stance, group.own); };
        if (!group.own.is_master || backups.empty() || !std::ranges::all_of(backups, is_worse)) continue;

        const auto& backup = backups.front();
        for (std::size_t pool = 0; pool < group.config.pools.size(); ++pool)
            if (is_unserved(backup.stance->unserved, pool) && !is_unserved(group.own.unserved, pool))
                return fmt::format("{} reaches no server of {}; to move anyway: lvsctl failover {}",
                                   backup.partner->name, group.config.pools[pool].service, group.config.first().router);
    }
    return {};
}

void Mastership::let_go(Time now, const std::string& router) {
    if (!leaving_.value.contains(router)) return;
    for (auto& group : groups_)
        if (group.plan.motive != Motive::none &&
            std::ranges::count(group.config.elections, router, &RouterGroup::Election::router) != 0)
            yield(now, group);
    next_decision_ = kAtOnce;
}

void Mastership::yield(Time now, Group& group) {
    const auto plan = std::exchange(group.plan, {});
    const auto& router = group.config.first().router;
    if (plan.motive == Motive::preemption) {
        auto& attempt = group.attempts[plan.successor];
        attempt.pause = std::clamp(2 * attempt.pause, kFirstHoldDown, kLongestHoldDown);
        attempt.next = now + 2 * group.patience + attempt.pause;  // it takes that long until somebody serves again
    } else {
        const auto text = fmt::format("{} yields to {}: {}", router, plan.name, motive_text(plan.motive, plan.service));
        out_.emit(now, events::daemon_event(ev::vrrp_problem, Level::warning, text));
        if (now >= group.next_yield + kHoldDownMemory) group.hold_down = {};
        group.hold_down = std::clamp(2 * group.hold_down, kFirstHoldDown, kLongestHoldDown);
        group.next_yield = now + group.hold_down;
        group.is_held_down = true;
        group.calm_since = now;
    }

    out_.add(RouterCommand{router, RouterCommand::Action::yield});
    group.yielded = now;
    group.own.successor = plan.successor;
    group.defers_to = plan.successor;
    group.defers_until = now + group.patience;
}

// ---- a backup ---------------------------------------------------------------------------------------------

void Mastership::accept_handover(Group& group, const Others& others) {
    const bool is_named = group.is_read && std::ranges::any_of(others, [this](const Other& each) {
                              return !each.stance->is_master && each.stance->successor == id_;
                          });
    const bool is_newly_named = is_named && !group.is_named;
    group.is_named = is_named;
    if (!is_newly_named) return;

    group.defers_until = {};
    out_.add(RouterCommand{group.config.first().router, RouterCommand::Action::take_over});
}

void Mastership::defer_to_master(Time now, Group& group, const Others& others) const {
    const bool is_yielding = group.own.successor != 0;
    if (group.own.is_master ? !is_yielding : group.adverts == Adverts::arrive) {
        group.defers_until = {};
        return;
    }

    const auto former = std::ranges::find(partners_.value, group.defers_to, &heartbeat::Partner::id);
    if (former != partners_.value.end() && former->state == heartbeat::PeerState::stopped && now < group.defers_until) {
        const auto lease = former->is_restarting ? engine_.config().global.restart_lease : Duration{};
        group.defers_until = last_seen_.at(former->id) + lease;  // its warden has no cluster link
    }
    for (const auto& [partner, stance, last_seen] : others)
        if (partner->id == group.defers_to && !stance->is_master && stance->successor == 0 && !is_yielding)
            group.defers_until = {};

    for (const auto& [partner, stance, last_seen] : others) {
        const bool has_outlived_adverts =
            (stance->is_missed && last_seen >= group.since) || last_seen >= group.since + kInFlight;
        if (!stance->is_master || (group.adverts == Adverts::overdue && !has_outlived_adverts)) continue;
        group.defers_to = partner->id;
        group.defers_until = last_seen + group.patience;
    }
}

// The wait is limited, because the better backup may have a reason not to take over.
Time Mastership::defer_to_backup(Time now, Group& group, const Others& others) const {
    const bool is_taken = group.own.is_master || group.is_named || group.adverts == Adverts::arrive;
    if (is_taken || !group.own.is_ready || now < group.defers_until)
        group.vacant_since.reset();
    else if (!group.vacant_since)
        group.vacant_since = now;
    if (is_taken) return {};

    for (const auto& other : others) {
        const auto& working = other.partner->working;
        const bool is_apart = !working.empty() && std::ranges::any_of(group.config.elections, [&](const auto& each) {
            return !working.contains(each.interface);
        });
        if (is_apart && other.stance->is_ready && !other.stance->is_master &&
            election_rank(*other.stance, other.partner->id) > election_rank(group.own, id_))
            return std::min(other.last_seen + group.patience, group.vacant_since.value_or(now) + 2 * group.patience);
    }
    return {};
}

// A director with a former key hears no stance. So if it is behind, it assumes that another backup is better.
bool Mastership::goes_last(const Group& group, const Others& others) const {
    const auto is_better = [&group](const Other& each) {
        const auto& theirs = *each.stance;
        return theirs.is_ready && !theirs.is_master && !theirs.is_behind && has_fewer_pools(group.own, theirs);
    };
    if (group.own.is_master || other_members_.value < 2) return false;
    return group.own.is_behind || std::ranges::any_of(others, is_better);
}

vrrp::Veto Mastership::veto_preemption(Time now, Group& group, const Other* master) const {
    const auto& own = group.own;
    vrrp::Veto out;
    if (own.is_master && own.successor == 0) {
        group.is_worse = false;
        group.is_held_down = false;
        return out;
    }

    // While the master's lvsd restarts, the last comparison counts.
    group.is_worse &= !own.unserved.empty();
    bool has_fallen = false;
    if (master != nullptr) {
        const auto& theirs = *master->stance;
        has_fallen = theirs.handicap > own.handicap;
        if (theirs.pools != 0) group.is_worse = own.pools == 0 || has_fewer_pools(own, theirs);
        group.is_worse &= !theirs.is_behind;
        out.is_strict = elections_on(group.config, master->partner->lost) != 0 ||
                        (own.reach != Reach::unknown && own.reach < theirs.reach);
        if (theirs.drain_time > Duration{}) out.preempt_notice = theirs.drain_time + kNoticeMargin;
    }

    if (group.is_worse || out.is_strict || own.misses_adverts) group.calm_since = now;
    if (now >= group.calm_since + group.hold_down) group.is_held_down = false;

    const bool is_unheard = group.is_one_way && master == nullptr;
    if (out.is_strict || own.is_behind || is_unheard || ((group.is_worse || group.is_held_down) && !has_fallen))
        out.preemption = kPreemptionVeto;
    return out;
}

// Absent: the router keeps the veto that it has from the former lvsd.
std::optional<vrrp::Veto> Mastership::veto_of(Time now, Group& group, const Others& others) const {
    const auto master = std::ranges::find_if(others, [](const Other& each) { return each.stance->is_master; });
    auto out = veto_preemption(now, group, master == others.end() ? nullptr : &*master);
    defer_to_master(now, group, others);
    out.takeover = std::max({now, group.defers_until, defer_to_backup(now, group, others)}) - now;

    const bool is_listening = master == others.end() && !group.own.is_master && now < *begun_ + kFirstListen;
    if (is_listening) {
        const bool has_own_veto = own_.vetoes.value.contains(group.config.first().router);
        if (out == vrrp::Veto{} && !has_own_veto) return std::nullopt;

        // Any veto ends that of the former lvsd. So it forbids a takeover until a living master must have been heard.
        const bool is_master_known = group.is_named || group.adverts == Adverts::arrive;
        if (!is_master_known) out.takeover = std::max(out.takeover, *begun_ + heartbeat::kSilence - now);
    }

    out.goes_last = goes_last(group, others);
    return out;
}

// ---- the status -------------------------------------------------------------------------------------------

void Mastership::show(Time now) {
    status::Problems problems;
    std::vector<std::string> notes;
    for (const auto& partner : partners_.value)
        for (const auto& interface : partner.lost)
            problems.push_back(
                {status::Cause::network_lost, partner.name + " runs, but does not answer there", interface});

    for (auto& group : groups_) {
        const auto& router = group.config.first().router;
        std::string missed;
        bool outranks_master = false;
        for (const auto& [partner, stance, last_seen] : others_in(group)) {
            outranks_master |= stance->is_master && stance->priority < group.own.priority;
            if (group.own.is_master && group.own.successor == 0 && group.pauses(now, partner->id))
                notes.push_back(fmt::format("{} asked for {}, but has not taken over; it must wait for {}",
                                            partner->name, router, to_string(group.attempts.at(partner->id).pause)));
            if (group.own.is_master && stance->misses_adverts)
                missed = fmt::format("the adverts of {} do not reach {}", router, partner->name);
            if (group.own.misses_adverts && stance->is_master && now < group.defers_until)
                missed = fmt::format("the adverts of {} from {} do not arrive", router, partner->name);
        }

        group.missed_since = missed.empty() ? std::nullopt : std::optional(group.missed_since.value_or(now));
        if (group.missed_since && now >= *group.missed_since + group.patience)  // unicast copies may mend it sooner
            problems.push_back({status::Cause::adverts_lost, missed});

        if (!outranks_master || !group.config.first().preempts || !notes.empty()) continue;
        if (group.is_worse)
            notes.push_back(router + " does not preempt, because only the master has servers for one of its services");
        else if (group.is_held_down)
            notes.push_back(fmt::format("{} has yielded, and does not preempt until this director has been well for {}",
                                        router, to_string(group.hold_down)));
    }

    problems_.set(std::move(problems));
    notes_.set(std::move(notes));
}

void Mastership::describe(Readings& readings) const {
    readings.problems.insert(readings.problems.end(), problems_.value.begin(), problems_.value.end());
    readings.daemon.notes.insert(readings.daemon.notes.end(), notes_.value.begin(), notes_.value.end());
}

}  // namespace lvs::director
