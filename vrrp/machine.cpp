// SPDX-License-Identifier: GPL-2.0-or-later
//
// The state machine of RFC 9568 section 6.4. Numbers in parentheses are section numbers of that RFC.
#include <algorithm>
#include <utility>

#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

Duration skew_time(Version version, Priority priority, Duration master_interval) {
    const Duration base = version == Version::v2 ? Duration(std::chrono::seconds(1)) : master_interval;
    return base * (256 - priority.value()) / 256;
}

Duration master_down_interval(Version version, Priority priority, Duration master_interval) {
    return 3 * master_interval + skew_time(version, priority, master_interval);
}

Machine::Machine(const Config& config)
    : config_(config), priority_(config.priority), master_interval_(config.interval) {}

Duration Machine::wait_for_others() const {
    return veto_.goes_last ? master_interval_ : Duration(0);
}
Duration Machine::skew() const {
    return skew_time(config_.version, priority_, master_interval_) + wait_for_others();
}
Duration Machine::master_down() const {
    return master_down_interval(config_.version, priority_, master_interval_) + wait_for_others();
}

void Machine::handle(Time now, const Input& input, Effects& out) {
    LVS_ASSERT(now >= last_);
    last_ = now;
    if (has_stalled(now) && !std::holds_alternative<Stop>(input)) listen_first(now, out);
    std::visit([&](const auto& one) { on(now, one, out); }, input);
    obey_grant(now, out);
}

std::optional<Time> Machine::deadline() const {
    if (gets_vetoes_ && state_ == State::backup && adverts_ != Adverts::overdue)
        return std::min(overdue_at_, timer_.value_or(overdue_at_));
    if (state_ == State::master) return std::min({*timer_, announce_at_.value_or(*timer_), grant_end_});
    return timer_;
}

void Machine::advance(Time now, Effects& out) {
    LVS_ASSERT(now >= last_);
    last_ = now;
    if (state_ == State::backup && now >= overdue_at_) adverts_ = Adverts::overdue;
    obey_grant(now, out);
    if (timer_ && now >= *timer_) {
        switch (state_) {
            case State::initialize:
                enter_election(now, out);
                break;
            case State::backup:
                on_master_down(now, out);
                break;
            case State::master:
                on_advert_due(now, out);
                break;
        }
    }
    if (announce_at_ && now >= *announce_at_) on_announce_due(now, out);
}

// ---- starting and stopping --------------------------------------------------------------------------------

void Machine::on(Time now, const Start& input, Effects& out) {
    if (running_) return;
    running_ = true;
    source_ = input.source;
    if (config_.startup_delay > Duration(0))
        timer_ = now + config_.startup_delay;
    else
        enter_election(now, out);
}

// (6.4.1) The owner becomes master at once. Every other router first listens for a master-down interval.
void Machine::enter_election(Time now, Effects& out) {
    master_interval_ = config_.interval;
    lower_since_.reset();
    if (priority_.value() == kOwner && !config_.grouped && !held_) return become_master(now, Reason::owner, out);
    become_backup(now, Reason::started, priority_.value() == kOwner ? Duration(0) : master_down(), out);
}

// (6.4.2, 6.4.3) Shutdown. Only a master sends an advert of priority 0.
void Machine::on(Time now, const Stop& input, Effects& out) {
    if (!running_) return;
    if (state_ == State::master) {
        send(now, 0, out);
        out.add(RemoveAddresses{});
    }
    running_ = false;
    become_initialize(input.reason, out);
}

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
    const std::int64_t sum = std::int64_t{config_.priority.value()} + adjust_;
    return *Priority::make(std::clamp<std::int64_t>(sum, 1, kOwner - 1));
}

void Machine::on(Time now, const Adjust& input, Effects& out) {
    adjust_ = input.by;
    const auto before = std::exchange(priority_, effective_priority());
    if (state_ == State::master && priority_ != before)
        send(now, priority_.value(), out);  // so that the others need not wait for the next advert
}

// ---- the operator -----------------------------------------------------------------------------------------

void Machine::on(Time now, const Hold&, Effects& out) {
    held_ = true;
    if (ready_) timer_ = now + master_down();
    ready_ = false;
    if (state_ != State::master) return;
    send(now, 0, out);
    become_backup(now, Reason::held, master_down(), out);
}

void Machine::on(Time, const Release&, Effects&) {
    held_ = preempt_suspended_ = false;
}

// An owner always preempts other masters (6.1), so it ignores Failover.
void Machine::on(Time now, const Failover&, Effects& out) {
    if (state_ != State::master || priority_.value() == kOwner) return;
    preempt_suspended_ = true;
    send(now, 0, out);
    become_backup(now, Reason::failover, master_down() + regroup_delay(), out);
}

