// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/director.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/replies.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {
namespace {

constexpr Duration kPollInterval = std::chrono::seconds(1);

}  // namespace

Director::Director(Time now, Start start)
    : start_(std::move(start)), names_(start_.former.handoff.hosts), cluster_(now, start_, files_) {
    desired_.written = desired_.config = &engine_.config();
    desired_.files = &files_;
    desired_.tls = &tls_;
    desired_.table = &engine_.desired();
    desired_.handoff = &*handoff_;
    desired_.warden.set(warden::warden_config_of(*start_.config.loaded.config));
    names_.configure(*start_.config.loaded.config);
    auto overrides = handoff_->overrides;
    orders_.restore(overrides, handoff_->passed_over);
    added_ = cluster_.replica().overrides().all<AddedServer>();
    engine_.restore(handoff_->services, std::move(overrides), handoff_->owned);
    engine_.restore_choices(handoff_->choices);
    engine_.defer_choices(now, true, changes_);
    for (auto& role : start_.roles)
        (void)on(now, role);
    if (handoff_->has_left) announcer_.leave(now, {});
    handoff_.report_damage(now, start_.former.damage, effects());
    handoff_.report_damage(now, start_.store_damage, effects());
}

void Director::handle(Time now, Input input) {
    if (std::visit([&](auto& fact) { return on(now, fact); }, input)) out_.has_changed = is_due_ = true;
}

Outbox Director::step(Time now, const Observed& observed) {
    is_due_ = false;
    last_step_ = now;
    // A stop is decided first, while `observed` still describes all that was desired.
    if (const auto phase = next_phase_to_stop(now, observed)) enter(now, *phase, observed);
    if (desired_.phase == Phase::reading) read_kernel(now);
    if (desired_.is_running()) {
        if (engine_.deadline().value_or(Time::max()) <= now) engine_.advance(now, changes_);
        update_cluster(now, observed);
        has_new_addresses_ |= former_addresses_.has_needless(now, engine_);
        if (has_new_addresses_ && !is_probing()) configure_engine(now, written());
        run_commands(now, observed);
        advance_reloads(now, observed);
        if (!has_new_addresses_) emit(now, orders_.update(now));
        poll(now, observed);
        derive_choices(now, observed);
        derive_tls(now, observed);
        derive_table(now, observed);
        derive_closing(now, observed);
    }
    if (const auto phase = next_phase(now, observed); phase != desired_.phase) enter(now, phase, observed);
    derive_cluster(now);
    derive(now, observed);
    emit_changes();
    if (const auto parts = handoff_.generation() + cluster_.generation(); parts != parts_generation_) {
        parts_generation_ = parts;
        out_.has_changed = is_due_ = true;
    }
    for (const auto& effect : out_.effects)
        out_.has_changed |= std::holds_alternative<Emit>(effect);
    is_due_ |= desired_.phase == Phase::finishing && !out_.effects.empty();  // the exit waits for them
    return std::exchange(out_, {});
}

std::optional<Time> Director::deadline() const {
    if (desired_.phase == Phase::exited) return std::nullopt;
    auto due = is_due_ ? Time{} : phase_ends_;
    const auto sooner = [&due](std::optional<Time> time) { due = std::min(due, time.value_or(due)); };
    sooner(cluster_deadline());
    sooner(handoff_.deadline(desired_.is_running()));
    if (stop_ && !desired_.is_ending() && desired_.phase != Phase::leaving) sooner(stop_->second);
    if (desired_.is_running()) {
        for (const auto time : {engine_.deadline(), names_.deadline(), next_poll_, next_count_})
            sooner(time);
        sooner(choices_.deadline());
        sooner(closing_.deadline());
        sooner(tls_.deadline());
        if (!reloads_.empty()) sooner(reloads_.front().deadline);
    }
    if (desired_.is_serving()) sooner(announcer_.deadline());
    return due == Time::max() ? std::nullopt : std::optional(due);
}

