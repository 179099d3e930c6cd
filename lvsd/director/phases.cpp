// SPDX-License-Identifier: GPL-2.0-or-later
//
// The phases of the director, and the conditions that end each one (desired.hpp).
#include <fmt/core.h>
#include <algorithm>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/model/late_binding.hpp"

namespace lvs::director {
namespace {

constexpr Duration kFirstLookups = std::chrono::seconds(3);
// Together these stay below TimeoutStopSec= of the systemd unit.
constexpr Duration kLongestLeave = std::chrono::seconds(5);
constexpr Duration kStopLimit = std::chrono::seconds(5);
constexpr Duration kScriptsLimit = std::chrono::seconds(3);

}  // namespace

// The first configuration needs the facts of this machine, the kernel's table and the addresses of host names.
// Otherwise it would remove servers and late-bound connections that the former lvsd has left.
void Director::read_kernel(Time now) {
    const auto& config = *start_.config.loaded.config;
    if (reading_ == Reading::begin) {
        reading_ = Reading::host;
        if (!handoff_->owned.empty()) phase_ends_ = now + kFirstLookups;  // otherwise there is no server to lose
        add(ReadHost{&config, false});
        for (const auto& [key, resolve] : host_names_in(config))
            add(LookUp{key});
    } else if (reading_ == Reading::has_host) {
        if (!handoff_->owned.empty() && now < phase_ends_ && names_.is_waiting_for_address()) return;
        phase_ends_ = Time::max();
        // A read would load the module, and the kernel may lack it.
        const bool reads =
            config.needs_ipvs() || host_.late.is_known || asks_for_late_binding(config) || !handoff_->owned.empty();
        reading_ = reads ? Reading::table : Reading::done;
        if (reads) add(ReadTable{});
    }
}

bool Director::is_prepared(const Observed& observed) const {
    const bool has_table = !out_.patch && handoff_.held_back().empty() && observed.is_table_settled;
    const bool needs_table = desired_.kernel.value.is_used || !handoff_->owned.empty();  // leftovers would take clients
    if (needs_table && !has_table && observed.ipvs_error.empty()) return false;
    // The former warden stays until ours can replace it: the next restart may come at once.
    if (start_.has_warden && (observed.is_warden_starting || observed.lacks_checker)) return false;
    if (!start_.resumes && (!choices_.has_listened() || closing_.is_busy())) return false;
    if (!start_.resumes &&
        (!cluster_.replica().is_settled() || !(cluster_.runs_head(last_step_) || !cluster_.why_behind().empty())))
        return false;
    return patched_ == engine_.generation() && !engine_.is_waiting_for_verdicts() && !names_.is_waiting();
}

bool Director::can_detach(const Observed& observed) const {
    if (stop_->first != Signal::restart) return false;
    if (!has_served_) return start_.has_warden;
    return observed.warden_has_handoff && engine_.config().global.restart_lease != Duration{};
}

std::optional<Phase> Director::next_phase_to_stop(Time now, const Observed& observed) const {
    if (!stop_ || desired_.is_ending()) return std::nullopt;
    const auto membership = announcer_.membership();
    if (desired_.phase == Phase::leaving)
        return membership == peers::Membership::leaving ? std::nullopt : std::optional(Phase::stopping);
    if (!has_served_ || can_detach(observed)) return Phase::stopping;
    if (stop_->first == Signal::restart && observed.is_warden_starting && now < stop_->second) return std::nullopt;
    return membership == peers::Membership::none ? Phase::stopping : Phase::leaving;
}

Phase Director::next_phase(Time now, const Observed& observed) const {
    const bool is_late = now >= phase_ends_;
    const bool needs_connections =
        !start_.resumes && !desired_.kernel.value.sync_daemons.empty() && observed.ipvs_error.empty();
    const auto if_so = [this](bool condition, Phase next) { return condition ? next : desired_.phase; };
    switch (desired_.phase) {
        case Phase::reading:
            return if_so(reading_ == Reading::done, Phase::preparing);
        case Phase::preparing:
            return if_so(is_late || is_prepared(observed), needs_connections ? Phase::catching_up : Phase::taking_over);
        case Phase::catching_up:
            return if_so(is_late || !needs_connections || observed.has_caught_up, Phase::taking_over);
        case Phase::taking_over:
            return Phase::serving;  // the drivers have given the handoff to the warden, and opened the proxy's sockets
        case Phase::stopping:
            return if_so(!is_due_ && (is_late || !desired_.ending.stops_table || observed.is_table_stopped),
                         Phase::finishing);
        case Phase::finishing:
            return if_so(is_late || (observed.is_notifier_idle && out_.effects.empty() && handoff_.is_idle(now) &&
                                     cluster_.is_history_stored(now)),
                         Phase::exited);
        default:
            return desired_.phase;
    }
}

void Director::enter(Time now, Phase phase, const Observed& observed) {
    LVS_ASSERT(phase > desired_.phase);
    desired_.phase = phase;
    phase_ends_ = Time::max();
    out_.has_changed = is_due_ = true;
    if (phase == Phase::preparing || phase == Phase::catching_up) phase_ends_ = now + kRouterHold;
    if (phase == Phase::preparing) {
        Reload first{.id = std::nullopt, .command = {}, .candidate = std::move(start_.config)};
        const bool is_first = cluster_.history().entries().empty();
        cluster_.history().record_start(
            now, revision_of(first, is_first ? "first start" : "the files have changed before a start"),
            first.candidate->files.bundle);
        commit(now, first);
        engine_.resume(now, handoff_->timers, changes_);
        emit(now, events::daemon_event(ev::start, Level::notice, "started",
                                       {{"version", LVSD_VERSION},
                                        {"config", start_.config_path},
                                        {"routers", fmt::format("{}", engine_.config().routers.size())},
                                        {"services", fmt::format("{}", engine_.config().services.size())}}));
    } else if (phase == Phase::taking_over) {
        read_host();  // the first priorities depend on it
        const auto has_one_writer = [](const auto& each) {
            return each.is_proxied() && each.select == model::Select::one;
        };
        if (std::ranges::any_of(engine_.config().services, has_one_writer)) add(KillOrphanedProxies{});
    } else if (phase == Phase::serving) {
        has_served_ = true;
        for (const auto& router : engine_.config().routers)
            if (handoff_->held.contains(router.name)) emit(now, router_command_event(router.name, "hold"));
    } else if (phase == Phase::leaving) {
        announcer_.leave(now, std::min(engine_.config().announcing.leave_timeout, kLongestLeave));
        ++sources_.commands;
    } else if (phase == Phase::stopping) {
        begin_stop(now, observed);
    } else if (phase == Phase::finishing) {
        phase_ends_ = now + kScriptsLimit;
        if (desired_.ending.stops_table && !observed.is_table_stopped)
            emit(now, events::daemon_event(ev::ipvs_failed, Level::warning,
                                           "the kernel does not answer, leaving entries to the next start"));
    }
}

void Director::begin_stop(Time now, const Observed& observed) {
    const bool restarts = stop_->first == Signal::restart;
    phase_ends_ = now + kStopLimit;
    desired_.ending = {
        .detaches = can_detach(observed),
        .is_restart = restarts,
        .keeps_table = restarts || sources_.reloads == 0 || engine_.config().global.on_stop == model::OnStop::keep,
        .stops_table = sources_.reloads != 0 && (desired_.kernel.value.is_used || !handoff_->owned.empty())};
    emit(now, events::daemon_event(ev::stop, Level::notice, restarts ? "stopping for a restart" : "stopping"));
    if (!desired_.ending.detaches) handoff_.write_again();  // someone may have removed the only copy
    refuse_all();
}

}  // namespace lvs::director
