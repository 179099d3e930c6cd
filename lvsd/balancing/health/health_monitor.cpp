// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/health_monitor.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {

void HealthMonitor::on_result(Time now, const CheckResult& result) {
    if (tracked_.on_result(result) || paths_.on_result(result)) return;
    // A check with `via` may have failed because another program removed its IPVS entry. Verify the entry now.
    if (const auto* check = engine_.check(result.id); check != nullptr && check->via_mark && !result.verdict.up)
        out_.add(ReadServices{{ipvs::FwmarkKey{check->target.address.family(), check->via_mark->mark}}});
    engine_.on_verdict(now, result.id, result.verdict, out_.changes());
}

void HealthMonitor::on_skipped(const CheckSkipped& check) {
    if (tracked_.on_skipped(check)) return;
    if (!side_.on_run(check.id, model::ServerCondition::fine)) skipped_.on_skipped(engine_, check.id, check.reason);
}

void HealthMonitor::on_run(Time now, const CheckRun& run) {
    if (tracked_.on_run(run)) return;
    if (side_.on_run(run.id, run.condition)) return;
    if (run.confirmed) engine_.on_reason(run.id, run.confirmed->up, run.confirmed->reason);
    engine_.on_run(now, run.id, run.run, out_.changes());
    skipped_.on_run(run.id);
}

void HealthMonitor::on_failures(Time now, const ConnectionsFailed& failed) {
    RunChecks urgent;
    for (const auto& report : failed.reports)
        std::ranges::copy(engine_.on_failure(now, report, out_.changes()), std::back_inserter(urgent.ids));
    if (!urgent.ids.empty()) out_.add(std::move(urgent));
}

// Each source reports the checks that it has changed, so one new server costs one check.
void HealthMonitor::derive_checks() {
    const auto updated = config_.take_updated_services(servers_);
    const auto has_side_checks = [this](const auto* service) { return SideChecks::apply_to(engine_, *service); };
    if (resolution_.is_behind(config_.resolutions()) || std::ranges::any_of(updated, has_side_checks)) {
        side_and_tracker_checks_ = side_.configure(engine_, config_.resolution().full_nat.source_nat);
        tracked_.configure(engine_.config(), side_and_tracker_checks_);
    }

    auto& checks = own_.checks.edit();
    own_.changed_checks = engine_.take_changed_checks();
    for (const auto id : own_.changed_checks) {
        if (const auto* wanted = engine_.check(id))
            checks.insert_or_assign(id, *wanted);
        else
            checks.erase(id);
    }

    // These sources have few checks, and give them all.
    auto gone = std::exchange(other_checks_, {});
    for (const auto* source : {&std::as_const(side_and_tracker_checks_), &paths_.checks().value})
        for (const auto& wanted : *source) {
            other_checks_.insert(wanted.id);
            if (gone.erase(wanted.id) != 0 && checks.at(wanted.id) == wanted) continue;
            checks.insert_or_assign(wanted.id, wanted);
            own_.changed_checks.insert(wanted.id);
        }
    for (const auto id : gone) {
        checks.erase(id);
        own_.changed_checks.insert(id);
    }
}

void HealthMonitor::derive(Time now, const Observed& observed) {
    const bool has_other_servers = checks_.catch_up(config_.server_generation() + paths_.checks().generation);
    if (has_other_servers || engine_.has_changed_checks()) {
        derive_checks();
        skipped_.forget_removed(engine_);
    }
    if (resolution_.catch_up(config_.resolutions()))
        self_check_.configure(engine_.config(), host_.facts().full_nat.is_stock());

    if (auto urgent = engine_.take_urgent_checks(); !urgent.empty()) out_.add(RunChecks{std::move(urgent)});
    if (certificates_.catch_up(config_.generation() + tls_.generation()))
        certificate_error_ = tls_.files().error(engine_.config());

    if (!desired_.is_serving()) return;
    update_self_check(now, observed);
    derive_trackers();
}

void HealthMonitor::update_self_check(Time now, const Observed& observed) {
    const SelfCheck::Inputs inputs{
        .ipvs_error = observed.ipvs_error,
        .checks_run = !observed.lacks_checker && !skipped_.leave_service_unserved(engine_),
        .forwards4 = host_.facts().forwards4,
        .forwards6 = host_.facts().forwards6,
        .proxy_error = observed.proxy_error.empty() ? certificate_error_ : observed.proxy_error};
    if (self_check_.update(now, inputs)) out_.emit(now, self_check_event(self_check_.why()));
}

// Only the quorum counts: a sorry server is no reason to keep an address. While a service without quorum waits for
// lists or first checks, its tracker keeps its last result.
void HealthMonitor::derive_trackers() {
    const auto& before = own_.trackers.value;
    std::map<std::string, model::TrackerResult> results;
    results[kBalancing] = {.good = self_check_.why().empty(), .why = self_check_.why()};

    for (const auto& tracker : engine_.config().trackers) {
        if (const auto result = tracked_.result_of(tracker.name)) results[tracker.name] = *result;
        const auto* service = tracker.kind == model::Tracker::Kind::service ? engine_.service(tracker.target) : nullptr;
        if (service == nullptr) continue;

        const auto is_starting = [](const auto& server) { return server.state == engine::ServerState::starting; };
        if (service->has_quorum ||
            !(config_.lists().is_waiting() || std::ranges::any_of(service->servers, is_starting)))
            results[tracker.name] = {.good = service->has_quorum,
                                     .why = service->has_quorum ? "" : "the service has no quorum"};
        else if (const auto last = before.find(tracker.name); last != before.end())
            results.insert(*last);
    }
    own_.trackers.set(std::move(results));
}

void HealthMonitor::describe(Readings& readings) const {
    readings.daemon.self_check_fault = self_check_.fault();
    readings.daemon.self_check_error = self_check_.why();
    add_error(readings.problems, status::Cause::check_skipped, skipped_.failure());
    side_.add_problems(readings.problems);
    tracked_.add_problems(readings.problems);

    for (const auto& [tracker, result] : own_.trackers.value)
        readings.faults[tracker] = result.why;
}

}  // namespace lvs::director
