// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/lifecycle.hpp"

#include "lvsd/base/messages.hpp"
#include "lvsd/config/model/late_binding.hpp"

namespace lvs::director {
namespace {

constexpr Duration kUnknownListWait = std::chrono::seconds(3);
constexpr Duration kStoredListWait = std::chrono::milliseconds(500);  // a stored list may be out of date
constexpr Duration kWardenStart = std::chrono::seconds(2);
// Together with kLongestLeave and the drain of lvsd-proxy, these stay below TimeoutStopSec= of the systemd unit.
constexpr Duration kStopLimit = std::chrono::seconds(5);
constexpr Duration kScriptsLimit = std::chrono::seconds(3);

}  // namespace

// The first configuration needs the facts of this machine, the kernel's table and the servers of the lists.
// Otherwise it would remove servers and late-bound connections that the former lvsd has left.
void Lifecycle::read_kernel(Time now, const model::Config& config) {
    if (reading_ == Reading::begin) {
        reading_ = Reading::host;
        const bool may_lose_servers = !handoff_->owned.empty() && config_.lists().is_waiting();
        phase_ends_ = now + (may_lose_servers ? kUnknownListWait : kStoredListWait);
        host_.begin_probe(config);
    }

    if (host_.is_probe_answered()) {
        host_.end_probe();
        reading_ = Reading::lists;
    }

    if (reading_ == Reading::lists) {
        if (now < phase_ends_ && !config_.lists().has_all_answers()) return;
        phase_ends_ = Time::max();

        // A read would load the module, and the kernel may lack it.
        const bool reads = config_.would_use_ipvs(config) || host_.facts().late.is_known ||
                           asks_for_late_binding(config) || !handoff_->owned.empty();
        reading_ = reads ? Reading::table : Reading::done;
        if (reads) out_.add(ReadTable{});
    }
}

void Lifecycle::on_table(const ipvs::Table& table) {
    if (reading_ != Reading::table) return;
    engine_.kernel_seen(table);
    reading_ = Reading::done;
}

void Lifecycle::request_stop(Time now, Signal signal) {
    if (!stop_) stop_ = Stop{signal, now + kWardenStart};
}

bool Lifecycle::is_prepared(const Observed& observed, Progress progress) const {
    // The former warden stays until ours can replace it: the next restart may come at once.
    if (has_former_warden_ && (observed.is_warden_starting || observed.lacks_checker)) return false;
    if (!resumes_ && !progress.may_preempt) return false;
    return progress.has_table && !engine_.is_waiting_for_verdicts() && !config_.lists().is_waiting();
}

bool Lifecycle::awaits_connections(const Observed& observed) const {
    const bool synchronises = !desired_.kernel.value.sync_daemons.empty() && observed.ipvs_error.empty();
    return synchronises && !resumes_ && !observed.has_caught_up;
}

void Lifecycle::derive(const Observed& observed) {
    lacks_connections_.set(has_served_ && awaits_connections(observed));
}

bool Lifecycle::can_detach(const Observed& observed) const {
    if (stop_->signal != Signal::restart) return false;
    if (!has_served_) return has_former_warden_;
    return observed.warden_has_handoff && engine_.config().global.restart_lease != Duration{};
}

std::optional<Phase> Lifecycle::next_phase_to_stop(Time now, const Observed& observed, heartbeat::Membership membership,
                                                   bool must_drain) const {
    if (!stop_ || desired_.is_ending()) return std::nullopt;
    if (desired_.phase == Phase::leaving)
        return membership == heartbeat::Membership::leaving || must_drain ? std::nullopt
                                                                          : std::optional(Phase::stopping);

    if (!has_served_ || can_detach(observed)) return Phase::stopping;
    if (stop_->signal == Signal::restart && observed.is_warden_starting && now < stop_->warden_deadline)
        return std::nullopt;
    return membership == heartbeat::Membership::none && !must_drain ? Phase::stopping : Phase::leaving;
}

std::optional<Phase> Lifecycle::next_phase(Time now, const Observed& observed, Progress progress) const {
    const bool is_late = now >= phase_ends_;
    const auto if_so = [](bool condition, Phase next) { return condition ? std::optional(next) : std::nullopt; };

    switch (desired_.phase) {
        case Phase::reading:
            return if_so(reading_ == Reading::done, Phase::preparing);
        case Phase::preparing:
            return if_so(is_late || is_prepared(observed, progress),
                         awaits_connections(observed) ? Phase::catching_up : Phase::taking_over);
        case Phase::catching_up:
            return if_so(is_late || !awaits_connections(observed), Phase::taking_over);
        case Phase::taking_over:
            return Phase::serving;  // the drivers have given the handoff to the warden, and opened the proxy's sockets
        case Phase::stopping:
            return if_so(is_late || !desired_.ending.stops_table || observed.is_table_stopped, Phase::finishing);
        case Phase::finishing:
            return if_so(is_late || (observed.is_notifier_idle && out_.effects().empty() && progress.is_stored),
                         Phase::exited);
        default:
            return std::nullopt;
    }
}

void Lifecycle::enter(Time now, Phase phase, const Observed& observed) {
    LVS_ASSERT(phase > desired_.phase);
    own_.phase = phase;
    phase_ends_ = Time::max();

    if (phase == Phase::preparing || phase == Phase::catching_up) {
        phase_ends_ = now + kRouterHold;
    } else if (phase == Phase::taking_over) {
        host_.read();  // the first priorities depend on it
    } else if (phase == Phase::serving) {
        has_served_ = true;
    } else if (phase == Phase::stopping) {
        begin_stop(now, observed);
    } else if (phase == Phase::finishing) {
        phase_ends_ = now + kScriptsLimit;
        if (desired_.ending.stops_table && !observed.is_table_stopped)
            out_.emit(now, events::daemon_event(ev::ipvs_failed, Level::warning,
                                                "the kernel does not answer, leaving entries to the next start"));
    }
}

void Lifecycle::begin_stop(Time now, const Observed& observed) {
    const bool restarts = stop_->signal == Signal::restart;
    phase_ends_ = now + kStopLimit;
    own_.ending = {
        .detaches = can_detach(observed),
        .is_restart = restarts,
        .keeps_table = restarts || config_.reloads() == 0 || engine_.config().global.on_stop == model::OnStop::keep,
        .stops_table = config_.reloads() != 0 && (desired_.kernel.value.is_used || !handoff_->owned.empty())};
    out_.emit(now, events::daemon_event(ev::stop, Level::notice, restarts ? "stopping for a restart" : "stopping"));
    if (!desired_.ending.detaches) handoff_.write_again();  // someone may have removed the only copy
}

Deadline Lifecycle::deadline_in_any_phase() const {
    const auto phase = desired_.phase;
    if (phase == Phase::reading && (reading_ == Reading::begin || host_.is_probe_answered())) return kAtOnce;
    if (phase == Phase::finishing && out_.last_step().had_effects) return kAtOnce;  // the exit has waited for them
    if (stop_ && phase < Phase::leaving) return earliest({phase_ends_, stop_->warden_deadline});
    return phase_ends_;
}

void Lifecycle::describe(Readings& readings) const {
    if (has_served_) return;
    if (resumes_) readings.problems.push_back({status::Cause::resuming});
    readings.vrrp.reset();
}

}  // namespace lvs::director
