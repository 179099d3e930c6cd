// SPDX-License-Identifier: GPL-2.0-or-later
//
// Remembers the targets that answer every client. Only their silence is a fault, and a hung server gives no answer from
// which a director could learn that. So this knowledge outlasts a restart in the handoff, and a failover in a report to
// the members. Pure. Owner: FlowMonitor.
#pragma once

#include <functional>
#include <map>

#include "lvsd/balancing/flows/flow.hpp"
#include "lvsd/cluster/replication/reports.hpp"
#include "lvsd/director/handoff/handoff_writer.hpp"

namespace lvs::director {

struct AnswerReport {
    static constexpr cluster::Subject kSubject = cluster::Subject::answers;
    std::map<flows::ServiceTarget, bool> answers_all;  // only the targets whose answers the sender has seen itself
};

class AnsweringTargets {
public:
    AnsweringTargets(cluster::Reports& reports, HandoffWriter& handoff) : reports_(reports), handoff_(handoff) {}

    [[nodiscard]] bool contains(const flows::ServiceTarget& target) const {
        return handoff_->answering.contains(target);
    }

    // Notes what the own samples show of a target.
    void learn(const flows::ServiceTarget& target, bool answers_all);

    // Reports the own knowledge, and adds that of the members. `is_watched` is false for the targets to forget; it may
    // change only with `config_generation`.
    void update(Time now, std::uint64_t config_generation,
                const std::function<bool(const flows::ServiceTarget&)>& is_watched);

private:
    cluster::Reports& reports_;
    HandoffWriter& handoff_;
    Versioned<AnswerReport> own_;
    LastSeen joined_, published_;
};

}  // namespace lvs::director