// A server that was down may have missed the gratuitous ARP of a failover, and would send its responses to the backup.
void Director::emit_changes() {
    if (changes_.empty()) return;
    std::set<IpAddress> returned;
    for (const auto& change : changes_)
        if (const auto* server = std::get_if<engine::ServerChanged>(&change);
            server && server->from == engine::ServerState::down)
            returned.insert(server->server.address);
    out_.effects.emplace_back(EmitChanges{std::exchange(changes_, {})});
    if (returned.empty()) return;
    const auto has_returned = [&returned](const Prefix& network) {
        return std::ranges::any_of(returned, [&network](const IpAddress& each) { return contains(network, each); });
    };
    for (const auto& router : engine_.config().routers)
        if (std::ranges::any_of(router.addresses, has_returned) || std::ranges::any_of(router.excluded, has_returned))
            out_.effects.emplace_back(SendGarp{router.name});
}

// The engine's changes so far come before the next effect.
Effects& Director::effects() {
    emit_changes();
    return out_.effects;
}

void Director::emit(Time now, std::vector<events::Event> events) {
    for (auto& event : events)
        emit(now, std::move(event));
}

// A reload that probes has asked for its own configuration, and takes the next answer.
void Director::read_host() {
    if (!is_probing()) add(ReadHost{&engine_.config(), engine_.binds_late()});
}

// Asks for the facts that nobody reports: addresses of host names, sysctls, and the connections of draining servers.
void Director::poll(Time now, const Observed& observed) {
    for (auto& key : names_.take_due(now))
        add(LookUp{key});
    if (next_poll_ <= now && next_poll_) {
        next_poll_ = engine_.config().services.empty() ? std::nullopt : std::optional(now + kPollInterval);
        read_host();
        std::vector<events::Event> events;
        has_new_ejections_ |= has_routes_ && outliers_.update(now, engine_, observed.proxy_totals, events);
        emit(now, std::move(events));
    }
    // Until this director has caught up, a drain would miss the connections that the master is about to send.
    if (!engine_.has_drains() || !desired_.is_serving()) return next_count_.reset();
    if (next_count_ > now) return;
    if (!std::exchange(next_count_, now + kPollInterval)) return;
    if (!handoff_->owned.empty()) add(ReadServices{engine_.draining()});
    const auto requests = [&observed](const std::string& service, const Endpoint& server) {
        const auto total = observed.proxy_totals(service, proxy::stats_key(server));
        return engine::Engine::RequestCount{static_cast<std::uint32_t>(total.active), total.flow.opened};
    };
    if (!observed.has_former_proxy) (void)engine_.on_proxy(now, requests, changes_);
}

// ---- inputs -----------------------------------------------------------------------------------------------

bool Director::on(Time now, Signal signal) {
    constexpr Duration kWardenStart = std::chrono::seconds(2);  // a restart waits this long for a new warden
    dbus::Apply reload;
    reload.rollout.scope = dbus::Scope::local;
    if (signal == Signal::reload && !desired_.is_ending()) queue_reload({.id = std::nullopt, .command = reload});
    if (signal != Signal::reload && !stop_) stop_ = {signal, now + kWardenStart};
    return true;
}

bool Director::on(Time, Request& request) {
    is_due_ = true;
    if (!desired_.is_running())
        refuse_call(request.id, ErrorName::not_ready, "lvsd is starting or stopping");
    else if (const auto* plan = std::get_if<dbus::Plan>(&request.command))
        queue(request.id, *plan);
    else if (const auto* change = std::get_if<dbus::Apply>(&request.command))
        queue(request.id, *change);
    else if (const auto* rollback = std::get_if<dbus::Rollback>(&request.command))
        queue(request.id, *rollback);
    else
        requests_.push_back(std::move(request));
    return false;
}