// ---- the other directors ----------------------------------------------------------------------------------

void Machine::on(Time now, const Veto& input, Effects&) {
    gets_vetoes_ = true;
    veto_ = input;
    veto_since_ = now;
    const bool forbids = input.takeover > Duration(0);
    if (state_ != State::backup || !(is_vetoed_ || (ready_ && forbids))) return;
    ready_ = false;
    is_vetoed_ = forbids;
    timer_ = now + input.takeover + skew();
}

void Machine::on(Time now, const Yield&, Effects& out) {
    if (state_ == State::master && priority_.value() != kOwner) become_backup(now, Reason::yielded, master_down(), out);
}

void Machine::on(Time now, const TakeOver&, Effects& out) {
    announce_again(now);  // there were two masters
    if (state_ != State::backup || held_ || ready_) return;
    veto_.takeover = {};
    down_reason_ = Reason::handed_over;
    timer_ = now;
    on_master_down(now, out);
}

void Machine::on(Time, const Grant& input, Effects&) {
    grant_end_ = input.end;
}

void Machine::obey_grant(Time now, Effects& out) {
    if (now < grant_end_) {
        if (ready_ && !config_.grouped) become_master(now, down_reason_, out);
    } else if (state_ == State::master) {
        send(now, 0, out);
        become_backup(now, Reason::no_lease, config_.interval + skew(), out);
        has_lost_grant_ = true;
    }
}

void Machine::expect_advert(Time now, Adverts adverts, Duration interval) {
    adverts_ = adverts;
    overdue_at_ = now + interval * 3 / 2;
    is_vetoed_ = false;
}

bool Machine::waits_for_yield(Time now) {
    if (!notice_since_) notice_since_ = now;
    return needs_grant() || now < *notice_since_ + veto_.preempt_notice;
}

Situation Machine::situation() const {
    const auto adverts = state_ == State::backup ? adverts_ : Adverts::awaited;
    const bool asks_first = needs_grant() || veto_.preempt_notice > Duration(0);
    return {.state = state_,
            .adverts = adverts,
            .priority = priority_.value(),
            .interval = master_interval_,
            .held = held_,
            .preempt_suspended = preempt_suspended_,
            .wants_to_preempt = adverts == Adverts::arrive && notice_since_ && asks_first,
            .is_ready = ready_};
}

// ---- sync groups and reloads ------------------------------------------------------------------------------

void Machine::inherit(Overrides former) {
    held_ = former.held;
    preempt_suspended_ = former.preempt_suspended;
}

void Machine::on(Time now, const Promote&, Effects& out) {
    if (state_ == State::backup && !held_ && now < grant_end_)
        become_master(now, ready_ ? down_reason_ : Reason::group, out);
}

void Machine::on(Time now, const Demote&, Effects& out) {
    if (ready_) timer_ = now + master_down() + regroup_delay();  // ready again after this, unless a master is heard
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
        timer_ = std::min(*timer_, now + config_.interval);
    }
    if (refresh_changed && has_repeated && state_ == State::master) start_announcing(now, config.garp_repeat.count + 1);
    if (priority_changed && state_ == State::master) send(now, priority_.value(), out);
    obey_grant(now, out);  // the router may have left its sync group
}

// ---- adverts ----------------------------------------------------------------------------------------------

// (7.1) The checks that depend on this router's configuration. parse() has done the others.
bool Machine::acceptable(Time now, const Received& input) {
    const auto refuse = [this](Discard why) {
        count(why);
        return false;
    };
    if (state_ == State::initialize) return refuse(Discard::not_running);
    if (input.advert.version != config_.version) return refuse(Discard::version);
    if (input.source == source_) return refuse(Discard::source);
    if (priority_.value() == kOwner) {
        if (state_ == State::master) note_contest(now);
        return refuse(Discard::owner);
    }
    if (config_.version == Version::v2 && input.advert.interval != config_.interval) return refuse(Discard::interval);
    return true;
}

void Machine::on(Time now, const Received& input, Effects& out) {
    if (!acceptable(now, input)) return;
    ++counters_.adverts_received;
    if (input.advert.priority == 0) ++counters_.zero_received;
    if (state_ == State::backup)
        receive_as_backup(now, input);
    else
        receive_as_master(now, input, out);
}

