// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules that lvsd adds to Preempt_Mode of RFC 9568 6.4.2. There a backup follows a master of lower priority if
// Preempt_Mode is false, and discards its adverts if it is true.
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

Preemption PreemptionPolicy::on_lower_advert(Time now, const Config& config, const Priorities& priorities) {
    if (must_preempt(now, config, priorities))
        return priorities.previous ? Preemption::after_skew : Preemption::after_master_down;

    // Preempt_Mode is false, or the operator has overridden it.
    if (!config.preempt || overrides.held || overrides.preempt_suspended) return Preemption::no;

    // The preempt delay runs from the first such advert, also during a veto.
    if (!lower_since) lower_since = now;
    if (now < *lower_since + config.preempt_delay || vetoes_preemption(now)) return Preemption::no;

    // With a witness the master must yield.
    if (needs_grant()) return Preemption::no;

    // If the master's priority has just fallen below ours, the takeover does not wait for the master-down interval.
    const bool fell = priorities.previous >= priorities.own;
    return fell ? Preemption::after_skew : Preemption::after_master_down;
}

bool PreemptionPolicy::must_preempt(Time now, const Config& config, const Priorities& priorities) const {
    const bool is_protected = veto.is_strict && vetoes_preemption(now);
    if (overrides.held || is_protected || priorities.master >= priorities.own) return false;

    if (overrides.preempt_suspended && config.preempt && priorities.previous) {
        const int loss = *priorities.previous - priorities.master;
        const int lead = priorities.own - *priorities.previous;
        if (loss > lead) return true;
    }

    if (priorities.master > kMaxPenalizedPriority || priorities.own <= kMaxPenalizedPriority) return false;
    const bool has_fallen = priorities.previous > kMaxPenalizedPriority;
    return has_fallen || veto.expects_penalty || (config.expects_penalties && !overrides.preempt_suspended);
}

// The witness lets only one backup take over. So a much shorter time is enough to let the best one ask first.
Duration PreemptionPolicy::wait_after_priority_zero(Duration skew) const {
    constexpr int kHaste = 16;
    return needs_grant() && !veto.goes_last ? skew / kHaste : skew;
}

}  // namespace lvs::vrrp
