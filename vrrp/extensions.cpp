// SPDX-License-Identifier: GPL-2.0-or-later
//
// The inputs and timers of a Machine that RFC 9568 does not have. The essay in vrrp.hpp says why they exist, and
// machine.cpp has the state machine of the RFC.
#include <algorithm>
#include <utility>

#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

// ---- a backup that does not take over ---------------------------------------------------------------------

// Restarts the expired master-down timer if a stall, a hold or a veto forbids the takeover. Returns whether it did.
bool Machine::postpone_takeover(Time now) {
    // This process did not run, so it may have missed adverts of a master.
    if (now - timers_.master_down > master_interval_) {
        ++counters_.stalls;
        timers_.master_down = now + master_interval_ + skew();
        return true;
    }

    if (held()) {
        master_.reset();
        timers_.master_down = now + master_down();
        return true;
    }

    is_vetoed_ = now < policy_.takeover_veto_end();
    if (is_vetoed_) timers_.master_down = policy_.takeover_veto_end() + skew();
    return is_vetoed_;
}

// The router stays backup, without a master-down timer.
void Machine::become_ready(Effects& out) {
    timers_.master_down = Timers::kStopped;
    master_.reset();
    ready_ = true;
    out.add(Ready{});
}

// ---- trackers and reloads ---------------------------------------------------------------------------------

void Machine::on(Time, const SourceChanged& input, Effects&) {
    source_ = input.source;
}

void Machine::on(Time now, const SetPriority& input, Effects& out) {
    if (input.priority.value() == kOwner || config_.priority.value() == kOwner) return;
    on(now, Adjust{input.priority.value() - config_.priority.value()}, out);
}

// Trackers cannot change the priority of an owner, and cannot raise another priority to that of an owner.
Priority Machine::effective_priority() const {
    if (config_.priority.value() == kOwner) return config_.priority;

    const auto adjust =
        policy_.veto.takes_penalty ? with_penalty({.adjust = adjust_}, config_.priority).adjust : adjust_;
    const std::int64_t sum = std::int64_t{config_.priority.value()} + adjust;
    return *Priority::make(std::clamp<std::int64_t>(sum, 1, kOwner - 1));
}

void Machine::on(Time now, const Adjust& input, Effects& out) {
    adjust_ = input.by;
    update_priority(now, out);
}

void Machine::update_priority(Time now, Effects& out) {
    const auto before = std::exchange(priority_, effective_priority());
    if (state_ == State::master && priority_ != before)
        send(now, priority_.value(), out);  // so that the others need not wait for the next advert
}

void Machine::configure(Time now, const Config& config, Effects& out) {
    LVS_ASSERT(config.version == config_.version);
    const bool interval_changed = config.interval != config_.interval;
    const bool has_repeated = announce_step_ > config_.garp_repeat.count;
    const bool refresh_changed = config.refresh_interval != config_.refresh_interval;
    if (has_stalled(now)) listen_first(now, out);

    const auto before = priority_;
    config_ = config;
    priority_ = effective_priority();
    const bool priority_changed = priority_ != before;

    if (interval_changed && state_ == State::master) {
        master_interval_ = config_.interval;
        timers_.advert = std::min(timers_.advert, now + config_.interval);
    }
    if (refresh_changed && has_repeated && state_ == State::master) start_announcing(now, config.garp_repeat.count + 1);
    if (priority_changed && state_ == State::master) send(now, priority_.value(), out);

    obey_grant(now, out);  // the router may have left its sync group
}

// ---- the operator -----------------------------------------------------------------------------------------

void Machine::on(Time now, const Hold&, Effects& out) {
    policy_.overrides.held = true;
    if (ready_) timers_.master_down = now + master_down();
    ready_ = false;

    if (state_ != State::master) return;
    send(now, 0, out);
    become_backup(now, Reason::held, master_down(), out);
}

void Machine::on(Time, const Release&, Effects&) {
    policy_.overrides = {};
}

// An owner always preempts other masters (RFC 9568 6.1), so it ignores Failover.
void Machine::on(Time now, const Failover&, Effects& out) {
    if (state_ != State::master || is_owner()) return;
    policy_.overrides.preempt_suspended = true;
    send(now, 0, out);
    become_backup(now, Reason::failover, master_down() + regroup_delay(), out);
}

void Machine::inherit(Overrides former) {
    policy_.overrides = former;
}

// ---- vetoes and yields: the other directors ---------------------------------------------------------------

