// SPDX-License-Identifier: GPL-2.0-or-later
//
// The state machine of RFC 9568 section 6.4, in the order of that section. Numbers in parentheses are section numbers
// of the RFC. Its Active router is the master here.
//
// A comment that begins with "lvsd:" marks a step that the RFC does not have. preemption.cpp has the rules for such
// steps, and extensions.cpp has the inputs that the RFC does not know.
#include <algorithm>

#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

// ---- (6.1) Parameters -------------------------------------------------------------------------------------

Duration skew_time(Version version, Priority priority, Duration master_interval) {
    const Duration base = version == Version::v2 ? Duration(std::chrono::seconds(1)) : master_interval;
    return base * (256 - priority.value()) / 256;
}

Duration master_down_interval(Version version, Priority priority, Duration master_interval) {
    return 3 * master_interval + skew_time(version, priority, master_interval);
}

Machine::Machine(const Config& config)
    : config_(config), priority_(config.priority), master_interval_(config.interval) {}

// Skew_Time. lvsd: a veto can add one interval.
Duration Machine::skew() const {
    return skew_time(config_.version, priority_, master_interval_) + wait_for_others();
}

// Active_Down_Interval. lvsd: a veto can add one interval.
Duration Machine::master_down() const {
    return master_down_interval(config_.version, priority_, master_interval_) + wait_for_others();
}

// ---- (6.2) Timers, and the dispatch of events -------------------------------------------------------------

std::optional<Time> Machine::deadline() const {
    Time next = std::min({timers_.startup, timers_.master_down, timers_.advert, timers_.announce});

    // lvsd: a grant ends, or adverts become overdue.
    if (state_ == State::master) next = std::min(next, policy_.grant_end);
    if (gets_vetoes_ && state_ == State::backup && adverts_ != Adverts::overdue) next = std::min(next, overdue_at_);

    return next == Timers::kStopped ? std::nullopt : std::optional(next);
}

void Machine::advance(Time now, Effects& out) {
    LVS_ASSERT(now >= last_);
    last_ = now;

    // lvsd: the two other deadlines, and a penalty that nobody has confirmed.
    if (state_ == State::backup && now >= overdue_at_) adverts_ = Adverts::overdue;
    obey_grant(now, out);
    expire_penalty(now, out);

    if (now >= timers_.startup)
        enter_election(now, out);
    else if (now >= timers_.master_down)
        on_master_down(now, out);
    else if (now >= timers_.advert)
        on_advert_due(now, out);

    if (now >= timers_.announce) on_announce_due(now, out);  // lvsd: a master repeats its announcements
}

void Machine::handle(Time now, const Input& input, Effects& out) {
    LVS_ASSERT(now >= last_);
    last_ = now;

    // lvsd: a master steps down after a stall, and obeys its grant after every input.
    if (has_stalled(now) && !std::holds_alternative<Stop>(input)) listen_first(now, out);
    std::visit([&](const auto& one) { on(now, one, out); }, input);
    obey_grant(now, out);
    expire_penalty(now, out);
}

// ---- (6.4.1) Initialize -----------------------------------------------------------------------------------

// The Startup event. lvsd: it can have a delay.
void Machine::on(Time now, const Start& input, Effects& out) {
    if (running_) return;
    running_ = true;
    source_ = input.source;

    if (config_.startup_delay > Duration(0))
        timers_.startup = now + config_.startup_delay;
    else
        enter_election(now, out);
}

// The owner becomes master at once. Every other router first listens for a master-down interval.
void Machine::enter_election(Time now, Effects& out) {
    master_interval_ = config_.interval;
    policy_.lower_since.reset();

    if (!is_owner())
        become_backup(now, Reason::started, master_down(), out);
    else if (config_.grouped || held())  // lvsd: even an owner waits for its sync group and for the operator
        become_backup(now, Reason::started, Duration(0), out);
    else
        become_master(now, Reason::owner, out);
}

// ---- (6.4.2) Backup ---------------------------------------------------------------------------------------

// The Shutdown event, also of a master (6.4.3). Only a master sends an advert of priority 0.
void Machine::on(Time now, const Stop& input, Effects& out) {
    if (!running_) return;

    if (state_ == State::master) {
        send(now, 0, out);
        out.add(RemoveAddresses{});
    }

    running_ = false;
    become_initialize(input.reason, out);
}

// The Active_Down_Timer fires.
void Machine::on_master_down(Time now, Effects& out) {
    // lvsd: a stall, a hold or a veto restarts the timer.
    if (postpone_takeover(now)) return;
    has_lost_grant_ = false;

    if (config_.grouped || !policy_.is_granted(now))  // lvsd: it waits for Promote or for a Grant
        become_ready(out);
    else
        become_master(now, down_reason_, out);
}

// An advert is received.
void Machine::receive_as_backup(Time now, const Received& input) {
    const auto& advert = input.advert;

    // lvsd: any advert ends a veto against a takeover.
    expect_advert(now, Adverts::arrive, advert.interval);
    policy_.veto.takeover = {};

    // The priority is 0.
    if (advert.priority == 0) {
        start_skew_timer(now, policy_.wait_after_priority_zero(skew()), Reason::priority_zero);
        return;
    }

    // The priority is greater than or equal to the local one.
    if (advert.priority >= priority_.value()) {
        policy_.lower_since.reset();
        follow(now, input);
        return;
    }

    // The priority is lower, so Preempt_Mode decides. PreemptionPolicy has all that lvsd adds to it.
    const auto previous = master_ == input.source ? std::optional(master_priority_) : std::nullopt;
    switch (policy_.on_lower_advert(now, config_, {priority_.value(), advert.priority, previous})) {
        case Preemption::no:
            follow(now, input);
            break;
        case Preemption::after_master_down:  // the advert is discarded, and the timer runs on
            break;
        case Preemption::after_skew:
            start_skew_timer(now, skew(), Reason::lower_priority);
            break;
    }
}

