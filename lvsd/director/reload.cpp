// SPDX-License-Identifier: GPL-2.0-or-later
//
// Plans and reloads. director.hpp shows their stages.
#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "checkers/checkers.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/replies.hpp"
#include "lvsd/engine/convert.hpp"
#include "lvsd/model/tcp_proxy.hpp"

namespace lvs::director {
namespace {

constexpr std::size_t kMaxPlans = 8, kMaxReloads = 64, kMaxTrials = 1000;
constexpr Duration kTrialsLast = std::chrono::minutes(1);
constexpr Duration kMemberWait = std::chrono::seconds(2);
constexpr Duration kKnownNameWait = std::chrono::seconds(1);
constexpr Duration kTrialStart = std::chrono::seconds(3);     // for the checker to start on a busy machine
constexpr Duration kLongestTrial = std::chrono::seconds(10);  // with the lookups, less than callers of D-Bus wait

// The held routers under their new names. A hold of a router that is not configured waits for that name.
std::set<std::string> follow_routers(const std::set<std::string>& held,
                                     const std::vector<model::RouterIdentity>& before,
                                     const std::vector<model::RouterIdentity>& after) {
    auto waiting = held;
    std::set<std::string> out;
    const auto predecessors = model::predecessors(before, after);
    for (std::size_t i = 0; i < after.size(); ++i) {
        if (!predecessors[i]) continue;
        const auto& former = before[*predecessors[i]].name;
        if (held.contains(former)) out.insert(after[i].name);
        waiting.erase(former);
        waiting.erase(after[i].name);
    }
    out.merge(waiting);
    return out;
}

// Whether the engine gets another configuration than the written one.
bool depends_on_facts(const model::Config& config) {
    return std::ranges::any_of(config.services, depends_on_module) || !host_names_in(config).empty();
}

}  // namespace

const model::Config& Director::config_of(const Reload& reload) const {
    return reload.candidate->is_same ? written() : *reload.candidate->loaded.config;
}

const std::string& Director::path_of(const Reload& reload) const {
    return reload.command.path.empty() ? start_.config_path : reload.command.path;
}

void Director::reply(const Reload& reload, dbus::Answer answer) {
    if (reload.part.revision != 0) return vote(reload, std::move(answer));
    if (reload.id) add(Reply{*reload.id, std::move(answer)});
}

void Director::queue(RequestId id, const dbus::Plan& command) {
    const auto reader = command.is_authorized ? Audience::admins : Audience::everybody;
    queue_reload({.id = id, .command = {.path = command.path}, .purpose = Reload::Purpose::plan, .reader = reader});
}

void Director::queue(RequestId id, const dbus::Apply& command) {
    queue_reload({.id = id, .command = command});
}

void Director::queue(RequestId id, const dbus::Rollback& command) {
    queue_reload({.id = id,
                  .command = {.force = true, .rollout = command.rollout},
                  .purpose = Reload::Purpose::rollback,
                  .number = command.number});
}

// Every user may ask for a plan. So plans have a lower limit, and reloads do not wait for those that have not begun.
void Director::queue_reload(Reload reload) {
    if (reloads_.size() >= (reload.applies() ? kMaxReloads : kMaxPlans))
        return reply(reload,
                     refuse(ErrorName::not_ready, "too many plans and reloads wait for their files; try again"));
    if (reload.is_signal()) ++desired_.reload_signals;
    const auto is_waiting_plan = [](const Reload& each) {
        return !each.applies() && each.stage == Reload::Stage::waiting;
    };
    const auto place = reload.applies() ? std::ranges::find_if(reloads_, is_waiting_plan) : reloads_.end();
    reloads_.insert(place, std::move(reload));
}

void Director::advance_reloads(Time now, const Observed& observed) {
    while (!stop_) {
        if ((reloads_.empty() || reloads_.front().stage == Reload::Stage::waiting) && follow_head(now)) {
            if (!reloads_.empty()) reloads_.front().deadline.reset();
            break;
        }
        if (reloads_.empty() || !advance(now, reloads_.front(), observed)) break;
        reloads_.pop_front();
    }
    if (stop_ && !reloads_.empty()) reloads_.front().deadline.reset();
}

bool Director::advance(Time now, Reload& reload, const Observed& observed) {
    using enum Reload::Stage;
    if (has_left_rollout(now, reload)) return true;
    if (reload.stage == waiting && !begin_loading(now, reload)) return true;
    if (reload.stage == loading && reload.candidate) {
        if (!begin_lookups(now, reload)) return true;
        if (reload.role == Reload::Role::coordinator) {  // the others get the files before this director plans
            is_due_ = true;
            return false;
        }
    }
    if (advance_plan(now, reload, observed)) return true;
    if (reload.stage == planned && accept(now, reload)) return true;
    if (reload.stage == accepted && reload.part.may_switch) begin_probing(reload);
    if (reload.stage != probing || !reload.deadline) return false;
    apply(now, reload);
    reload.stage = switched;
    reload.deadline.reset();
    return reload.part.revision == 0;
}

// Returns false if the reload is refused. An apply waits a moment for members that are about to connect.
bool Director::begin_loading(Time now, Reload& reload) {
    if (reload.applies() && reload.role == Reload::Role::alone && reload.command.rollout.scope != dbus::Scope::local &&
        cluster_.replica().is_catching_up()) {
        if (!reload.deadline) reload.deadline = now + kMemberWait;
        if (reload.deadline > now) return true;
    }
    reload.deadline.reset();
    if (!choose_files(now, reload)) return false;
    reload.stage = Reload::Stage::loading;
    add(read_request(reload));
    return true;
}

// Returns true if the request has ended.
bool Director::advance_plan(Time now, Reload& reload, const Observed& observed) {
    using enum Reload::Stage;
    const auto has_result = [](const auto& trial) { return trial.second.has_value(); };
    if (reload.stage == resolving && has_addresses(now, reload) && (reload.table || !reload.needs_table)) {
        make_plan(now, reload, observed, {});
        if (reload.plan.new_checks.empty() || reload.reader != Audience::admins) return decide(now, reload);
        if (reload.applies() && !reload.plan.depends_on_trials) {  // only the plan without trials can show that
            // This reload does not wait for checks, but it repeats what its plan has reported.
            if (!planned_trials_.empty() && now - planned_ < kTrialsLast)
                make_plan(now, reload, observed, std::exchange(planned_trials_, {}));
            return decide(now, reload);
        }
        auto& checks = reload.plan.new_checks;
        checks.resize(std::min(checks.size(), kMaxTrials));
        Duration longest{};
        for (const auto& wanted : checks) {
            reload.trials[wanted.id];
            longest = std::max(longest, wanted.check.timeout);
        }
        reload.stage = trying;
        reload.deadline = now + std::min(longest + kTrialStart, kLongestTrial);
    }
    if (reload.stage == trying && (reload.deadline <= now || std::ranges::all_of(reload.trials, has_result))) {
        planned_ = now;
        planned_trials_.clear();
        for (const auto& wanted : reload.plan.new_checks) {
            if (const auto& trial = reload.trials.at(wanted.id))
                planned_trials_.push_back(*trial);
            else if (wanted.check.timeout + kTrialStart > kLongestTrial)  // any other one has not begun yet
                planned_trials_.push_back({wanted, false, "no result within " + lvs::to_string(kLongestTrial)});
        }
        make_plan(now, reload, observed, planned_trials_);
        return decide(now, reload);
    }
    return false;
}

// Returns false if the configuration is refused.
bool Director::begin_lookups(Time now, Reload& reload) {
    auto errors = reload.candidate->loaded.diagnostics;
    if (errors.empty() && !reload.command.force)
        errors = lost_certificates(engine_.config(), tls_.files(), config_of(reload), certificates_after(reload),
                                   path_of(reload));
    if (!errors.empty()) {
        refuse_reload(now, reload, errors, refuse(errors, reload.reader));
        return false;
    }
    if (reload.role == Reload::Role::coordinator && !begin_rollout(now, reload)) return false;
    if (reload.part.revision != 0) cluster_.history().propose(reload.candidate->files.bundle->hash);
    for (const auto& [key, resolve] : host_names_in(config_of(reload))) {
        reload.answers[key];
        add(LookUp{key});
    }
    reload.needs_table = !desired_.kernel.value.is_used && reload.candidate->has_ipvs && config_of(reload).needs_ipvs();
    if (reload.needs_table) add(ReadTable{});
    reload.stage = Reload::Stage::resolving;
    reload.deadline = now + kKnownNameWait;
    return true;
}

// A name server that is down delays a reload only briefly if every name has an address already.
bool Director::has_addresses(Time now, Reload& reload) const {
    const auto is_open = [](const auto& entry) { return !entry.second; };
    const auto is_new = [this](const auto& entry) { return !entry.second && !names_.known().contains(entry.first); };
    if (std::ranges::any_of(reload.answers, is_open) && reload.deadline > now) return false;
    reload.deadline.reset();  // every lookup ends within kLookupTimeout
    return std::ranges::none_of(reload.answers, is_new);
}

// Why the self-check would fail with the new configuration. Empty: it would pass, or it fails already.
std::string Director::self_check_error_after(Time now, const Reload& reload, const model::Config& next,
                                             const Observed& observed, bool guesses) const {
    if (!self_check_.why().empty()) return {};
    SelfCheck::Inputs inputs{observed.ipvs_error, true, host_.forwards4, host_.forwards6};
    if (guesses && !needs_ipvs_ && !reload.candidate->has_ipvs) inputs.ipvs_error = "its module may be missing";
    auto occupied = reload.candidate->occupied;
    for (const auto& service : desired_.proxy.value)
        for (const auto& own : service.addresses)
            std::erase_if(occupied, [&own](const Endpoint& each) { return model::overlap(each, own); });
    if (!occupied.empty()) inputs.proxy_error = "another program listens on " + to_string(*occupied.begin());
    SelfCheck check;
    check.configure(next, host_.full_nat.is_stock());
    (void)check.update(now, inputs);
    return check.why();
}

void Director::make_plan(Time now, Reload& reload, const Observed& observed, std::vector<engine::Trial> trials) const {
    engine::PlanFacts facts{.kernel = reload.table ? *reload.table : observed.table,
                            .owned = observed.owned,
                            .interfaces = reload.candidate->interfaces,
                            .trials = std::move(trials),
                            .uncertified = tls_.files().names_without(certificates_after(reload)),
                            .kinds = checkers::kinds(),
                            .is_stock = host_.full_nat.is_stock(),
                            .reader = reload.reader};
    auto addresses = names_.known();
    for (const auto& [key, answer] : reload.answers) {
        if (auto records = records_in(answer.value_or(runner::CommandEnd{}), key); !records.empty())
            addresses.insert_or_assign(key, std::move(records));
        if (!addresses.contains(key)) facts.unresolved.push_back(key.name);
    }
    std::optional<model::Config> resolved;
    if (depends_on_facts(config_of(reload)) || !added_.empty()) {
        resolved = config_of(reload);
        (void)add_servers(*resolved, added_);
        resolved = with_addresses(*std::move(resolved), addresses);
        (void)resolve_full_nat(*resolved, host_.full_nat, host_.late.own_addresses);
    }
    const auto& next = resolved ? *resolved : config_of(reload);
    facts.self_check_error = self_check_error_after(now, reload, next, observed, true);
    reload.self_check_error =
        facts.self_check_error.empty() ? "" : self_check_error_after(now, reload, next, observed, false);
    reload.plan = engine::make_plan(now, engine_, next, facts);
}

// Returns true if the request has ended.
bool Director::decide(Time now, Reload& reload) {
    if (!reload.applies()) {
        reply(reload, plan_answer(reload.plan, reload.candidate->loaded.warnings, reload.reader));
        return true;
    }
    const auto why = reload.plan.needs_force() && !reload.command.force
                         ? reload.plan.guard + "; to do it anyway: lvsctl apply --force"
                     : reload.part.revision != 0 ? objection_to(reload)
                                                 : "";
    if (!why.empty()) {
        refuse_reload(now, reload, {config::public_error(path_of(reload), why)}, refuse(ErrorName::guarded, why));
        return true;
    }
    reload.stage = Reload::Stage::planned;
    reload.deadline.reset();
    if (reload.part.revision == 0) begin_probing(reload);
    return false;
}

void Director::begin_probing(Reload& reload) {
    reload.stage = Reload::Stage::probing;
    add(ReadHost{&config_of(reload), engine_.binds_late()});
}

void Director::refuse_reload(Time now, const Reload& reload, const std::vector<config::Diagnostic>& why,
                             dbus::Answer answer) {
    if (reload.role == Reload::Role::follower) {
        auto text = "cannot load the configuration of the history: " + text_for(Audience::everybody, why.front());
        if (text != cluster_.why_behind()) add(LogWarning{why.front()});
        cluster_.fall_behind(now, std::move(text), effects());
    } else if (reload.applies()) {
        if (path_of(reload) == start_.config_path &&
            !reload.files)  // another file says nothing about the next reload or start
            last_reload_ = {last_reload_.loaded, now, text_for(Audience::everybody, why.front())};
        for (const auto& diagnostic : why) {
            auto event =
                events::daemon_event(ev::reload_refused, Level::error, text_for(Audience::everybody, diagnostic));
            event.log_message = config::to_string(diagnostic);
            emit(now, std::move(event));
        }
        emit(now, events::daemon_event(ev::reload_refused, Level::error,
                                       "the configuration was refused, nothing was changed",
                                       {{"errors", fmt::format("{}", why.size())}}));
    }
    reply(reload, std::move(answer));
}

std::string Director::changes_text(const Reload& reload) const {
    return config::to_string(reload.candidate->is_same ? config::Changes{}
                                                       : config::diff(written(), config_of(reload)));
}

void Director::apply(Time now, Reload& reload) {
    for (const auto& warning : reload.candidate->loaded.warnings)
        add(LogWarning{warning});
    for (const auto& change : reload.plan.settings)
        if (change.needs_restart) add(LogWarning{{path_of(reload), 0, 0, to_string(change)}});
    const auto changes = changes_text(reload);
    if (reload.role == Reload::Role::alone)
        cluster_.history().record(now, revision_of(reload, changes), reload.candidate->files.bundle);
    commit(now, reload);
    follow_added_servers();
    handoff_.forget_damage();
    emit(now, events::daemon_event(ev::reload, Level::notice, "configuration reloaded",
                                   {{"generation", fmt::format("{}", sources_.reloads)},
                                    {"changes", changes},
                                    {"routers", fmt::format("{}", engine_.config().routers.size())},
                                    {"services", fmt::format("{}", engine_.config().services.size())}}));
    reload.plan.guard.clear();  // the guard did not apply, or was overridden
    reply(reload, plan_answer(reload.plan, reload.candidate->loaded.warnings, reload.reader));
}

void Director::commit(Time now, Reload& reload) {
    auto& candidate = *reload.candidate;
    const auto& config = config_of(reload);
    std::vector<events::Event> events;
    files_ = std::move(candidate.files);
    cluster_.configure(now);
    tls_.on_reload(now, reload.missing_files());
    if (sources_.reloads != 0) names_.configure(config);  // the first lookups have begun already
    bool has_other_addresses = false;
    for (const auto& [key, answer] : reload.answers)
        if (answer) has_other_addresses |= names_.on_answer(now, key, *answer, events);
    emit(now, std::move(events));
    auto held = follow_routers(handoff_->held, handoff_->routers, identities_of(config.routers));
    handoff_.set(&Handoff::held, held);
    if (!candidate.is_same) {
        cluster_.set_addresses(config);
        written_ = depends_on_facts(config) || !added_.empty() ? candidate.loaded.config : std::nullopt;
        configure_engine(now, std::move(*candidate.loaded.config), true);
    } else if (has_other_addresses || has_new_addresses_) {
        configure_engine(now, written());
    }
    if (!reload.trials.empty()) take_trials(now, reload);
    ++sources_.reloads;
    last_reload_ = {.loaded = now, .attempted = now};
    next_poll_ = now;
    is_due_ = true;
}

// A new server that has just passed its checks need not wait for them again.
void Director::take_trials(Time now, const Reload& reload) {
    std::set<model::CheckId> awaited;
    for (const auto* service : engine_.service_list())
        for (const auto& server : service->servers)
            if (server.state == engine::ServerState::starting)
                awaited.insert(server.checks.begin(), server.checks.end());
    for (const auto& [id, trial] : reload.trials)
        if (trial && trial->passed && awaited.contains(id) && trial->check.check.start == model::Health::unknown &&
            engine_.has_check(trial->check))
            engine_.on_verdict(now, id, {true, trial->reason, trial->weight_percent}, changes_);
}

void Director::configure_engine(Time now, model::Config config, bool is_reload) {
    additions_ = add_servers(config, added_);
    name_conflicts_.clear();
    config = with_addresses(std::move(config), names_.known(), &name_conflicts_);
    if (is_reload)  // it does what its plan has said
        former_addresses_ = {};
    else
        former_addresses_.add_to(config, now, engine_);
    auto before = std::exchange(full_nat_, resolve_full_nat(config, host_.full_nat, host_.late.own_addresses));
    if (!engine_.overrides().empty())
        orders_.before_configure(sources_.reloads == 0 ? handoff_->services : engine_.known_services());
    engine_.configure(now, std::move(config), changes_);
    orders_.after_configure();
    for (const auto& [name, shown] : full_nat_.shown)
        if (before.shown[name] != shown)
            for (const auto& key : engine_.service(name)->keys)
                failed_clients_.forget_unanswered(key);
    // The table waits a step, and by then servers with a new address have their paths.
    if (!full_nat_.shown.empty()) add(ReadHost{&engine_.config(), engine_.binds_late()});
    choices_.configure(engine_.config());
    ++sources_.servers;
    has_new_addresses_ = false;
}

}  // namespace lvs::director
