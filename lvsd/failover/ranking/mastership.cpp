// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/ranking/mastership.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/failover/ranking/explain.hpp"

namespace lvs::director {
namespace {

constexpr Duration kJudgementGap = std::chrono::milliseconds(200);  // between two passes over all pools
constexpr Duration kDecisionGap = std::chrono::milliseconds(250);   // while a group is not calm

const Candidate* find_place(const Ranking& ranking, cluster::DirectorId id) {
    const auto found = std::ranges::find(ranking, id, &Candidate::id);
    return found == ranking.end() ? nullptr : &*found;
}

bool is_isolated(const heartbeat::Peer& peer) {
    return std::ranges::any_of(peer.election_states | std::views::values, &heartbeat::ElectionState::is_isolated);
}

bool is_due(const Succession& succession) {
    return succession.handover() && succession.handover()->wait == Duration{};
}

// Only a master that still serves clients, and is the only one, lets their connections drain before it yields. A drain
// ends sessions, so it does not begin before the reason is certain.
bool drains(const Succession& succession) {
    return is_due(succession) && succession.handover()->reason >= Element::servers && succession.state().master == 0;
}

// Until then another director's view of the same fault may still differ.
Duration time_to_agree(Element element, const PoolHealth& health) {
    Duration longest = heartbeat::kSilence;
    if (element != Element::servers) return longest;

    for (const auto& [pool, lag] : health.lags)
        longest = std::max(longest, lag.usual);
    return longest;
}

// The master does not learn which router of a sync group it is.
std::string names_of_routers(const RouterGroup& group) {
    std::vector<std::string> names;
    for (const auto& election : group.elections)
        if (std::ranges::count(names, election.router) == 0) names.push_back(election.router);
    return fmt::format("{}", fmt::join(names, " or "));
}

std::string lost_adverts(const Succession& succession, const RouterGroup& group) {
    const auto& own = succession.state();
    for (const auto& other : succession.ranking()) {
        if (own.is_master && other.state.misses_adverts)
            return fmt::format("the adverts of {} do not reach {}", names_of_routers(group), other.name);
        if (own.misses_adverts && other.state.is_master)
            return fmt::format("the adverts of {} from {} do not arrive", names_of_routers(group), other.name);
    }
    return {};
}

// Returns the next hops of the router's own default routes, if they are on its interface.
std::set<Gateway> gateways_of(const model::VirtualRouter& router) {
    std::set<Gateway> gateways;
    for (const auto& route : router.routes) {
        if (route.to.length != 0 || !route.via) continue;

        const auto reaches_it = [&route](const model::VirtualAddress& each) {
            return each.device.empty() && contains(each, *route.via);
        };
        const bool is_on_interface =
            route.device.empty() ? std::ranges::any_of(router.addresses, reaches_it) : route.device == router.interface;
        if (is_on_interface) gateways.insert({router.interface, route.to.address.family(), *route.via});
    }
    return gateways;
}

}  // namespace

// ---- the step ---------------------------------------------------------------------------------------------

void Mastership::on_peers(heartbeat::Peers peers) {
    peers_.set(std::move(peers.list));
    if (next_decision_ && peers.last_seen != last_seen_) next_decision_ = kAtOnce;
    last_seen_ = std::move(peers.last_seen);
}

bool Mastership::is_on() const {
    return !desired_.cluster.value.key.empty() && engine_.config().cluster.channel;
}

std::uint64_t Mastership::sources() const {
    return routers_.generation + reach_.generation + peers_.generation + cluster_.generation() + witness_.generation() +
           claims_.generation() + lifecycle_.generation() + own_.routers.generation;
}

Deadline Mastership::deadline() const {
    if (decided_.is_behind(sources())) return kAtOnce;
    const bool is_stale = !groups_.empty() && judged_.is_behind(engine_.run_generation());
    return earliest({next_decision_, is_stale ? Deadline(next_judgement_) : std::nullopt});
}

void Mastership::derive(Time now) {
    const bool has_news = decided_.catch_up(sources());
    if (!is_on() && own_.vetoes.generation == 0) return;

    const bool is_new = configured_.catch_up(is_on() ? config_.generation() : 0);
    if (is_new) configure(now);

    const bool must_judge = is_new || (now >= next_judgement_ && judged_.is_behind(engine_.run_generation()));
    if (must_judge) {
        judged_.catch_up(engine_.run_generation());
        next_judgement_ = now + kJudgementGap;
        for (auto& group : groups_)
            group.health = pool_health_of(group.config, engine_);
    }
    if (!has_news && !must_judge && !has_come(next_decision_, now)) return;

    next_decision_.reset();
    for (auto& group : groups_)
        decide(now, group);
    desire();
    save_election_states();
    show(now);
}

// A group keeps its memory while its first election stays in its place.
void Mastership::configure(Time now) {
    const auto before = std::exchange(groups_, {});
    if (!is_on()) return;

    for (auto& next : router_groups_of(engine_.config())) {
        const auto& first = next.first();
        auto former = std::ranges::find(before, first.id, [](const Group& each) { return each.config.first().id; });
        if (former == before.end())
            former = std::ranges::find_if(before, [&first](const Group& each) {
                return each.config.first().vrid == first.vrid && each.config.first().interface == first.interface;
            });

        const auto stored = std::ranges::find(handoff_->groups, first.id, &SavedElectionState::group);
        const auto saved = stored != handoff_->groups.end() ? *stored : SavedElectionState{};
        const auto succession =
            former != before.end() ? former->succession : Succession(now, cluster_.replica().id(), saved);
        groups_.push_back({std::move(next), succession});
    }
}

// ---- the facts --------------------------------------------------------------------------------------------

// A reload may have changed the lowest address on one director only. Then the VRID identifies the group.
std::vector<Succession::Other> Mastership::others_in(const Group& group) const {
    const auto& first = group.config.first();
    const auto is_renumbered = [&](const auto& entry) {
        const auto has_vrid = [&first](const Group& each) { return each.config.first().vrid == first.vrid; };
        return entry.second.vrid == first.vrid && std::ranges::count_if(groups_, has_vrid) == 1;
    };

    std::vector<Succession::Other> others;
    const auto add = [&](const heartbeat::Peer& peer, Time last_seen) {
        auto found = peer.election_states.find(first.id);
        if (found == peer.election_states.end()) found = std::ranges::find_if(peer.election_states, is_renumbered);
        if (found == peer.election_states.end()) return;

        // A director that writes to etcd can talk again, although its state may not say so yet.
        const bool is_in_witness = std::ranges::count(witness_.peers(), peer.id, &heartbeat::Peer::id) != 0;
        const bool is_ranked = !found->second.is_isolated || is_in_witness;
        const auto is_same = [&peer](const Succession::Other& each) { return each.peer.id == peer.id; };
        if (is_ranked && std::ranges::none_of(others, is_same)) others.push_back({peer, found->second, last_seen});
    };

    for (const auto& peer : peers_.value)
        add(peer, last_seen_.at(peer.id));
    for (const auto& peer : witness_.peers())
        add(peer, witness_.last_answer());
    return others;
}

Succession::Facts Mastership::facts_of(Time now, const Group& group) const {
    Succession::Facts facts{.group = group.config,
                            .health = group.health,
                            .reach = reach_.value,
                            .peers = peers_.value,
                            .others = others_in(group),
                            .gets_grants = desired_.can_get_grants.value,
                            .reaches_witness = witness_.is_usable(),
                            .is_stale = cluster_.is_stale().value,
                            .is_behind = cluster_.is_behind(),
                            .lacks_connections = lifecycle_.lacks_connections(),
                            .other_members = cluster_.other_members(),
                            .restart_lease = engine_.config().global.restart_lease,
                            .has_witness = engine_.config().cluster.witness.has_value()};

    facts.awaits_restart = std::ranges::any_of(peers_.value, [&](const heartbeat::Peer& each) {
        return each.is_restarting && now < last_seen_.at(each.id) + facts.restart_lease;
    });

    for (const auto& election : group.config.elections) {
        const auto found = routers_.value.find({election.router, election.family});
        if (found != routers_.value.end()) facts.routers.push_back(found->second);
        if (engine_.is_master(election.router, election.family)) facts.is_master = true;
        facts.claim = std::max(facts.claim, claims_.result_of(election.router));
    }

    if (facts.routers.size() != group.config.elections.size()) facts.routers.clear();
    return facts;
}

// ---- the effects ------------------------------------------------------------------------------------------

void Mastership::decide(Time now, Group& group) {
    auto& succession = group.succession;
    const auto facts = facts_of(now, group);
    succession.update(now, facts);

    if (succession.must_announce())
        for (const auto& election : group.config.elections)
            out_.add(SendGarp{election.router});

    if (succession.is_newly_named())
        out_.add(RouterCommand{group.config.first().router, RouterCommand::Action::take_over});

    if (is_due(succession) && !drains(succession)) {
        yield(now, group);
        succession.update(now, facts);
    }
    if (!succession.is_calm()) next_decision_ = now + kDecisionGap;
}

void Mastership::let_go(Time now, const std::string& router) {
    for (auto& group : groups_) {
        const bool has_router = std::ranges::count(group.config.elections, router, &RouterGroup::Election::router) != 0;
        if (!has_router || !is_due(group.succession)) continue;

        yield(now, group);
        next_decision_ = kAtOnce;
    }
}

void Mastership::yield(Time now, Group& group) {
    const auto& router = group.config.first().router;
    const auto handover = *group.succession.handover();
    const auto& own = *find_place(group.succession.ranking(), cluster_.replica().id());
    const auto& successor = *find_place(group.succession.ranking(), handover.successor);

    if (handover.reason != Element::preference || successor.state.is_master) {
        const auto text = fmt::format("{} yields to {}{}: this director {}", router, successor.name,
                                      successor.state.is_master ? ", which is master, too" : "",
                                      why_behind(own, successor, group.config));
        out_.emit(now, events::daemon_event(ev::vrrp_problem, Level::warning, text));
    }

    out_.add(RouterCommand{router, RouterCommand::Action::yield});
    group.succession.yield(now);
}

std::string Mastership::objection_to_switchover() const {
    for (const auto& group : groups_) {
        const auto& ranking = group.succession.ranking();
        if (!group.succession.state().is_master) continue;

        if (ranking.size() < 2) {
            const auto isolated = std::ranges::find_if(peers_.value, is_isolated);
            if (isolated != peers_.value.end()) return isolated->name + " hears no director, and cannot serve";
            continue;
        }

        const auto& own = *find_place(ranking, cluster_.replica().id());
        const auto& best = &own == &ranking[0] ? ranking[1] : ranking[0];
        const auto why = why_not_ready(best, own, group.config);
        if (!why.empty()) return best.name + " " + why;
    }
    return {};
}

void Mastership::desire() {
    std::vector<heartbeat::ElectionState> states;
    std::set<std::string> leaving;

    std::map<std::string, vrrp::Veto> vetoes;
    for (const auto& router : engine_.config().routers)  // its group may be gone
        if (own_.vetoes.value.contains(router.name)) vetoes[router.name] = {};

    bool has_timed_veto = false;
    for (const auto& group : groups_) {
        const auto& succession = group.succession;
        const auto& veto = succession.veto();
        for (const auto& election : group.config.elections) {
            if (veto) vetoes[election.router] = *veto;
            if (drains(succession)) leaving.insert(election.router);
        }
        if (veto && veto->takeover > Duration{}) has_timed_veto = true;
        states.push_back(succession.state());
    }

    // A veto counts from the step that sets it, and a new router has none.
    if (applied_.catch_up(own_.routers.generation) || has_timed_veto || vetoes != own_.vetoes.value)
        own_.vetoes.replace(std::move(vetoes));
    own_.election_states.set(std::move(states));
    own_.probes.set(probes());
    leaving_.set(std::move(leaving));
}

void Mastership::save_election_states() {
    std::vector<SavedElectionState> saved;
    for (const auto& state : own_.election_states.value)
        if (state.is_master && (state.default_routes != 0 || state.claim_fails))
            saved.push_back({state.group, state.default_routes, state.claim_fails});
    handoff_.set(&Handoff::groups, saved);
}

NeighborProbes Mastership::probes() const {
    NeighborProbes probes;
    for (const auto& group : groups_) {
        const auto& succession = group.succession;
        if (succession.ranking().size() < 2 && cluster_.other_members() == 0) continue;

        for (std::size_t i = 0; i < group.config.elections.size(); ++i) {
            const auto& interface = group.config.elections[i].interface;
            probes.watched.insert(interface);
            if ((succession.probed() & election_bit(i)) == 0) continue;

            auto& hints = probes.searched[interface];
            for (const auto& other : succession.ranking())
                if (other.id != cluster_.replica().id())
                    hints.insert(other.state.hints.begin(), other.state.hints.end());
        }
    }
    if (probes.watched.empty()) return probes;

    probes.directors.insert(desired_.cluster.value.members.begin(), desired_.cluster.value.members.end());
    for (const auto& peer : peers_.value)
        probes.directors.insert(peer.addresses.begin(), peer.addresses.end());
    for (const auto& router : engine_.config().routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                probes.directors.insert(each.address);
    for (const auto& router : engine_.config().routers)
        probes.gateways.merge(gateways_of(router));
    if (probes.searched.empty()) return probes;

    for (const auto& service : engine_.config().services)
        for (const auto& server : service.servers)
            probes.servers.insert(server.address.address);
    return probes;
}

// ---- the status -------------------------------------------------------------------------------------------

// The ranking helps only if another director reaches a gateway. Otherwise no client comes, and all would look well.
void Mastership::add_silent_gateways(Time now, Group& group, status::Problems& problems) {
    constexpr Duration kLastingSilence = std::chrono::seconds(5);
    const auto silent = group.succession.silent_gateways();
    auto& since = group.gateway_silent_since;
    since = silent == 0 ? std::optional<Time>() : since.value_or(now);
    if (!since) return;

    if (now < *since + kLastingSilence) {
        next_decision_ = earliest({next_decision_, *since + kLastingSilence});
        return;
    }

    for (std::size_t i = 0; i < group.config.elections.size(); ++i) {
        const auto& election = group.config.elections[i];
        const status::Problem problem{status::Cause::gateway_silent, std::string(to_string(election.family)),
                                      election.interface};
        if ((silent & election_bit(i)) != 0 && !std::ranges::contains(problems, problem)) problems.push_back(problem);
    }
}

void Mastership::show(Time now) {
    Shown next;
    std::string not_ready_reason;
    for (const auto& peer : peers_.value)
        for (const auto& interface : peer.lost)
            next.problems.push_back(
                {status::Cause::network_lost, peer.name + " runs, but does not answer there", interface});

    for (auto& group : groups_)
        add_silent_gateways(now, group, next.problems);

    for (auto& [config, succession, health, missed_since, gateway_silent_since] : groups_) {
        const auto& router = config.first().router;
        const auto rows = shown(succession.ranking(), config, cluster_.replica().name());
        for (const auto& election : config.elections)
            next.rankings[election.router] = rows;

        // Unicast copies may mend it sooner.
        const auto missed = lost_adverts(succession, config);
        missed_since = missed.empty() ? std::optional<Time>() : missed_since.value_or(now);
        if (missed_since && now >= *missed_since + succession.veto_duration())
            next.problems.push_back({status::Cause::adverts_lost, missed});

        if (succession.veto() && succession.veto()->takes_penalty)
            next.notes.push_back(fmt::format(
                "{} has a priority penalty, because this director is alone, and lacks its gateway or all servers",
                router));

        const auto& own = *find_place(succession.ranking(), cluster_.replica().id());
        const auto* master = find_place(succession.ranking(), own.state.master);
        if (own.state.is_master || master == nullptr || own.score > master->score) continue;

        using enum heartbeat::Restraint;
        const auto wait = time_to_agree(deciding_element(own.score, master->score), health);
        const bool is_lasting = succession.worse_since() && now >= *succession.worse_since() + wait;
        const auto why = why_not_ready(own, *master, config);
        if (!why.empty() && (is_lasting || own.state.restraint == no_witness)) not_ready_reason = "it " + why;

        // A restraint that is not listed has a note or an alert of its own, or is over in a moment.
        constexpr std::array kWithNote{hold_down, failed_claim, lacks_connections};
        const bool needs_note = is_lasting || std::ranges::contains(kWithNote, own.state.restraint);
        if (needs_note && config.preempts && own.state.priority > master->state.priority)
            next.notes.push_back(
                fmt::format("{} does not preempt, because this director {}", router, why_behind(own, *master, config)));
    }

    own_.not_ready_reason.set(std::move(not_ready_reason));
    shown_.set(std::move(next));
}

void Mastership::describe(Readings& readings) const {
    const auto& [rankings, problems, notes] = shown_.value;
    readings.rankings = &rankings;
    readings.problems.insert(readings.problems.end(), problems.begin(), problems.end());
    readings.daemon.notes.insert(readings.daemon.notes.end(), notes.begin(), notes.end());
}

}  // namespace lvs::director
