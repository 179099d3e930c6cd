// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules that lvsd adds to Preempt_Mode of RFC 9568 6.4.2. There a backup follows a master of lower priority if
// Preempt_Mode is false, and discards its adverts if it is true.
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

Preemption PreemptionPolicy::on_lower_advert(Time now, const Config& config, const Priorities& priorities) {
    const bool is_vetoed = now < preemption_veto_end();

    // A master with a penalty cannot serve. It is replaced even without Preempt_Mode, unless a strict veto protects it.
    if (must_preempt(config, priorities) && !(is_vetoed && veto.is_strict)) {
        if (needs_grant()) notice_since = now;
        return priorities.previous ? Preemption::after_skew : Preemption::after_master_down;
    }

    // Preempt_Mode is false, or the operator has overridden it.
    if (!config.preempt || overrides.held || overrides.preempt_suspended) {
        notice_since.reset();
        return Preemption::no;
    }

    // The preempt delay runs from the first such advert, also during a veto.
    if (!lower_since) lower_since = now;
    if (now < *lower_since + config.preempt_delay || is_vetoed) {
        notice_since.reset();
        return Preemption::no;
    }

    // The master gets time to yield. With a witness that is the only way to preempt it.
    if (!notice_since) notice_since = now;
    if (now < *notice_since + veto.preempt_notice || needs_grant()) return Preemption::no;

    // If the master's priority has just fallen below ours, the takeover does not wait for the master-down interval.
    const bool fell = priorities.previous >= priorities.own;
    return fell ? Preemption::after_skew : Preemption::after_master_down;
}

// True if the master has a priority penalty and this backup has none.
bool PreemptionPolicy::must_preempt(const Config& config, const Priorities& priorities) const {
    if (overrides.held || priorities.master > kMaxPenalizedPriority || priorities.own <= kMaxPenalizedPriority)
        return false;
    const bool has_fallen = priorities.previous > kMaxPenalizedPriority;
    return has_fallen || (config.expects_penalties && !overrides.preempt_suspended);
}

void PreemptionPolicy::forget_lower_master() {
    notice_since.reset();
    lower_since.reset();
}

// The witness lets only one backup take over. So a much shorter time is enough to let the best one ask first.
Duration PreemptionPolicy::wait_after_priority_zero(Duration skew) const {
    constexpr int kHaste = 16;
    return needs_grant() && !veto.goes_last ? skew / kHaste : skew;
}

}  // namespace lvs::vrrp