bool Director::on(Time, ConfigLoaded& loaded) {
    if (!reloads_.empty()) reloads_.front().candidate = std::move(loaded);
    is_due_ = true;
    return false;
}

bool Director::on(Time now, Resolved& resolved) {
    if (desired_.is_ending()) return false;
    if (!reloads_.empty() && reloads_.front().stage == Reload::Stage::resolving)
        if (const auto found = reloads_.front().answers.find(resolved.key); found != reloads_.front().answers.end())
            found->second = resolved.answer;
    std::vector<events::Event> events;
    has_new_addresses_ |= names_.on_answer(now, resolved.key, resolved.answer, events);
    emit(now, std::move(events));
    is_due_ = true;
    return false;
}

bool Director::on(Time now, HostFacts& facts) {
    if (reading_ == Reading::host) reading_ = Reading::has_host;
    is_due_ |= reading_ == Reading::has_host;
    if (is_probing()) reloads_.front().deadline = now;
    has_new_addresses_ |=
        written_ && (facts.full_nat != host_.full_nat || facts.late.own_addresses != host_.late.own_addresses);
    if (std::exchange(host_, facts) == facts || desired_.is_ending()) return false;
    engine_.on_own_addresses(now, host_.late.own_addresses, changes_);
    for (const auto family : {Family::ipv4, Family::ipv6})
        engine_.on_late_binding(now, family, host_.late.support(family), changes_);
    return true;
}

bool Director::on(Time, TableFound& found) {
    if (reading_ == Reading::table)
        engine_.kernel_seen(found.table);
    else if (!reloads_.empty())
        reloads_.front().table = std::move(found.table);
    reading_ = Reading::done;
    return true;
}

bool Director::on(Time now, KernelRead& read) {
    failed_clients_.on_read(now, *read.table, read.scope);
    if (desired_.is_serving() && engine_.has_drains()) engine_.on_kernel(now, *read.table, changes_, read.scope);
    return true;
}

bool Director::on(Time now, ConnectionsFailed& failed) {
    if (!desired_.is_running()) return false;
    RunChecks urgent;
    for (const auto& report : failed.reports)
        std::ranges::copy(engine_.on_failure(now, report, changes_), std::back_inserter(urgent.ids));
    if (!urgent.ids.empty()) add(std::move(urgent));
    return true;
}

bool Director::on(Time now, CheckResult& result) {
    if (!desired_.is_running()) return false;
    // A check with `via` may have failed because another program removed its IPVS entry. Verify the entry now.
    if (const auto* check = engine_.check(result.id); check != nullptr && check->via_mark && !result.verdict.up)
        add(ReadServices{{ipvs::FwmarkKey{check->target.address.family(), check->via_mark->mark}}});
    engine_.on_verdict(now, result.id, result.verdict, changes_);
    return true;
}

// Most runs change nothing, and then cause no step.
bool Director::on(Time now, CheckRun& run) {
    if (!desired_.is_running()) return false;
    const auto before = engine_.generation();
    if (run.confirmed) engine_.on_reason(run.id, run.confirmed->up, run.confirmed->reason);
    engine_.on_run(now, run.id, run.run, changes_);
    const bool was_skipped = skipped_.on_run(run.id);
    return was_skipped || engine_.generation() != before;
}

bool Director::on(Time, CheckSkipped& skipped) {
    return skipped_.on_skipped(engine_, skipped.id, skipped.reason);
}

bool Director::on(Time, TrialRun& run) {
    if (reloads_.empty()) return false;
    auto& reload = reloads_.front();
    const auto& checks = reload.plan.new_checks;
    const auto check = std::ranges::lower_bound(checks, run.id, {}, &engine::CheckWanted::id);
    if (const auto trial = reload.trials.find(run.id);
        reload.stage == Reload::Stage::trying && trial != reload.trials.end() && !trial->second)
        trial->second = {*check, run.verdict.up, std::string(run.verdict.reason), run.verdict.weight_percent};
    is_due_ = true;
    return false;
}