void Machine::on(Time now, const Veto& input, Effects& out) {
    gets_vetoes_ = true;
    const auto former = std::exchange(policy_.veto, input);
    policy_.veto_since = now;

    update_priority(now, out);
    if (former.takes_penalty && !input.takes_penalty) announce_again(now);
    if (state_ != State::backup) return;

    // The advert with a master's penalty arrives before the end of a strict veto. So the last advert is judged again.
    const PreemptionPolicy::Priorities priorities{
        .own = priority_.value(), .master = master_priority_, .previous = master_priority_};
    if (master_ && policy_.must_preempt(now, config_, priorities))
        start_skew_timer(now, skew(), Reason::lower_priority);

    // A backup whose master-down timer has expired waits for the end of the new veto.
    const bool forbids = input.takeover > Duration(0);
    if (!is_vetoed_ && !(ready_ && forbids)) return;
    ready_ = false;
    is_vetoed_ = forbids;
    timers_.master_down = now + input.takeover + skew();
}

// The director may have restarted without a ranking, and then sends no veto that would end the former one.
void Machine::expire_penalty(Time now, Effects& out) {
    if (!policy_.veto.takes_penalty || gets_vetoes_ || now < policy_.veto_since + kRestartVeto) return;

    policy_.veto.takes_penalty = false;
    update_priority(now, out);
    announce_again(now);
}

void Machine::on(Time now, const Yield&, Effects& out) {
    if (state_ == State::master && !is_owner()) become_backup(now, Reason::yielded, master_down(), out);
}

void Machine::on(Time now, const TakeOver&, Effects& out) {
    announce_again(now);  // there were two masters
    if (state_ != State::backup || held() || ready_) return;

    policy_.veto.takeover = {};
    down_reason_ = Reason::handed_over;
    timers_.master_down = now;
    on_master_down(now, out);
}

Duration Machine::wait_for_others() const {
    return policy_.veto.goes_last ? master_interval_ : Duration(0);
}

void Machine::expect_advert(Time now, Adverts adverts, Duration interval) {
    adverts_ = adverts;
    overdue_at_ = now + interval * 3 / 2;
    is_vetoed_ = false;
}

Situation Machine::situation() const {
    return {.state = state_,
            .adverts = state_ == State::backup ? adverts_ : Adverts::awaited,
            .priority = priority_.value(),
            .interval = master_interval_,
            .held = held(),
            .preempt_suspended = preempt_suspended(),
            .is_running = running_,
            .is_ready = ready_,
            .takes_penalty = policy_.veto.takes_penalty};
}

// ---- grants: the witness ----------------------------------------------------------------------------------

void Machine::on(Time, const Grant& input, Effects&) {
    policy_.grant_end = input.end;
}

// A ready backup takes over when it has a grant, and a master steps down when its grant ends.
void Machine::obey_grant(Time now, Effects& out) {
    if (policy_.is_granted(now)) {
        if (ready_ && !config_.grouped) become_master(now, down_reason_, out);
    } else if (state_ == State::master) {
        send(now, 0, out);
        fall_silent(now, out);
    }
}

// It has won the election already. So it goes on with the next grant, unless it hears another master first. But if its
// grants end again and again, it lets a backup go first.
void Machine::fall_silent(Time now, Effects& out) {
    constexpr Duration kRepeated = std::chrono::seconds(30);
    const bool is_repeated = fell_silent_ && now < *fell_silent_ + kRepeated;
    fell_silent_ = now;

    become_backup(now, Reason::no_lease, config_.interval + skew(), out);
    if (!is_repeated) become_ready(out);
    has_lost_grant_ = true;
}

// ---- sync groups ------------------------------------------------------------------------------------------

void Machine::on(Time now, const Promote&, Effects& out) {
    if (state_ == State::backup && !held() && policy_.is_granted(now))
        become_master(now, ready_ ? down_reason_ : Reason::group, out);
}

void Machine::on(Time now, const Demote&, Effects& out) {
    // The grants of a group end together, and each member falls silent by itself.
    if (!policy_.is_granted(now) && (state_ == State::master || has_lost_grant_)) return;

    // A ready backup is ready again after this time, unless a master is heard.
    if (ready_) timers_.master_down = now + master_down() + regroup_delay();
    ready_ = false;

    if (state_ != State::master) return;
    send(now, 0, out);
    become_backup(now, Reason::group, master_down() + regroup_delay(), out);
}

// Two sync groups with equal priorities can each win an election on another network and then step down at the same
// time. So that they do not try again at the same time, each waits a different part of an interval, derived from its
// address.
Duration Machine::regroup_delay() const {
    unsigned mixed = 0;
    for (const auto byte : source_.bytes())
        mixed = mixed * 31 + byte;
    return config_.interval * static_cast<std::int64_t>(mixed % 64) / 64;
}

// ---- repeated announcements -------------------------------------------------------------------------------

// Neighbours may have learned the other master's MAC address, so this master announces its addresses again.
void Machine::note_contest(Time now) {
    ++counters_.master_conflicts;
    announce_again(now);
}