// Sets the Active_Down_Timer to `wait`, unless it fires earlier: a repeated advert must not delay the takeover.
void Machine::start_skew_timer(Time now, Duration wait, Reason reason) {
    if (ready_) return;  // lvsd: the group waits for others; this member stays ready
    timers_.master_down = std::min(timers_.master_down, now + wait);
    down_reason_ = reason;
}

// Sets Active_Adver_Interval to the interval in the advert, and restarts the Active_Down_Timer.
void Machine::follow(Time now, const Received& input) {
    if (input.advert.interval != master_interval_) {
        ++counters_.interval_changes;
        master_interval_ = input.advert.interval;
    }

    master_ = input.source;
    master_priority_ = input.advert.priority;
    ready_ = false;
    has_lost_grant_ = false;
    down_reason_ = Reason::master_down;
    timers_.master_down = now + master_down();
}

// ---- (6.4.3) Active ---------------------------------------------------------------------------------------

// The Adver_Timer fires.
void Machine::on_advert_due(Time now, Effects& out) {
    if (has_stalled(now)) {  // lvsd: a backup has probably taken over
        listen_first(now, out);
        return;
    }

    const Time next = timers_.advert + config_.interval;  // from the due time, so that lateness does not add up
    send(now, priority_.value(), out);
    if (next > now) timers_.advert = next;
}

// An advert is received.
void Machine::receive_as_master(Time now, const Received& input, Effects& out) {
    const auto& advert = input.advert;

    // The priority is 0.
    if (advert.priority == 0) {
        announce_again(now);  // lvsd: its sender was master, too
        send(now, priority_.value(), out);
        return;
    }

    // The priority is greater than the local one, or it is equal and the sender has the greater address.
    const bool higher = advert.priority > priority_.value();
    const bool equal = advert.priority == priority_.value();
    if (higher || (equal && input.source > source_)) {
        // lvsd: the winner may never have heard this master. This advert makes it announce its addresses again.
        // Backups would learn a shorter interval from it, and take over too early.
        if (!config_.virtual_mac && config_.interval >= advert.interval) send(now, priority_.value(), out);

        become_backup(now, higher ? Reason::higher_priority : Reason::higher_address, Duration(0), out);
        follow(now, input);
        return;
    }

    // Any other advert is discarded and answered. lvsd: this master also announces its addresses again.
    note_contest(now);
    reply_to_lower(now, out);
}

// Answers the lower master's advert at once. lvsd: at most twice per interval, so that a flood of adverts does not
// cause a flood of answers.
void Machine::reply_to_lower(Time now, Effects& out) {
    if (now < reply_after_) return;
    reply_after_ = now + config_.interval / 2;
    send(now, priority_.value(), out);
}

// ---- (6.3) Transitions: the only writers of state_. Each cancels the timers of the former state. ----------

void Machine::become_master(Time now, Reason reason, Effects& out) {
    const State from = state_;
    state_ = State::master;
    timers_ = {};

    ready_ = false;
    has_lost_grant_ = false;
    policy_.overrides.preempt_suspended = false;
    master_.reset();
    master_interval_ = config_.interval;
    ++counters_.became_master;

    send(now, priority_.value(), out);
    out.add(AddAddresses{});
    announce_takeover(now, reason, out);
    out.add(StateChanged{from, state_, reason});
}

void Machine::become_backup(Time now, Reason reason, Duration wait, Effects& out) {
    const State from = state_;
    state_ = State::backup;
    timers_ = {.master_down = now + wait};

    expect_advert(now, Adverts::awaited, master_interval_);
    policy_.lower_since.reset();
    ready_ = false;
    master_.reset();
    down_reason_ = Reason::master_down;

    if (from == State::master) out.add(RemoveAddresses{});
    out.add(StateChanged{from, state_, reason});
}

void Machine::become_initialize(Reason reason, Effects& out) {
    const State from = state_;
    state_ = State::initialize;
    timers_ = {};

    ready_ = false;
    master_.reset();
    if (from != State::initialize) out.add(StateChanged{from, state_, reason});
}

// ---- (7.1, 7.2) Receiving and sending adverts -------------------------------------------------------------

// The checks that depend on this router's configuration. parse() has done the others.
std::optional<Discard> Machine::reason_to_discard(const Received& input) const {
    if (state_ == State::initialize) return Discard::not_running;
    if (input.advert.version != config_.version) return Discard::version;
    if (input.source == source_) return Discard::source;
    if (is_owner()) return Discard::owner;
    if (config_.version == Version::v2 && input.advert.interval != config_.interval) return Discard::interval;
    return std::nullopt;
}

void Machine::on(Time now, const Received& input, Effects& out) {
    if (const auto discard = reason_to_discard(input)) {
        // lvsd: an owner announces its addresses again if there is a second master.
        if (*discard == Discard::owner && state_ == State::master) note_contest(now);
        count(*discard);
        return;
    }

    ++counters_.adverts_received;
    if (input.advert.priority == 0) ++counters_.zero_received;

    if (state_ == State::backup)
        receive_as_backup(now, input);
    else
        receive_as_master(now, input, out);
}

// Sends an advert, and restarts the Adver_Timer.
void Machine::send(Time now, std::uint8_t priority, Effects& out) {
    ++counters_.adverts_sent;
    if (priority == 0) ++counters_.zero_sent;

    last_sent_ = now;
    sent_interval_ = config_.interval;
    timers_.advert = now + config_.interval;
    out.add(SendAdvert{priority});
}

}  // namespace lvs::vrrp
