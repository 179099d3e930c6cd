// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules that lvsd adds to Preempt_Mode of RFC 9568 6.4.2. There a backup follows a master of lower priority if
// Preempt_Mode is false, and discards its adverts if it is true.
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

Preemption PreemptionPolicy::on_lower_advert(Time now, const Config& config, const Priorities& priorities) {
    const bool is_vetoed = vetoes_preemption(now);

    // A master that has failed is replaced whatever the operator prefers, unless a strict veto protects it.
    if (must_preempt(config, priorities) && !(is_vetoed && veto.is_strict))
        return priorities.previous ? Preemption::after_skew : Preemption::after_master_down;

    // Preempt_Mode is false, or the operator has overridden it.
    if (!config.preempt || overrides.held || overrides.preempt_suspended) return Preemption::no;

    // The preempt delay runs from the first such advert, also during a veto.
    if (!lower_since) lower_since = now;
    if (now < *lower_since + config.preempt_delay || is_vetoed) return Preemption::no;

    // With a witness the master must yield.
    if (needs_grant()) return Preemption::no;

    // If the master's priority has just fallen below ours, the takeover does not wait for the master-down interval.
    const bool fell = priorities.previous >= priorities.own;
    return fell ? Preemption::after_skew : Preemption::after_master_down;
}

// True if only the master has a priority penalty, or if it has lost more than the lead that a failover gave it.
bool PreemptionPolicy::must_preempt(const Config& config, const Priorities& priorities) const {
    if (overrides.held) return false;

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
