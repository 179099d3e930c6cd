// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/answering_targets.hpp"

#include <set>

namespace lvs::director {
namespace {

void apply_report(const AnswerReport& report, std::set<flows::ServiceTarget>& answering) {
    for (const auto& [target, answers_all] : report.answers_all) {
        if (answers_all)
            answering.insert(target);
        else
            answering.erase(target);
    }
}

}  // namespace

void AnsweringTargets::learn(const flows::ServiceTarget& target, bool answers_all) {
    const auto known = own_.value.answers_all.find(target);
    if (known == own_.value.answers_all.end() || known->second != answers_all)
        own_.edit().answers_all[target] = answers_all;
}

void AnsweringTargets::update(Time now, std::uint64_t config_generation,
                              const std::function<bool(const flows::ServiceTarget&)>& is_watched) {
    if (!joined_.catch_up(config_generation + own_.generation + reports_.generation<AnswerReport>())) return;

    std::erase_if(own_.value.answers_all, [&](const auto& entry) { return !is_watched(entry.first); });
    if (published_.catch_up(own_.generation)) reports_.publish(now, own_.value);

    auto answering = handoff_->answering;
    for (const auto& reported : reports_.all<AnswerReport>())
        apply_report(reported.value, answering);
    apply_report(own_.value, answering);

    std::erase_if(answering, std::not_fn(is_watched));
    handoff_.set(&Handoff::answering, answering);
}

}  // namespace lvs::director
