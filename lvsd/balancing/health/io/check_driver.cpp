// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/io/check_driver.hpp"

#include <ranges>

#include "lvsd/base/io/capabilities.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

// The user namespace of a rootless container has all capabilities, but only one user (user_namespaces(7)).
bool may_change_user() {
    const auto rights = effective_capabilities();
    if (rights && !(rights->test(CAP_SETUID) && rights->test(CAP_SETGID))) return false;
    return !read_file("/proc/self/setgroups").value_or("").starts_with("deny");
}

// The kinds that only trackers have are not listed, and have no socket.
bool has_socket(const engine::CheckWanted& wanted) {
    return std::ranges::any_of(checkers::kinds(), [&wanted](const KindSpec& kind) {
        return kind.kind == wanted.check->kind && kind.has_socket;
    });
}

// A container for VRRP alone may lack the right to change the user, and its trackers must still run. Without a socket
// the worker gets no byte from the network.
std::string user_for(const std::ranges::range auto& checks, const model::Global& global) {
    const bool must_stay_root = ::geteuid() == 0 && !may_change_user();
    return must_stay_root && std::ranges::none_of(checks, has_socket) ? kSameUser : global.checker_user;
}

}  // namespace

CheckDriver::CheckDriver(asio::io_context& loop, const Options& options, runner::Runner& runner,
                         const ipvs::Table& table, metrics::Stats& stats, LoopCallbacks callbacks)
    : loop_(loop),
      options_(options),
      table_(table),
      stats_(stats),
      callbacks_(std::move(callbacks)),
      runner_(runner),
      workers_(loop, {.program = options.checker_path},
               {.on_transition = [this](const checkers::Transition& transition) { on_transition(transition); },
                .on_status = [this](const checkers::Status& status) { on_status(status); },
                .on_worker = [this](bool up, const std::string& reason) { on_worker(up, reason); },
                .on_heartbeat =
                    [this](std::size_t worker, const checkers::wire::Heartbeat& heartbeat) {
                        status_.on_heartbeat(worker, workers_.workers(), heartbeat, stats_);
                    },
                .refuse_socket =
                    [this](const checkers::CheckSpec& spec) {
                        const auto via = spec.fwmark ? via_marks_.find(spec.fwmark->value()) : via_marks_.end();
                        const bool is_nat = via != via_marks_.end() && model::is_nat(via->second);
                        return via_sockets_.refuse(monotonic_now(), spec, table_, is_nat);
                    }}),
      via_sockets_(callbacks_.emit) {
    workers_.use_runner(&runner_);
}

void CheckDriver::reconcile(const Desired& desired) {
    const auto& global = desired.config->global;
    if (applied_.is_due(desired.trials)) reconcile_trials(desired.trials.value, global);
    const bool is_reload = applied_.is_due(desired.config_generation);
    if (applied_.is_due(desired.checks)) reconcile_checks(desired, is_reload);

    // Once the routers run, all checks of this start have got the results that the former lvsd has left.
    if (desired.is_serving() && applied_.is_due(desired.routers)) workers_.forget_former();
}

void CheckDriver::perform(CheckEffect effect, const Desired&) {
    workers_.run_now(std::get<RunChecks>(effect).ids);
}

void CheckDriver::reconcile_checks(const Desired& desired, bool is_reload) {
    const auto& checks = desired.checks.value;
    std::vector<checkers::CheckSpec> specs;
    std::vector<model::CheckId> dropped;
    for (const auto id : desired.changed_checks) {
        const auto found = checks.find(id);
        if (found == checks.end()) {
            dropped.push_back(id);
            names_.drop(id);
            continue;
        }

        const auto& wanted = found->second;
        specs.push_back(check_spec(wanted));
        names_.put(wanted);
        if (wanted.via_mark) via_marks_[wanted.via_mark->mark] = wanted.via_mark->forward;
    }

    const auto& global = desired.config->global;
    workers_.set_user(user_for(checks | std::views::values, global));
    workers_.set_script_sandbox(global.script_sandbox);
    workers_.set_workers(global.checker_workers);
    if (!status_.is_started() && !specs.empty()) {
        status_.on_start(wall_now());
        workers_.start();
    }
    workers_.update(specs, dropped, is_reload);
}