bool Director::on(Time now, vrrp::Event& event) {
    const auto& routers = engine_.config().routers;
    const auto router = std::ranges::find(routers, event.router, &model::VirtualRouter::name);
    auto told = event_of(event, router == routers.end() ? nullptr : &*router);
    if (router != routers.end()) told.details.emplace_back("priority", fmt::format("{}", router->priority.value()));
    emit(event.time, std::move(told));
    if (event.kind == vrrp::Event::Kind::state) cluster_.replica().redial();  // a cable may be back
    RoleRead role{event.router, event.family, event.to == vrrp::State::master};
    return event.kind != vrrp::Event::Kind::state || event.is_of_removed || on(now, role);
}

bool Director::on(Time now, RoleRead& role) {
    if (!desired_.is_ending()) engine_.on_role(now, role.router, role.family, role.is_master, changes_);
    ++sources_.roles;
    return true;
}

bool Director::on(Time now, Stored& stored) {
    if (auto orders = handoff_.on_stored(now, stored, effects()))
        cluster_.replica().on_stored(cluster::Topic::overrides, *std::move(orders));
    is_due_ = true;
    return false;
}

bool Director::on(Time, ConnectionsSent& sent) {
    sent_.push_back(std::move(sent));
    return true;
}

bool Director::on(Time, SessionsListed&) {
    closing_.on_listed();
    is_due_ = true;
    return false;
}

// ---- status -----------------------------------------------------------------------------------------------

state::Snapshot Director::status(Readings readings) const {
    const auto wall = [&readings](Time time) {
        return state::WallTime(time.time_since_epoch() + Duration(readings.wall_offset_ns));
    };
    auto& daemon = readings.daemon;
    daemon.config.path = start_.config_path;
    daemon.config.generation = sources_.reloads;
    daemon.config.loaded = wall(last_reload_.loaded);
    daemon.config.last_attempt = wall(last_reload_.attempted);
    daemon.config.last_ok = last_reload_.error.empty();
    daemon.config.last_error = last_reload_.error;
    daemon.self_check_fault = self_check_.fault();
    daemon.self_check_error = self_check_.why();
    if (!desired_.kernel.value.is_used) {
        if (readings.lacks_ipvs) daemon.ipvs.last_error.clear();  // then the former services are gone, too
        daemon.ipvs.available = !engine_.config().services.empty();
        if (daemon.ipvs.available) daemon.ipvs.counted = readings.taken;  // the counts of lvsd-proxy are always fresh
    }
    using state::Cause;
    auto& problems = readings.problems;
    tls_.add_problems(problems);
    readings.certificates = tls_.shown();
    readings.outliers = &outliers_;
    if (start_.resumes && !has_served_) problems.push_back({Cause::resuming});
    handoff_.describe(problems);
    add_error(problems, Cause::check_skipped, skipped_.failure());
    for (const auto& failure : names_.failures())
        problems.push_back({Cause::lookup, failure});
    for (const auto& conflict : name_conflicts_)
        problems.push_back({Cause::name_conflict, conflict});
    for (const auto& router : handoff_->held)
        if (std::ranges::count(engine_.config().routers, router, &model::VirtualRouter::name) == 0)
            problems.push_back({.cause = Cause::absent_hold, .subject = router});
    for (const auto& [tracker, result] : desired_.trackers.value)
        readings.faults[tracker] = result.why;
    if (!has_served_) readings.vrrp.reset();
    daemon.notes = full_nat_.notes;
    readings.full_nat = &full_nat_.shown;
    readings.failed_clients = &failed_clients_;
    describe_cluster(readings);
    announcer_.describe(engine_.config(), readings.cluster);
    return build_snapshot(readings, engine_, host_.late, announcer_.shown(engine_, readings.export_failure));
}

}  // namespace lvs::director
