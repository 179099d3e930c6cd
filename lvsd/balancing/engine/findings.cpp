// SPDX-License-Identifier: GPL-2.0-or-later
//
// The consequences of the findings of checks (lvsd/config/model/finding.hpp). engine.hpp has the rules, under "Roles"
// and "Sessions".
#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/impl.hpp"
#include "lvsd/config/model/wanted_role.hpp"

namespace lvs::engine {
namespace {

using model::ReportedRole;
using model::ServerCondition;

PrimaryEvidence evidence_of(const CheckSlot& slot) {
    const auto& finding = slot.finding;
    if (!slot.wants_primary) return PrimaryEvidence::none;
    if (finding.role == ReportedRole::replica || finding.role == ReportedRole::not_primary)
        return PrimaryEvidence::denied;
    if (finding.role != ReportedRole::primary || finding.condition != ServerCondition::fine)
        return PrimaryEvidence::remembered;
    return finding.source == model::RoleSource::manager ? PrimaryEvidence::named : PrimaryEvidence::own;
}

// A denial counts more than the word of any other check.
PrimaryEvidence combined(PrimaryEvidence a, PrimaryEvidence b) {
    return a == PrimaryEvidence::denied || b == PrimaryEvidence::denied ? PrimaryEvidence::denied : std::max(a, b);
}

// Returns the fitness of a server by one check that is down.
Fitness fitness_by(const CheckSlot& slot, const Endpoint& server) {
    const auto condition = slot.finding.condition;
    if (slot.role == Role::other || condition == ServerCondition::outside_group) return Fitness::wrong;
    if (slot.is_donor || slot.is_unanswered || condition == ServerCondition::not_replicating) return Fitness::impaired;
    if (condition == ServerCondition::silent) return Fitness::silent;

    // The check passes, and waits for `rise`. Without a role, this is a verdict that gives no condition.
    if (condition == ServerCondition::fine)
        return slot.finding.role == ReportedRole::unknown ? Fitness::gone : Fitness::impaired;

    // An agent on another port can be gone while the server works.
    const auto& target = slot.wanted.target;
    const bool checks_server = slot.via || target == server || (server.port == 0 && target.address == server.address);
    return condition == ServerCondition::gone && checks_server ? Fitness::gone : Fitness::unfit;
}

bool is_overruled(const Service& service, PrimaryEvidence evidence) {
    if (evidence == PrimaryEvidence::denied) return service.best_evidence >= PrimaryEvidence::own;
    return evidence == PrimaryEvidence::remembered && service.best_evidence == PrimaryEvidence::named &&
           selects_one(service);
}

void note_role(const CheckSlot& slot, ServerStatus& status) {
    if (!slot.wants_primary || is_obstacle(slot.finding.condition)) return;
    if (slot.finding.role == ReportedRole::replica) status.seen_as_replica = slot.found;
    if (evidence_of(slot) == PrimaryEvidence::named) status.named_by_manager = slot.found;
}

// Whether `other` has shown that it works, since the spared server has failed. Servers that failed together recover one
// after the other, so one that has just recovered must work for `fall` intervals first. That also holds after
// failures that were too few for a verdict.
bool is_refuge(const Slots& slots, const Service& service, std::size_t other, Time failed) {
    const auto& status = service.status.servers[other];
    const auto& server = service.servers[other];
    if (!server.serves || server.health != Health::up || status.effective_weight == 0) return false;

    const auto has_passed = [&](CheckId id) {
        const auto& slot = slots.at(id);
        const auto& check = *slot.wanted.check;
        if (check.kind == "file") return slot.state == Health::up;  // it is watched, and has no runs

        const auto recovered = status.since > failed ? status.since : slot.last_failure;
        const auto from = std::max(failed, recovered + check.interval * check.fall);
        return slot.last_run && slot.last_run->passed && slot.last_run->began >= from;
    };

    auto checks = status.checks;
    for (const auto& each : server.port_checks)
        if (status.failed_ports.contains(each.port)) std::erase(checks, each.id);
    return std::ranges::all_of(checks, has_passed) || (server.needs_any && std::ranges::any_of(checks, has_passed));
}

struct Fault {
    Fitness fitness;
    std::string reason;
};

// Returns the fault that none of the server's own checks can see, unless they have found a worse one.
std::optional<Fault> fault_beside_checks(const Server& server, Fitness by_checks) {
    const bool is_up = server.health == Health::up;
    if (server.is_late && (is_up || by_checks == Fitness::impaired))
        return Fault{Fitness::unfit, "is over " + in_words(server.lag->max_lag()) + " behind the primary"};

    if (is_up && !server.path_failure.empty()) return Fault{Fitness::silent, server.path_failure};
    return std::nullopt;
}

bool has_just_failed(const CheckSlot& slot) {
    return slot.last_run && !slot.last_run->passed && !slot.is_ahead && !slot.is_donor &&
           !is_obstacle(slot.finding.condition);
}

bool contradicts_verdict(const CheckSlot& slot) {
    if (slot.state == Health::up) return has_just_failed(slot);
    return slot.state == Health::down && slot.last_run && slot.last_run->passed;
}

}  // namespace

// ---- one check, one server --------------------------------------------------------------------------------

void take_verdict(Time now, CheckSlot& slot, const Verdict& verdict) {
    const bool is_first = slot.state == Health::unknown || slot.is_assumed;
    const auto before = std::exchange(slot.finding, verdict.finding);
    const auto& finding = slot.finding;
    const bool has_obstacle = is_obstacle(finding.condition);
    if (!is_first && finding != before) slot.found = now;  // a first verdict may be one that the former lvsd has left
    take_position(now, slot, verdict.position);
    slot.wants_primary = verdict.role == Role::primary || model::asks_for_primary(*slot.wanted.check);

    const auto evidence = evidence_of(slot);
    const bool is_alive = verdict.role == Role::other || has_obstacle;
    const bool was_alive = is_alive || slot.is_ahead || is_obstacle(before.condition);
    const bool stays_ahead = slot.is_ahead && is_alive && evidence == PrimaryEvidence::remembered;
    slot.is_ahead =
        !verdict.up && !verdict.is_assumed && (stays_ahead || (was_alive && evidence >= PrimaryEvidence::own));
    slot.is_donor = has_obstacle ? slot.is_donor : finding.condition == ServerCondition::donor;
    // A server that refuses the check is back after a failure. But a `query` that has failed may still fail.
    const bool may_hide_failure = !is_first && !slot.is_unanswered && slot.wanted.check->params.contains("query");
    slot.is_unanswered = has_obstacle && !may_hide_failure && evidence != PrimaryEvidence::denied;

    const bool is_up = verdict.up || slot.is_ahead;
    if (is_up != (slot.state == Health::up)) slot.last_run.reset();
    slot.state = is_up ? Health::up : Health::down;
    slot.is_assumed = verdict.is_assumed;
    slot.reason = verdict.reason;
    slot.percent = verdict.weight_percent;
    slot.role = is_up && slot.wants_primary && finding.role == ReportedRole::primary ? Role::primary : verdict.role;
}

void apply_findings(const Slots& slots, Service& service, std::size_t index) {
    auto& status = service.status.servers[index];
    auto& server = service.servers[index];
    server.is_wavering = false;
    status.obstacle.clear();
    status.hindered_check.reset();
    status.seen_as_replica.reset();
    status.named_by_manager.reset();

    std::size_t waiting = 0, failing = 0, unanswered = 0;
    auto fitness = Fitness::good;
    const CheckSlot* of_role = nullptr;
    auto evidence = PrimaryEvidence::none;
    for (const auto id : status.checks) {
        const auto known = slots.find(id);
        if (known == slots.end() || known->second.state == Health::unknown || known->second.is_assumed) {
            ++waiting;
            continue;
        }

        const auto& slot = known->second;
        evidence = combined(evidence, evidence_of(slot));
        if (evidence == evidence_of(slot)) of_role = &slot;
        note_role(slot, status);
        service.has_positions |= slot.position.has_value();
        if (is_obstacle(slot.finding.condition)) {
            status.obstacle = reason_of(slot);
            status.hindered_check = id;
        }

        server.is_wavering |= !server.needs_any && has_just_failed(slot);
        if (slot.state == Health::up) continue;
        ++failing;
        unanswered += slot.is_unanswered ? 1U : 0U;
        fitness = std::max(fitness, fitness_by(slot, status.address));
    }

    const bool is_named = evidence == PrimaryEvidence::named && waiting == 0;
    if (failing != 0 || waiting == 0)
        server.was_healthy = failing != 0 && failing == unanswered && (server.was_healthy || is_named);
    if (failing != 0 && server.was_healthy) {
        server.health = Health::up;
        status.role = evidence >= PrimaryEvidence::remembered ? Role::primary : Role::unknown;
    }

    if (server.health == Health::up && !status.is_sorry && is_overruled(service, evidence)) {
        server.health = Health::down;
        server.reason = reason_of(*of_role) + "; another server is the primary";
        status.role = Role::other;
        fitness = Fitness::wrong;
    }

    if (const auto fault = fault_beside_checks(server, fitness)) {
        server.health = Health::down;
        server.reason = fault->reason;
        fitness = fault->fitness;
    }

    // A server can also be down by the key `start`, before any of its checks has run.
    server.fitness = fitness == Fitness::good ? Fitness::gone : fitness;
    if (server.health != Health::down) server.fitness = Fitness::good;
    if (is_wrong(status.lineage)) server.fitness = Fitness::wrong;
    if (status.role == Role::other || server.health == Health::up) server.had_other_role = status.role == Role::other;

    status.evidence = evidence;
    status.process = evidence == PrimaryEvidence::none ? 0 : process_behind(*of_role);
    status.is_healthy = server.health == Health::up || server.was_healthy;
    status.is_last_resort = server.fitness == Fitness::impaired && service.stopgaps.contains(index);
}

PrimaryEvidence best_evidence_in(const Service& service) {
    const auto& sums = service.sums;
    if (sums.primaries == 0 || !service.status.config->runs_on(model::Planes::layer4)) return PrimaryEvidence::none;
    return sums.named != 0 ? PrimaryEvidence::named : PrimaryEvidence::own;
}

// ---- sessions ---------------------------------------------------------------------------------------------

bool may_be_spared(const Server& server) {
    return server.fitness > Fitness::good && server.fitness < Fitness::gone;
}

void update_spared(Time now, Service& service, std::size_t index) {
    const auto& config = *service.status.config;
    const auto& status = service.status.servers[index];
    auto& server = service.servers[index];

    const bool would_close = service.status.removes_failed() && config.runs_on(model::Planes::layer4) &&
                             server.eligibility == Eligibility::down && !server.serves && !status.is_sorry;
    if (!would_close || server.fitness >= Fitness::gone || status.is_displaced || service.mode.sorry)
        server.spared_since.reset();
    else if (!server.spared_since && may_be_spared(server) && (server.may_have_sessions || selects_one(service)))
        server.spared_since = now;

    if (server.spared_since && !selects_one(service))
        service.spared.insert(index);
    else
        service.spared.erase(index);
}

void Engine::Impl::close_spared(Time now, Service& service, std::size_t refuge, Changes& out) {
    if (!service.servers[refuge].serves) return;

    const auto is_passing = [this](CheckId id) {
        const auto& slot = slots.at(id);
        return slot.state == Health::up || (slot.last_run && slot.last_run->passed);
    };
    const auto spared = service.spared;
    for (const auto index : spared) {
        auto& server = service.servers[index];
        const bool has_other_fault = server.is_late || !server.path_failure.empty();
        const bool recovers = !has_other_fault && std::ranges::all_of(service.status.servers[index].checks, is_passing);
        if (!server.spared_since || recovers) continue;
        if (!is_refuge(slots, service, refuge, *server.spared_since)) continue;

        server.spared_since.reset();
        server.may_have_sessions = false;
        ++generation;
        selector().update_server(now, service, index, out);
    }
}

// ---- after a verdict or a run -----------------------------------------------------------------------------

void Engine::Impl::hurry(Time now, const ServerStatus& server) {
    for (const auto id : server.checks) {
        auto& slot = slots.at(id);
        if (slot.hurried && now - *slot.hurried < kUrgentPause) continue;
        slot.hurried = now;
        urgent_checks.push_back(id);
    }
}

void Engine::Impl::after_verdict(Time now, Service& service, std::size_t index, PrimaryEvidence before, Changes& out) {
    const auto& servers = service.status.servers;
    const auto evidence = servers[index].evidence;
    const bool has_new_role =
        before != PrimaryEvidence::none && evidence != before && evidence != PrimaryEvidence::remembered;
    if (has_new_role && selects_one(service))
        for (std::size_t i = 0; i < service.configured; ++i)
            if (i != index) hurry(now, servers[i]);

    close_spared(now, service, index, out);
    if (!service.spared.contains(index)) return;

    const auto other = std::ranges::find_if(servers, [](const auto& each) { return each.effective_weight != 0; });
    if (other == servers.end()) return;
    hurry(now, *other);
    close_spared(now, service, static_cast<std::size_t>(other - servers.begin()), out);
}

void Engine::Impl::note_run(Time now, CheckId id, const Run& run, Changes& out) {
    const auto known = slots.find(id);
    if (known == slots.end()) return;

    auto& slot = known->second;
    const bool had_failed = has_just_failed(slot);
    const bool was_in_transition = contradicts_verdict(slot);
    const auto before = slot.state;
    if (slot.finding.condition == ServerCondition::donor) slot.state = run.passed ? Health::up : Health::down;
    slot.last_run = run;
    slot.failing_since = run.passed ? std::nullopt : std::optional(slot.failing_since.value_or(run.began));
    if (!run.passed) slot.last_failure = now;
    slot.found = std::max(slot.found, run.began);
    if (contradicts_verdict(slot) != was_in_transition) ++transitions;

    const auto former_process = process_behind(slot);
    const bool has_answer =
        run.passed || (slot.finding.role != ReportedRole::unknown && !is_obstacle(slot.finding.condition));
    take_position(now, slot, run.position);
    if (has_answer) {
        slot.position_read = run.began;
        slot.position_received = now;
    }
    const bool has_news = slot.state != before || process_behind(slot) != former_process;

    for (const auto& [user, service] : slot.users) {
        const auto& status = service->status.servers[user.second];
        if (status.overrides.returned) update_return(now, {service->status.config->name, status.address}, out);
        const bool may_return = status.deposed_by && (status.seen_as_replica || status.named_by_manager);
        service->has_positions |= slot.position.has_value();
        if (apply_positions(now, slots, *service)) reselect(now, *service, out);

        if (may_return || has_news || (selects_one(*service) && had_failed != has_just_failed(slot))) {
            ++generation;
            selector().update_server(now, *service, user.second, out);
            time_ramps(now, *service);
        }
        close_spared(now, *service, user.second, out);
    }
}

bool Engine::is_in_transition(CheckId id) const {
    const auto found = impl_->slots.find(id);
    return found != impl_->slots.end() && contradicts_verdict(found->second);
}

std::vector<CheckId> Engine::take_urgent_checks() {
    return std::exchange(impl_->urgent_checks, {});
}

void Engine::set_deposed(Time now, std::string_view name, const std::map<Endpoint, Endpoint>& deposed, Changes& out) {
    const auto named = impl_->by_name.find(name);
    if (named == impl_->by_name.end()) return;

    auto& service = *named->second;
    bool has_changed = false;
    for (std::size_t i = 0; i < service.configured; ++i) {
        auto& status = service.status.servers[i];
        const auto found = deposed.find(status.address);
        const auto successor = found == deposed.end() ? std::nullopt : std::optional(found->second);
        has_changed |= status.deposed_by != successor;
        if (status.deposed_by && !successor && is_wrong(status.lineage)) service.servers[i].is_reinstated = true;
        status.deposed_by = successor;
    }
    if (has_changed) impl_->reselect(now, service, out);
}

}  // namespace lvs::engine