// A master that has taken a penalty leaves the neighbours to the other one, until the penalty ends.
void Machine::announce_again(Time now) {
    if (state_ != State::master || policy_.veto.takes_penalty) return;
    contested_ = true;
    has_new_contest_ = true;
    if (announce_step_ > config_.garp_repeat.count) start_announcing(now, 0);
}

bool Machine::take_contest(Time now) {
    if (now < next_contest_ || !has_new_contest_) return false;
    has_new_contest_ = false;
    next_contest_ = now + std::chrono::seconds(1);
    return state_ == State::master;
}

// With a penalty it announces only a real takeover, and only once. So a better master has the last word.
void Machine::announce_takeover(Time now, Reason reason, Effects& out) {
    if (reason != Reason::resumed || !policy_.veto.takes_penalty) out.add(Announce{});
    start_announcing(now, 1);
}

void Machine::on_announce_due(Time now, Effects& out) {
    if (!policy_.veto.takes_penalty) out.add(Announce{.is_repeat = announce_step_ > 0 && !contested_});
    start_announcing(now, announce_step_ + 1);
}

// Step 0 is the takeover, the others are the repeats.
Duration Machine::announced_at(std::size_t step) const {
    return step == 0 ? Duration(0) : config_.garp_repeat.at[step - 1];
}

// Schedules the announcement of a step. After the last step it schedules the periodic refresh, or starts the repeats
// again if a second master was heard.
void Machine::start_announcing(Time now, std::size_t step) {
    const auto last = config_.garp_repeat.count;
    if (step > last && contested_) step = 1;
    announce_step_ = step;
    if (step <= 1) contested_ = false;

    if (step <= last) {
        timers_.announce = now + (step == 0 ? Duration(0) : announced_at(step) - announced_at(step - 1));
    } else if (config_.refresh_interval > Duration(0)) {
        timers_.announce = now + config_.refresh_interval;
    } else {
        timers_.announce = Timers::kStopped;
    }
}

// ---- stalls -----------------------------------------------------------------------------------------------

// Backups time out by the interval of the last advert. After such a long silence a master must listen before it sends
// again, on any input. Only the owner may send at once.
bool Machine::has_stalled(Time now) const {
    return state_ == State::master && !is_owner() && now - last_sent_ > 3 * sent_interval_;
}

void Machine::listen_first(Time now, Effects& out) {
    ++counters_.stalls;
    become_backup(now, Reason::stalled, config_.interval + skew(), out);
}

// ---- restarts ---------------------------------------------------------------------------------------------

Role Machine::role() const {
    const auto mark = [](bool is_vetoed) { return is_vetoed ? Role::kVetoed : std::uint16_t{0}; };
    return {.state = state_,
            .preempt_suspended = preempt_suspended(),
            .takeover_veto = mark(last_ < policy_.takeover_veto_end()),
            .preemption_veto = mark(policy_.vetoes_preemption(last_)),
            .penalty = mark(policy_.veto.takes_penalty),
            .last_sent = last_sent_,
            .interval = state_ == State::master ? sent_interval_ : master_interval_,
            .master = master_,
            .master_priority = master_priority_,
            .lower_since = policy_.lower_since,
            .became_master = counters_.became_master};
}

void Machine::detach(Time now, Effects& out) {
    if (has_stalled(now)) listen_first(now, out);
    if (state_ == State::master) send(now, priority_.value(), out);
}

void Machine::resume(Time now, const IpAddress& source, const Role& role, Effects& out) {
    LVS_ASSERT(!running_ && role.state != State::initialize);
    last_ = now;
    running_ = true;
    source_ = source;
    policy_.overrides.preempt_suspended = role.preempt_suspended;
    policy_.veto_since = now;
    policy_.veto.takes_penalty = role.penalty == Role::kVetoed;
    priority_ = effective_priority();
    counters_.became_master = role.became_master;

    if (role.state == State::backup || held()) {
        master_interval_ = role.interval;
        become_backup(now, Reason::resumed, master_down(), out);  // it has missed the adverts in between
        master_ = role.master;
        master_priority_ = role.master_priority;

        policy_.lower_since = role.lower_since;
        if (role.takeover_veto == Role::kVetoed) policy_.veto.takeover = kRestartVeto;
        if (role.preemption_veto == Role::kVetoed) policy_.veto.preemption = kRestartVeto;
        return;
    }

    if (!is_owner() && now - role.last_sent > 3 * role.interval) {
        listen_first(now, out);
    } else if (!policy_.is_granted(now)) {
        fall_silent(now, out);
    } else {
        become_master(now, Reason::resumed, out);
        counters_.became_master = role.became_master;
    }
}

}  // namespace lvs::vrrp
