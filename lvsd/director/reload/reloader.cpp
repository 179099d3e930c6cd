// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/reloader.hpp"

#include <fmt/format.h>
#include <algorithm>
#include <functional>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/version.hpp"

namespace lvs::director {
namespace {

constexpr std::size_t kMaxPlans = 8, kMaxReloads = 64;
constexpr Duration kMemberWait = std::chrono::seconds(2);

// Every user may ask for a plan, and that must not hold up an admin.
enum class QueuePriority { public_plan, admin_plan, change };

QueuePriority priority_of(const Reload& reload) {
    if (reload.applies()) return QueuePriority::change;
    return reload.reader == Audience::admins ? QueuePriority::admin_plan : QueuePriority::public_plan;
}

}  // namespace

void Reloader::start(Time now, ConfigLoaded loaded) {
    Reload first{.id = std::nullopt, .command = {.is_reload = true}, .candidate = std::move(loaded)};
    const auto* summary =
        cluster_.history().entries().empty() ? "first start" : "the files have changed before a start";
    cluster_.history().record_start(now, rollouts_.revision_of(first, summary), first.candidate->files.bundle);
    commit(now, first);
    out_.emit(now, events::daemon_event(ev::start, Level::notice, "started",
                                        {{"version", kVersion},
                                         {"config", config_.path()},
                                         {"routers", fmt::format("{}", engine_.config().routers.size())},
                                         {"services", fmt::format("{}", engine_.config().services.size())}}));
}

// ---- the queue --------------------------------------------------------------------------------------------

// The other directors would run checks and quote files, so a user who may not apply gets only this director's plan.
void Reloader::queue(RequestId id, const dbus::Plan& command, const std::string& user) {
    const dbus::Apply dry_run{.path = command.path, .rollout = {.is_dry_run = true}};
    if (command.is_authorized)
        queue(id, dry_run, user);
    else
        queue_reload({.id = id, .command = dry_run, .purpose = Reload::Purpose::plan, .reader = Audience::everybody});
}

void Reloader::queue(RequestId id, dbus::Apply command, const std::string& user) {
    if (!user.empty()) command.rollout.user = user;
    queue_reload({.id = id, .command = std::move(command)});
}

void Reloader::queue(RequestId id, dbus::Rollback command, const std::string& user) {
    if (!user.empty()) command.rollout.user = user;
    queue_reload({.id = id,
                  .command = {.force = command.force, .rollout = command.rollout},
                  .purpose = Reload::Purpose::rollback,
                  .number = command.number});
}

void Reloader::on_signal() {
    if (desired_.is_ending()) return;
    dbus::Apply command{.is_reload = true};
    command.rollout.scope = dbus::Scope::local;
    queue_reload({.id = std::nullopt, .command = command});
}

void Reloader::on_prepare(Time now, cluster::DirectorId from, const cluster::Prepare& prepare) {
    const auto is_open = [](const Reload& each) {
        return each.applies() && each.part.revision != 0 && !each.part.is_finished;
    };
    auto reload = rollouts_.reload_for(now, from, prepare);
    if (lifecycle_.is_stop_requested() || !prepare.files)
        rollouts_.reply(reload, refuse_for_stop());
    else if (std::ranges::any_of(reloads_, is_open))
        rollouts_.reply(reload, refuse(ErrorName::not_ready, "another apply is under way; try again"));
    else
        queue_reload(std::move(reload));
}

// A request counts only those of its own or a higher priority against its limit, and overtakes the others until they
// begin.
void Reloader::queue_reload(Reload reload) {
    const auto has_lower_priority = [&reload](const Reload& each) { return priority_of(each) < priority_of(reload); };
    const auto ahead = static_cast<std::size_t>(std::ranges::count_if(reloads_, std::not_fn(has_lower_priority)));
    if (ahead >= (reload.applies() ? kMaxReloads : kMaxPlans)) {
        rollouts_.reply(reload,
                        refuse(ErrorName::not_ready, "too many plans and reloads wait for their files; try again"));
        return;
    }

    if (reload.command.path.empty()) reload.command.path = config_.path();
    if (reload.is_signal()) ++own_.reload_signals;
    const auto place = std::ranges::find_if(
        reloads_, [&](const Reload& each) { return has_lower_priority(each) && each.stage == Reload::Stage::waiting; });
    reloads_.insert(place, std::move(reload));
}

// Returns true if reloads must wait.
bool Reloader::follow_head(Time now) {
    const auto next = cluster_.follow_head(now, out_.effects());
    if (next == ClusterAgent::Next::load_head)
        reloads_.push_front({.id = std::nullopt,
                             .command = {.path = config_.path(), .force = true},
                             .role = Reload::Role::follower,
                             .files = cluster_.history().head(now)->files});
    return next == ClusterAgent::Next::wait;
}

void Reloader::on_phase(Time, Phase phase) {
    if (phase != Phase::stopping) return;
    for (const auto& reload : reloads_)
        rollouts_.reply(reload, refuse_for_stop());
    reloads_.clear();
    rollouts_.answer_all();
}

// ---- the answers that a reload waits for ------------------------------------------------------------------

void Reloader::on_loaded(ConfigLoaded loaded) {
    if (!reloads_.empty()) reloads_.front().candidate = std::move(loaded);
}

void Reloader::on_list(model::ListAnswer answer) {
    if (reloads_.empty() || reloads_.front().stage > Reload::Stage::resolving) return;

    auto& reload = reloads_.front();
    const auto& requests = reload.list_trials.requests;
    if (requests.empty() || requests.front().round != answer.round) return;

    config_.lists().retain_unresolved_hosts(answer);
    reload.answers[answer.id] = answer;
}

void Reloader::on_table(ipvs::Table table) {
    if (!reloads_.empty() && reloads_.front().needs_table) reloads_.front().table = std::move(table);
}

void Reloader::on_trial(const TrialRun& run) {
    if (reloads_.empty()) return;
    auto& reload = reloads_.front();
    reload.trackers.on_trial(run);
    const auto& checks = reload.plan.new_checks;
    const auto check = std::ranges::lower_bound(checks, run.id, {}, &engine::CheckWanted::id);
    if (const auto trial = reload.trials.find(run.id);
        reload.stage == Reload::Stage::trying && trial != reload.trials.end() && !trial->second)
        trial->second = {*check, run.verdict.up, std::string(run.verdict.reason), run.verdict.weight_percent};
}

void Reloader::on_witness_tried(std::string failure) {
    if (!reloads_.empty() && reloads_.front().stage == Reload::Stage::trying)
        reloads_.front().witness_failure = std::move(failure);
}

void Reloader::on_written(Time now, const FilesWritten& written) {
    cluster_.on_written(now, written, out_.effects());
    // An operator who has edited such a file waits for its reload, which would read the other text.
    std::erase_if(reloads_, [this](const Reload& reload) {
        const bool is_void = !cluster_.replaced().empty() && reload.id && reload.applies() &&
                             reload.purpose == Reload::Purpose::apply && reload.command.path == config_.path();
        if (is_void)
            rollouts_.reply(reload,
                            refuse(ErrorName::refused, "another apply came first: " + cluster_.replaced().front()));
        return is_void;
    });
}

void Reloader::on_message(Time now, const cluster::Envelope& envelope) {
    if (const auto* prepare = std::get_if<cluster::Prepare>(&envelope.message))
        on_prepare(now, envelope.peer, *prepare);
    if (const auto* vote = std::get_if<cluster::Vote>(&envelope.message)) rollouts_.on_vote(envelope.peer, *vote);

    const auto* go = std::get_if<cluster::Switch>(&envelope.message);
    const auto* finish = std::get_if<cluster::Finish>(&envelope.message);
    for (auto& reload : reloads_) {
        reload.part.may_switch |= go != nullptr && go->revision == reload.part.revision;
        reload.part.is_finished |= finish != nullptr && finish->revision == reload.part.revision;
    }
}

// ---- the stages -------------------------------------------------------------------------------------------

void Reloader::update(Time now, const Observed& observed) {
    while (!lifecycle_.is_stop_requested()) {
        if ((reloads_.empty() || reloads_.front().stage == Reload::Stage::waiting) && follow_head(now)) {
            if (!reloads_.empty()) reloads_.front().deadline.reset();
            break;
        }
        if (reloads_.empty() || !advance(now, reloads_.front(), observed)) break;
        reloads_.pop_front();
    }
}

// Returns true if the request has ended.
bool Reloader::advance(Time now, Reload& reload, const Observed& observed) {
    using enum Reload::Stage;
    if (rollouts_.has_left(now, reload)) return true;

    if (reload.stage == distributing) reload.stage = resolving;  // the last step has sent the files
    if (reload.stage == waiting && !begin_loading(now, reload)) return true;
    if (reload.stage == loading && reload.candidate && !begin_planning(now, reload)) return true;

    const bool has_plan = planner_.advance(now, reload, observed);
    if (has_plan && decide(now, reload)) return true;
    if (reload.stage == planned && rollouts_.accept(now, reload)) return true;
    if (reload.stage == accepted && reload.part.may_switch) begin_probing(reload);
    if (reload.stage != probing || !host_.is_probe_answered()) return false;

    host_.end_probe();
    apply(now, reload);
    reload.stage = switched;
    return reload.part.revision == 0;
}

// Returns false if the reload is refused. An apply waits a moment for members that are about to connect.
bool Reloader::begin_loading(Time now, Reload& reload) {
    const bool involves_members = reload.purpose != Reload::Purpose::plan && reload.role == Reload::Role::alone &&
                                  reload.command.rollout.scope != dbus::Scope::local;
    if (involves_members && cluster_.replica().is_catching_up()) {
        if (!reload.deadline) reload.deadline = now + kMemberWait;
        if (reload.deadline > now) return true;
    }

    reload.deadline.reset();
    if (!rollouts_.choose_files(now, reload)) return false;
    reload.stage = Reload::Stage::loading;

    // A user who may not apply must not make lvsd send packets.
    auto request = rollouts_.read_request(reload);
    if (reload.reader == Audience::admins && !reload.command.force)
        request.running_addresses = router_addresses(engine_.config().routers);
    out_.add(std::move(request));
    return true;
}

// Returns false if the configuration is refused. The other directors get the files before a coordinator plans.
bool Reloader::begin_planning(Time now, Reload& reload) {
    if (const auto errors = planner_.errors_of(reload); !errors.empty()) {
        refuse_reload(now, reload, errors, refuse(errors, reload.reader));
        return false;
    }

    const bool coordinates = reload.role == Reload::Role::coordinator;
    if (coordinates && !rollouts_.begin(now, reload)) return false;
    if (reload.applies() && reload.part.revision != 0) cluster_.history().propose(reload.candidate->files.bundle->hash);
    planner_.begin(now, reload);
    reload.stage = coordinates ? Reload::Stage::distributing : Reload::Stage::resolving;
    return true;
}

// One --force lifts several objections, so the operator must see them all.
std::string Reloader::objection_to(Time now, const Reload& reload) const {
    std::vector objections{rollouts_.lost_update(now, reload), rollouts_.objection_to_witness(reload)};
    if (reload.plan.needs_force() && !reload.command.force)
        objections.push_back(fmt::format("{}; to do it anyway: lvsctl {} --force, with the same arguments",
                                         reload.plan.guard, reload.verb()));
    if (reload.part.revision != 0) objections.append_range(rollouts_.objections_to(reload));

    std::erase(objections, "");
    return fmt::format("{}", fmt::join(objections, ". Also, "));
}

// Returns true if the request has ended.
bool Reloader::decide(Time now, Reload& reload) {
    const auto why = objection_to(now, reload);
    if (!reload.applies()) {
        if (reload.command.force || reload.purpose == Reload::Purpose::rollback) reload.plan.advises_force = false;
        rollouts_.end_dry_run(reload, why);
        return true;
    }

    if (!why.empty()) {
        refuse_reload(now, reload, {config::public_error(reload.command.path, why)}, refuse(ErrorName::guarded, why));
        return true;
    }

    reload.stage = Reload::Stage::planned;
    reload.deadline.reset();
    if (reload.part.revision == 0) begin_probing(reload);
    return false;
}

void Reloader::begin_probing(Reload& reload) {
    reload.stage = Reload::Stage::probing;
    host_.begin_probe(reload.next(config_));
}

void Reloader::refuse_reload(Time now, const Reload& reload, const std::vector<config::Diagnostic>& why,
                             dbus::Answer answer) {
    if (reload.role == Reload::Role::follower) {
        auto text = "cannot load the configuration of the history: " + text_for(Audience::everybody, why.front());
        if (text != cluster_.why_behind()) out_.add(LogWarning{why.front()});
        cluster_.fall_behind(now, std::move(text), out_.effects());
    } else if (reload.applies()) {
        // Another file says nothing about the next reload or start.
        if (reload.command.path == config_.path() && !reload.files && reload.command.draft.empty())
            last_attempt_.replace({now, text_for(Audience::everybody, why.front())});

        for (const auto& diagnostic : why) {
            auto event =
                events::daemon_event(ev::reload_refused, Level::error, text_for(Audience::everybody, diagnostic));
            event.log_message = config::to_string(diagnostic);
            out_.emit(now, std::move(event));
        }
        out_.emit(now, by_user(events::daemon_event(ev::reload_refused, Level::error,
                                                    "the configuration was refused, nothing was changed",
                                                    {{"errors", fmt::format("{}", why.size())}}),
                               reload.command.rollout.user));
    }
    rollouts_.reply(reload, std::move(answer));
}

void Reloader::apply(Time now, Reload& reload) {
    for (const auto& warning : reload.candidate->loaded.warnings)
        out_.add(LogWarning{warning});
    for (const auto& change : reload.plan.settings)
        if (change.needs_restart) out_.add(LogWarning{{reload.command.path, 0, 0, to_string(change)}});

    const auto changes = reload.changes_text(config_);
    if (reload.role == Reload::Role::alone) rollouts_.record(now, reload, changes);
    commit(now, reload);

    auto event = events::daemon_event(ev::reload, Level::notice, "configuration reloaded",
                                      {{"generation", fmt::format("{}", config_.reloads())},
                                       {"changes", changes},
                                       {"routers", fmt::format("{}", engine_.config().routers.size())},
                                       {"services", fmt::format("{}", engine_.config().services.size())}});
    if (reload.plan.needs_force() && reload.role != Reload::Role::follower) event.details.emplace_back("forced", "yes");
    if (reload.number != 0) event.details.emplace_back("rollback", fmt::format("{}", reload.number));
    out_.emit(now, by_user(std::move(event), reload.command.rollout.user));

    reload.plan.guard.clear();  // the guard did not apply, or was overridden
    rollouts_.reply(reload, plan_answer(reload.plan, reload.candidate->loaded.warnings, reload.reader));
}

void Reloader::commit(Time now, Reload& reload) {
    config_.commit(now, *reload.candidate, reload.answers);
    tls_.on_reload(now, reload.missing_files());
    if (!reload.trials.empty()) take_trials(now, reload);
    last_attempt_.replace({now, ""});
}

// A new server that has just passed its checks need not wait for them again.
void Reloader::take_trials(Time now, const Reload& reload) {
    std::set<model::CheckId> awaited;
    for (const auto* service : engine_.service_list())
        for (const auto& server : service->servers)
            if (server.state == engine::ServerState::starting)
                awaited.insert(server.checks.begin(), server.checks.end());

    for (const auto& [id, trial] : reload.trials) {
        const bool has_passed = trial && trial->passed && awaited.contains(id);
        if (has_passed && trial->check.check->start == model::Health::unknown && engine_.has_check(trial->check))
            engine_.on_verdict(now, id, {true, trial->reason, trial->weight_percent}, out_.changes());
    }
}

// ---- output -----------------------------------------------------------------------------------------------

void Reloader::derive() {
    own_.is_reloading = std::ranges::any_of(reloads_, &Reload::is_signal);
    const bool reads_lists = !reloads_.empty() && reloads_.front().stage <= Reload::Stage::resolving;
    own_.list_trials.set(reads_lists ? reloads_.front().list_trials : ListsWanted());

    const bool tries = !reloads_.empty() && reloads_.front().stage == Reload::Stage::trying;
    const bool tries_witness = tries && reloads_.front().awaits_witness();
    own_.witness_trial.set(tries_witness ? reloads_.front().next(config_).cluster.witness : std::nullopt);

    if (is_trying_ == tries) return;
    is_trying_ = tries;

    own_.trials.replace(tries ? reloads_.front().plan.new_checks : std::vector<engine::CheckWanted>());
    if (tries) std::ranges::copy(reloads_.front().trackers.checks(), std::back_inserter(own_.trials.edit()));
    own_.interface_trials.replace(tries ? reloads_.front().trackers.interfaces() : InterfaceTrials());
}

bool Reloader::has_rollout() const {
    return std::ranges::any_of(reloads_,
                               [](const Reload& each) { return each.applies() && each.role != Reload::Role::alone; });
}

Deadline Reloader::deadline() const {
    if (reloads_.empty() || lifecycle_.is_stop_requested()) return rollouts_.deadline();
    const auto& reload = reloads_.front();
    if (reload.stage == Reload::Stage::distributing || host_.is_probe_answered()) return kAtOnce;
    return earliest({rollouts_.deadline(), reload.deadline, if_after(out_.last_step().time, reload.part.expires)});
}

void Reloader::describe(Readings& readings) const {
    auto& shown = readings.daemon.config;
    shown.last_attempt = Wall{readings.wall_offset_ns}(last_attempt_.value.time);
    shown.last_ok = last_attempt_.value.error.empty();
    shown.last_error = last_attempt_.value.error;
}

}  // namespace lvs::director