// (6.4.2)
void Machine::receive_as_backup(Time now, const Received& input) {
    expect_advert(now, Adverts::arrive, input.advert.interval);
    veto_.takeover = {};
    const bool may_preempt = now >= veto_since_ + veto_.preemption;
    if (input.advert.priority == 0) return start_skew_timer(now, Reason::priority_zero);
    const bool fell = master_ == input.source && master_priority_ >= priority_.value();
    if (input.advert.priority >= priority_.value()) {
        notice_since_.reset();
        lower_since_.reset();
        follow(now, input);
    } else if (must_preempt(input) && (may_preempt || !veto_.is_strict)) {
        if (needs_grant()) notice_since_ = now;
        if (master_ == input.source) start_skew_timer(now, Reason::lower_priority);
    } else if (tolerates_lower(now) || !may_preempt) {
        notice_since_.reset();
        follow(now, input);
    } else if (waits_for_yield(now)) {
        follow(now, input);
    } else if (fell) {
        start_skew_timer(now, Reason::lower_priority);
    }
}

// The master has sent priority 0, or its priority fell below ours: take over after the skew time.
void Machine::start_skew_timer(Time now, Reason reason) {
    if (ready_) return;  // the group waits for others; this member stays ready
    // The witness lets only one backup take over. So a much shorter time is enough to let the best one ask first.
    constexpr int kHaste = 16;
    const bool hastens = needs_grant() && reason == Reason::priority_zero && !veto_.goes_last;
    const auto wait = hastens ? skew() / kHaste : skew();
    const Time soon = now + wait;  // a repeated advert of priority 0 must not delay the takeover
    timer_ = timer_ ? std::min(*timer_, soon) : soon;
    down_reason_ = reason;
}

// True if the master has a priority penalty and this backup has none.
bool Machine::must_preempt(const Received& input) const {
    if (held_ || input.advert.priority > kMaxPenalizedPriority || priority_.value() <= kMaxPenalizedPriority)
        return false;
    const bool has_fallen = master_ == input.source && master_priority_ > kMaxPenalizedPriority;
    return has_fallen || (config_.expects_penalties && !preempt_suspended_);
}

// True if this backup does not preempt a master of lower priority now.
bool Machine::tolerates_lower(Time now) {
    if (priority_.value() == kOwner) return false;  // (6.1) the owner preempts regardless of Preempt_Mode
    if (!config_.preempt || held_ || preempt_suspended_) return true;
    if (!lower_since_) lower_since_ = now;
    return now < *lower_since_ + config_.preempt_delay;
}

// (6.4.2) Learns the master's interval and restarts the master-down timer.
void Machine::follow(Time now, const Received& input) {
    if (input.advert.interval != master_interval_) {
        ++counters_.interval_changes;
        master_interval_ = input.advert.interval;
    }
    master_ = input.source;
    master_priority_ = input.advert.priority;
    ready_ = false;
    down_reason_ = Reason::master_down;
    timer_ = now + master_down();
}

// (6.4.3)
void Machine::receive_as_master(Time now, const Received& input, Effects& out) {
    const auto& advert = input.advert;
    if (advert.priority == 0) announce_again(now);  // its sender was master, too
    if (advert.priority == 0) return send(now, priority_.value(), out);
    const bool higher = advert.priority > priority_.value();
    const bool equal = advert.priority == priority_.value();
    if (higher || (equal && input.source > source_)) {
        // The winner may never have heard this master. This advert makes it announce its addresses again.
        // Backups would learn a shorter interval from it, and take over too early.
        if (!config_.virtual_mac && config_.interval >= advert.interval) send(now, priority_.value(), out);
        become_backup(now, higher ? Reason::higher_priority : Reason::higher_address, Duration(0), out);
        return follow(now, input);
    }
    note_contest(now);
    reply_to_lower(now, out);
}

// Neighbours may have learned the other master's MAC address, so this master announces its addresses again.
void Machine::note_contest(Time now) {
    ++counters_.master_conflicts;
    announce_again(now);
}

void Machine::announce_again(Time now) {
    if (state_ != State::master) return;
    contested_ = has_new_contest_ = true;
    if (announce_step_ > config_.garp_repeat.count) start_announcing(now, 0);
}

bool Machine::take_contest(Time now) {
    if (now < next_contest_ || !std::exchange(has_new_contest_, false)) return false;
    next_contest_ = now + std::chrono::seconds(1);
    return state_ == State::master;
}

// (6.4.3) Answers the lower master's advert at once, but at most twice per interval, so that a flood of adverts does
// not cause a flood of answers.
void Machine::reply_to_lower(Time now, Effects& out) {
    if (now < reply_after_) return;
    reply_after_ = now + config_.interval / 2;
    send(now, priority_.value(), out);
}

// ---- stalls -----------------------------------------------------------------------------------------------

// Backups time out by the interval of the last advert. After such a long silence a master must listen before it sends
// again, on any input. Only the owner may send at once.
bool Machine::has_stalled(Time now) const {
    return state_ == State::master && priority_.value() != kOwner && now - last_sent_ > 3 * sent_interval_;
}

void Machine::listen_first(Time now, Effects& out) {
    ++counters_.stalls;
    become_backup(now, Reason::stalled, config_.interval + skew(), out);
}