void CheckDriver::reconcile_trials(const std::vector<engine::CheckWanted>& trials, const model::Global& global) {
    if (trials_) trials_->configure({});  // ends their scripts
    trials_.reset();
    if (trials.empty()) return;

    // A trial begins without a state, so its one run decides. A check that cannot run here stays unknown, and fails.
    const auto on_run = [this](const checkers::Status& status) {
        const bool passed = status.state == checkers::Health::up && status.outcome != checkers::Outcome::failed &&
                            status.finding.condition != model::ServerCondition::login_refused;
        callbacks_.handle(TrialRun{status.id, {passed, status.reason, status.weight_percent}});
    };
    const auto run_all = [this, trials](bool up, const std::string&) {
        std::vector<model::CheckId> ids;
        std::ranges::transform(trials, std::back_inserter(ids), &engine::CheckWanted::id);
        if (up) trials_->run_now(ids);
    };
    trials_.emplace(
        loop_, checkers::WorkerClient::Options{.program = options_.checker_path, .user = user_for(trials, global)},
        checkers::WorkerClient::Callbacks{
            .on_transition = [](const checkers::Transition&) {}, .on_status = on_run, .on_worker = run_all});

    std::vector<checkers::CheckSpec> specs;
    for (const auto& trial : trials) {
        specs.push_back(check_spec(trial));
        specs.back().start = checkers::Health::unknown;
    }

    trials_->use_runner(&runner_);
    trials_->set_script_sandbox(global.script_sandbox);
    trials_->start();
    trials_->configure(specs);
}

void CheckDriver::on_transition(const checkers::Transition& transition) {
    if (transition.state == model::Health::unknown || is_stopped_) return;
    if (auto told = names_.on_transition(transition)) callbacks_.emit(std::move(*told));

    auto role = engine::Role::unknown;
    if (transition.advice == checkers::Advice::primary) role = engine::Role::primary;
    if (transition.advice == checkers::Advice::standby) role = engine::Role::other;

    callbacks_.handle(CheckResult{transition.id,
                                  {.up = transition.state == model::Health::up,
                                   .reason = transition.reason,
                                   .weight_percent = transition.weight_percent,
                                   .is_assumed = transition.is_assumed,
                                   .role = role,
                                   .finding = transition.finding,
                                   .position = transition.position},
                                  workers_.find(transition.id)->output,
                                  transition.latency});
}

void CheckDriver::on_status(const checkers::Status& status) {
    if (const auto* kind = names_.kind(status.id)) stats_.check_duration[*kind].observe(status.latency);
    if (status.outcome == checkers::Outcome::unchecked) {
        callbacks_.handle(CheckSkipped{status.id, status.reason});
        return;
    }

    CheckRun run{
        status.id, {status.at - status.latency, status.outcome == checkers::Outcome::ok}, {}, status.finding.condition};
    run.run.is_refused = status.is_refused;
    run.run.position = status.position;
    if (!run.run.passed) run.run.failure = status.reason;
    if (status.against == 0) run.confirmed = {status.state == model::Health::up, status.reason};
    callbacks_.handle(run);
}

void CheckDriver::on_worker(bool up, const std::string& reason) {
    status_.on_worker(up, workers_.ready() == workers_.workers(), wall_now());
    callbacks_.emit(worker_event(up, reason));
    callbacks_.on_change();
}

const status::Checker& CheckDriver::measure() {
    return status_.measure(workers_.workers(), workers_.ready(), workers_.pids());
}

void CheckDriver::stop(const Desired&) {
    is_stopped_ = true;
    trials_.reset();
    workers_.stop();
    for (const auto purpose : {runner::Purpose::check, runner::Purpose::tracker})
        runner_.cancel(purpose);
}

}  // namespace lvs::director
