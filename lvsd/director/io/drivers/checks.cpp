// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/checks.hpp"

#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::director {
namespace {

engine::CheckId engine_id(checkers::CheckId id) {
    return engine::CheckId{static_cast<std::uint32_t>(id)};
}

}  // namespace

Checks::Checks(asio::io_context& loop, const Options& options, const model::Global& global, engine::Engine& engine,
               ipvs::Reconciler& reconciler, const Lifecycle& lifecycle, metrics::Stats& stats, Callbacks callbacks)
    : engine_(engine),
      reconciler_(reconciler),
      lifecycle_(lifecycle),
      stats_(stats),
      callbacks_(std::move(callbacks)),
      runner_(loop, {.program = options.runner_path},
              [this](bool up, const std::string& reason) {
                  if (!lifecycle_.is_ending()) callbacks_.emit(runner_event(up, reason));
              }),
      workers_(loop, {.program = options.checker_path, .user = global.checker_user, .workers = global.checker_workers},
               {.on_transition = [this](const checkers::Transition& transition) { on_transition(transition); },
                .on_status = [this](const checkers::Status& status) { on_status(status); },
                .on_worker = [this](bool up, const std::string& reason) { on_worker(up, reason); },
                .on_heartbeat =
                    [this](std::size_t worker, const checkers::wire::Heartbeat& heartbeat) {
                        status_.on_heartbeat(worker, workers_.workers(), heartbeat, stats_);
                    },
                .refuse_socket = [this](const checkers::CheckSpec& spec) { return refuse_socket(spec); }}),
      via_sockets_(callbacks_.emit) {
    workers_.use_runner(&runner_);
}

void Checks::configure() {
    std::vector<checkers::CheckSpec> specs;
    const auto checks = engine_.checks();
    for (const auto& wanted : checks)
        specs.push_back(check_spec(wanted));
    names_.configure(checks);
    if (!status_.is_started() && !specs.empty()) {
        status_.on_start(wall_now());
        workers_.start();
    }
    workers_.set_workers(engine_.config().global.checker_workers);
    workers_.configure(specs);
}

void Checks::on_transition(const checkers::Transition& transition) {
    if (transition.state == model::Health::unknown || lifecycle_.is_ending()) return;
    if (auto told = names_.on_transition(transition)) callbacks_.emit(std::move(*told));
    const auto id = engine_id(transition.id);
    // A check with `via` may have failed because another program removed its IPVS entry. Verify the entry now, not at
    // the next interval.
    const auto* wanted = engine_.check(id);
    if (wanted != nullptr && wanted->via_mark && transition.state == model::Health::down)
        reconciler_.reconcile_services({ipvs::FwmarkKey{wanted->target.address.family(), wanted->via_mark->mark}});
    engine::Changes changes;
    engine_.on_verdict(monotonic_now(), id,
                       {.up = transition.state == model::Health::up,
                        .reason = transition.reason,
                        .weight_percent = transition.weight_percent,
                        .is_assumed = transition.is_assumed},
                       changes);
    callbacks_.on_verdict(changes);
}

// The result of one check run. By itself it triggers no snapshot. The engine needs it for ejected servers.
void Checks::on_status(const checkers::Status& status) {
    if (const auto* kind = names_.kind(status.id)) stats_.check_duration[*kind].observe(status.latency);
    if (status.outcome == checkers::Outcome::unchecked || lifecycle_.is_ending()) return;
    if (status.against == 0) engine_.on_reason(engine_id(status.id), status.state == model::Health::up, status.reason);
    engine::Changes changes;
    engine_.on_run(monotonic_now(), engine_id(status.id),
                   {.began = status.at - status.latency, .passed = status.outcome == checkers::Outcome::ok}, changes);
    if (!changes.empty()) callbacks_.on_changes(changes);
}

void Checks::on_failures(const std::vector<ipvs::FailureReport>& reports) {
    engine::Changes changes;
    std::vector<checkers::CheckId> urgent;
    for (const auto& report : reports) {
        ++stats_.failure_reports[ipvs::to_string(report.failure)];
        for (const auto id : engine_.on_failure(monotonic_now(), report, changes))
            urgent.push_back(checkers::CheckId{static_cast<std::uint32_t>(id)});
    }
    if (!urgent.empty()) workers_.run_now(urgent);
    callbacks_.on_changes(changes);
}

void Checks::on_worker(bool up, const std::string& reason) {
    status_.on_worker(up, workers_.ready() == workers_.workers(), wall_now());
    callbacks_.emit(worker_event(up, reason));
    callbacks_.on_worker();
}

int Checks::refuse_socket(const checkers::CheckSpec& spec) {
    const auto* wanted = engine_.check(engine_id(spec.id));
    const bool is_nat = wanted != nullptr && wanted->via_mark && wanted->via_mark->forward == model::Forward::nat;
    return via_sockets_.refuse(monotonic_now(), spec, reconciler_.table(), is_nat);
}

const state::WorkerStatus& Checks::measure() {
    return status_.measure(workers_.workers(), workers_.ready(), workers_.pids());
}

void Checks::stop() {
    workers_.stop();
    runner_.stop();
}

}  // namespace lvs::director