// ---- restarts ---------------------------------------------------------------------------------------------

Role Machine::role() const {
    const auto mark = [this](Duration veto) { return last_ < veto_since_ + veto ? Role::kVetoed : std::uint16_t{0}; };
    return {.state = state_,
            .preempt_suspended = preempt_suspended_,
            .takeover_veto = mark(veto_.takeover),
            .preemption_veto = mark(veto_.preemption),
            .last_sent = last_sent_,
            .interval = state_ == State::master ? sent_interval_ : master_interval_,
            .master = master_,
            .master_priority = master_priority_,
            .lower_since = lower_since_,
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
    preempt_suspended_ = role.preempt_suspended;
    counters_.became_master = role.became_master;
    if (role.state == State::backup || held_) {
        master_interval_ = role.interval;
        become_backup(now, Reason::resumed, master_down(), out);  // it has missed the adverts in between
        master_ = role.master;
        master_priority_ = role.master_priority;
        lower_since_ = role.lower_since;
        veto_since_ = now;
        if (role.takeover_veto == Role::kVetoed) veto_.takeover = kRestartVeto;
        if (role.preemption_veto == Role::kVetoed) veto_.preemption = kRestartVeto;
        return;
    }
    if (priority_.value() != kOwner && now - role.last_sent > 3 * role.interval) return listen_first(now, out);
    if (now >= grant_end_) return become_backup(now, Reason::no_lease, config_.interval + skew(), out);
    become_master(now, Reason::resumed, out);
    counters_.became_master = role.became_master;
}

// ---- time -------------------------------------------------------------------------------------------------

void Machine::on_master_down(Time now, Effects& out) {
    if (now - *timer_ > master_interval_) {  // this process did not run: it may have missed adverts of a master
        ++counters_.stalls;
        timer_ = now + master_interval_ + skew();
        return;
    }
    if (held_) {
        master_.reset();
        timer_ = now + master_down();
        return;
    }
    is_vetoed_ = now < veto_since_ + veto_.takeover;
    if (is_vetoed_) {
        timer_ = veto_since_ + veto_.takeover + skew();
        return;
    }
    has_lost_grant_ = false;
    if (!config_.grouped && now < grant_end_) return become_master(now, down_reason_, out);
    timer_.reset();
    master_.reset();
    ready_ = true;
    out.add(Ready{});
}

void Machine::on_advert_due(Time now, Effects& out) {
    if (has_stalled(now)) return listen_first(now, out);
    const Time next = *timer_ + config_.interval;  // from the due time, so that lateness does not add up
    send(now, priority_.value(), out);
    if (next > now) timer_ = next;
}

void Machine::on_announce_due(Time now, Effects& out) {
    out.add(Announce{.is_repeat = announce_step_ > 0 && !contested_});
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
        announce_at_ = now + (step == 0 ? Duration(0) : announced_at(step) - announced_at(step - 1));
    } else if (config_.refresh_interval > Duration(0)) {
        announce_at_ = now + config_.refresh_interval;
    } else {
        announce_at_.reset();
    }
}

// ---- the only writers of state_ ---------------------------------------------------------------------------

void Machine::become_master(Time now, Reason reason, Effects& out) {
    const State from = state_;
    state_ = State::master;
    ready_ = false;
    preempt_suspended_ = false;
    master_.reset();
    master_interval_ = config_.interval;
    ++counters_.became_master;
    send(now, priority_.value(), out);
    out.add(AddAddresses{});
    out.add(Announce{});
    start_announcing(now, 1);
    out.add(StateChanged{from, state_, reason});
}

void Machine::become_backup(Time now, Reason reason, Duration wait, Effects& out) {
    const State from = state_;
    state_ = State::backup;
    expect_advert(now, Adverts::awaited, master_interval_);
    notice_since_.reset();
    ready_ = false;
    master_.reset();
    lower_since_.reset();
    announce_at_.reset();
    down_reason_ = Reason::master_down;
    timer_ = now + wait;
    if (from == State::master) out.add(RemoveAddresses{});
    out.add(StateChanged{from, state_, reason});
}

void Machine::become_initialize(Reason reason, Effects& out) {
    const State from = state_;
    state_ = State::initialize;
    ready_ = false;
    master_.reset();
    timer_.reset();
    announce_at_.reset();
    if (from != State::initialize) out.add(StateChanged{from, state_, reason});
}

void Machine::send(Time now, std::uint8_t priority, Effects& out) {
    ++counters_.adverts_sent;
    if (priority == 0) ++counters_.zero_sent;
    last_sent_ = now;
    sent_interval_ = config_.interval;
    timer_ = now + config_.interval;
    out.add(SendAdvert{priority});
}

}  // namespace lvs::vrrp
