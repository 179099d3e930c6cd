// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/director.hpp"

#include <variant>

#include "lvsd/base/overloaded.hpp"

namespace lvs::director {
namespace {

template <class... Kinds>
bool is_input_of(const Input& input) {
    return (std::holds_alternative<Kinds>(input) || ...);
}

// An input causes a step and a new status, unless one of these two lists saves that work.

// It usually repeats known facts. Otherwise the generation or the deadline of its part shows the change.
bool is_periodic(const Input& input) {
    return is_input_of<CheckRun, CheckSkipped, HostFacts, PathsRead, CertificatesRead, RoutersRead, ReachRead,
                       heartbeat::Peers, model::GrantRequest, heartbeat::Ballot, witness::Progress, FlowsSampled>(
        input);
}

// It needs a step, but the status shows only its consequences.
bool is_internal(const Input& input) {
    return is_input_of<Request, ConfigLoaded, ListRead, TrialRun, witness::Tried, Stored, ClusterStored, SessionsListed,
                       cluster::LinkEvent, timeline::PeerMessage, ClientsCounted, RequestTraced, status::MemberReport>(
        input);
}

// These are dropped while lvsd starts or stops.
bool needs_running_config(const Input& input) {
    return is_input_of<CheckResult, CheckRun, ConnectionsFailed, CertificatesRead, cluster::LinkEvent,
                       timeline::PeerMessage, FlowsSampled, status::MemberReport>(input);
}

}  // namespace

Director::Director(Time now, Start start)
    : start_(std::move(start)),
      cluster_(now, start_, files_),
      config_(now, start_, engine_, files_, host_, lists_, cluster_, handoff_, out_, desired_),
      routes_(now, config_, health_.self_check(), lifecycle_, handoff_, out_, desired_) {
    desired_.handoff = &*handoff_;
    for (const auto& role : start_.roles)
        routers_.on_role(now, role);
    handoff_.report_damage(now, start_.former.damage, out_.effects());
    handoff_.report_damage(now, start_.store_damage, out_.effects());
}

// ---- inputs -----------------------------------------------------------------------------------------------

void Director::handle(Time now, Input input) {
    if (needs_running_config(input) && !desired().is_running()) return;
    if (is_internal(input))
        ++internal_inputs_;
    else if (!is_periodic(input))
        ++visible_inputs_;
    route(now, input);
}

void Director::route(Time now, Input& input) {
    const Overloaded to_part{
        [&](Signal signal) {
            if (signal == Signal::reload)
                reloader_.on_signal();
            else
                lifecycle_.request_stop(now, signal);
        },
        [&](Request& request) { commands_.on_request(std::move(request)); },
        [&](ConfigLoaded& loaded) { reloader_.on_loaded(std::move(loaded)); },
        [&](TrialRun& run) { reloader_.on_trial(run); },
        [&](FilesWritten& written) { reloader_.on_written(now, written); },
        [&](ListRead& read) { route_list(now, std::move(read)); },
        [&](TableFound& found) {
            lifecycle_.on_table(found.table);
            reloader_.on_table(std::move(found.table));
        },
        [&](HostFacts& facts) { host_.on_facts(now, std::move(facts)); },
        [&](PathsRead& read) { host_.on_paths(read); },
        [&](CertificatesRead& read) { tls_.on_read(std::move(read)); },
        [&](AcmeReported& reported) { tls_.on_report(std::move(reported)); },
        [&](CheckResult& result) { health_.on_result(now, result); },
        [&](CheckRun& run) { health_.on_run(now, run); },
        [&](CheckSkipped& skipped) { health_.on_skipped(skipped); },
        [&](ConnectionsFailed& failed) { health_.on_failures(now, failed); },
        [&](KernelRead& read) { poller_.on_kernel(now, read); },
        [&](FlowsSampled& sampled) { flows_.on_sampled(now, sampled); },
        [&](SessionsListed&) { table_.on_listed(); },
        [&](ClientsCounted& counted) { commands_.on_counted(counted); },
        [&](RequestTraced& traced) {
            out_.add(Reply{traced.id, std::move(traced.answer)});
        },
        [&](vrrp::Event& event) {
            claims_.on_event(event);
            if (event.kind != vrrp::Event::Kind::contest) routers_.on_event(now, event);
        },
        [&](ClaimEnded& ended) { claims_.on_end(now, ended); },
        [&](RoleRead& role) { routers_.on_role(now, role); },
        [&](RoutersRead& read) { mastership_.on_routers(std::move(read)); },
        [&](ReachRead& read) { mastership_.on_reach(std::move(read)); },
        [&](heartbeat::Peers& peers) {
            witness_.on_peers(peers);
            claims_.on_peers(peers);
            mastership_.on_peers(std::move(peers));
        },
        [&](model::GrantRequest& request) { witness_.on_grant_request(std::move(request)); },
        [&](heartbeat::Ballot& ballot) { witness_.on_ballot(now, ballot); },
        [&](witness::Progress& progress) { witness_.on_progress(std::move(progress)); },
        [&](witness::Tried& tried) {
            if (tried.purpose == witness::Tried::Purpose::plan)
                reloader_.on_witness_tried(std::move(tried.failure));
            else
                witness_.on_tried(now, std::move(tried.failure));
        },
        [&](ConnectionsSent& sent) { routers_.on_sent(std::move(sent)); },
        [&](cluster::LinkEvent& event) { cluster_.on_event(now, event); },
        [&](timeline::PeerMessage& message) { timeline_.send(std::move(message)); },
        [&](status::MemberReport& report) { reports_.send(now, std::move(report)); },
        [&](ClusterStored& stored) { cluster_.on_stored(now, stored); },
        [&](Stored& stored) {
            auto orders = handoff_.on_stored(now, stored, out_.effects());
            if (orders) cluster_.replica().on_stored(cluster::Topic::overrides, *std::move(orders));
        },
    };
    std::visit(to_part, input);
}

void Director::route_list(Time now, ListRead read) {
    if (read.purpose == ListRead::Purpose::plan)
        reloader_.on_list(std::move(read.answer));
    else if (read.purpose == ListRead::Purpose::witness)
        witness_.on_list(read.answer);
    else if (!desired().is_ending())
        lists_.on_answer(now, std::move(read.answer));
}

// ---- the step ---------------------------------------------------------------------------------------------

Outbox Director::step(Time now, const Observed& observed) {
    stepped_.catch_up(status_generation() + internal_inputs_);

    // A stop is decided first, while `observed` still describes all that was desired.
    const bool must_drain = lifecycle_.is_stop_requested() && desired().is_serving() && !routers_.are_all_drained();
    const auto stop = lifecycle_.next_phase_to_stop(now, observed, routes_.announcer().membership(), must_drain);
    if (stop) enter(now, *stop, observed);

    if (desired().phase == Phase::reading) lifecycle_.read_kernel(now, *start_.config.loaded.config);
    if (desired().is_running()) update(now, observed);
    if (!stop) advance_phase(now, observed);  // the drivers must see every phase

    derive(now, observed);
    return out_.take(now, status_generation());
}

// The parts act on the new facts.
void Director::update(Time now, const Observed& observed) {
    const auto servers = config_.server_generation();
    if (has_come(engine_.deadline(), now)) engine_.advance(now, out_.changes());

    cluster_.update(now, observed.neighbors, out_.effects());
    config_.read_added_servers();
    timeline_.update();
    reports_.update();
    for (const auto& envelope : cluster_.replica().take_messages()) {
        timeline_.on_message(envelope);
        reloader_.on_message(now, envelope);
        commands_.on_message(now, envelope);
    }

    lists_.update(now);
    config_.update(now);
    blocks_.update(now);
    routers_.finish_failovers(now, observed);
    commands_.update(now, observed);
    const bool is_withdrawn = routes_.announcer().membership() != heartbeat::Membership::leaving;
    routers_.end_sessions(now, witness_.take_lost());
    routers_.update_moves(now, observed, witness_.silent(), desired().phase == Phase::leaving && is_withdrawn);

    reloader_.update(now, observed);
    witness_.update(now, observed);

    config_.update_orders(now);
    poller_.update(now, observed);
    config_.update_drains(now);
    flows_.update(now);
    paths_.update(now);
    config_.update_choices(now, observed);
    tls_.update(now, observed, reloader_.has_rollout());

    // New servers wait for one step. By then the checker has reported the health that it
    // knows already, and the sync daemons that would refuse a server have been told to stop.
    if (config_.server_generation() == servers) {
        proxy_.update();
        table_.update(now, observed, witness_.expiring());
    }
    table_.close_sessions(now, observed);
}

void Director::advance_phase(Time now, const Observed& observed) {
    const Lifecycle::Progress progress{
        .has_table = table_.is_written(observed),
        .may_preempt = cluster_.has_caught_up(now) && config_.choices().has_listened() && !table_.is_closing(),
        .is_stored = handoff_.is_idle(now) && cluster_.is_history_stored(now)};
    if (const auto phase = lifecycle_.next_phase(now, observed, progress)) enter(now, *phase, observed);
}

void Director::enter(Time now, Phase phase, const Observed& observed) {
    lifecycle_.enter(now, phase, observed);
    if (phase == Phase::preparing) reloader_.start(now, std::move(start_.config));
    for (auto* part : parts_)
        part->on_phase(now, phase);
}

// The parts send, desire and store the results of this step.
void Director::derive(Time now, const Observed& observed) {
    if (desired().is_running()) {
        lifecycle_.derive(observed);
        reloader_.update_rollouts(now);
        cluster_.update_history(now);
        commands_.send_replies(now, observed);
        cluster_.flush(now, reloader_.has_rollout(), desired_, out_.effects());

        config_.derive();
        table_.derive();
        blocks_.derive(now);
        health_.derive(now, observed);
        routes_.derive(now, observed);

        claims_.derive(now);  // first, so that it begins one step after the routers
        routers_.derive(cluster_.is_stale());
        mastership_.derive(now);
    }

    reloader_.derive();
    cluster_.derive_store(now, desired_.is_running(), desired_);
    if (desired().phase == Phase::reading) return;

    table_.record(observed);
    config_.record();
    routers_.record_transitions();
    handoff_.set(&Handoff::proxies, observed.proxies);
    handoff_.update(now, out_.effects());
}

// ---- the sum of the parts ---------------------------------------------------------------------------------

std::uint64_t Director::status_generation() const {
    auto sum = visible_inputs_ + engine_.generation();
    for (const auto* part : parts_)
        sum += part->generation();
    return sum;
}

std::optional<Time> Director::deadline() const {
    if (desired().phase == Phase::exited) return std::nullopt;
    if (stepped_.is_behind(status_generation() + internal_inputs_)) return kAtOnce;
    const bool is_running = desired().is_running();
    auto due = is_running ? engine_.deadline() : std::nullopt;
    for (const auto* part : parts_)
        due = earliest({due, part->deadline_in_any_phase(), is_running ? part->deadline() : std::nullopt});
    return due;
}

status::Snapshot Director::status(Readings readings, ServiceParts& services) const {
    for (const auto* part : parts_)
        part->describe(readings);
    readings.late_binding = &host_.facts().late;
    readings.announced = routes_.announcer().shown(engine_, readings.export_failure);
    return build_snapshot(readings, engine_, services);
}

status::Snapshot Director::status(Readings readings) const {
    ServiceParts none;
    return status(std::move(readings), none);
}

}  // namespace lvs::director
