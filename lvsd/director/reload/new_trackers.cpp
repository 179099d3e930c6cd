// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/new_trackers.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <set>
#include <utility>

#include "lvsd/director/health/tracker_checks.hpp"

namespace lvs::director {
namespace {

bool is_master_of(const engine::Engine& engine, const std::string& router) {
    return engine.is_master(router, Family::ipv4) || engine.is_master(router, Family::ipv6);
}

// By router: the names of the trackers that it cannot be master without.
std::map<std::string, std::set<std::string>> vital_trackers(const model::Config& config) {
    std::map<std::string, std::set<std::string>> out;
    for (const auto& router : config.routers)
        for (const auto& track : router.track)
            if (track.weight == 0) out[router.name].insert(track.tracker);
    for (const auto& group : config.sync_groups) {
        std::set<std::string> all;
        for (const auto& router : group.routers)
            all.merge(out[router]);
        for (const auto& router : group.routers)
            out[router] = all;
    }
    return out;
}

bool runs_as_before(const model::Tracker& tracker, const model::Config& before, const model::Config& next) {
    if (tracker.kind == model::TrackerKind::script && (before.global.checker_user != next.global.checker_user ||
                                                       before.global.script_sandbox != next.global.script_sandbox))
        return false;
    return std::ranges::count(before.trackers, tracker) != 0;
}

}  // namespace

NewTrackers::NewTrackers(const engine::Engine& engine, const model::Config& next) : others_{.global = next.global} {
    const auto& before = engine.config();
    const auto predecessors = model::predecessors(identities_of(before.routers), identities_of(next.routers));
    auto had = vital_trackers(before), has = vital_trackers(next);
    auto id = TrackerChecks::kFirstId;
    for (const auto& tracker : next.trackers) {
        const bool is_same = runs_as_before(tracker, before, next);
        Tried tried{tracker};
        for (std::size_t i = 0; i < next.routers.size(); ++i) {
            const auto& name = next.routers[i].name;
            if (!has[name].contains(tracker.name)) continue;
            const auto former = predecessors[i] ? before.routers[*predecessors[i]].name : "";
            if (!is_same || !had[former].contains(tracker.name)) tried.routers[name] = is_master_of(engine, former);
        }
        if (!tried.routers.empty()) begin(model::CheckId{id++}, std::move(tried), engine);
    }
}

// The engine's plan knows which services would lack their quorum. Nobody knows the future of a new router or service.
void NewTrackers::begin(model::CheckId id, Tried tried, const engine::Engine& engine) {
    const auto& tracker = tried.tracker;
    if (tracker.kind == model::TrackerKind::service) {
        const auto* service = engine.service(tracker.target);
        if (!tracker.invert || service == nullptr) return;
        tried.result = model::TrackerResult{.good = service->has_quorum};
    } else if (tracker.kind == model::TrackerKind::router) {
        if (std::ranges::count(engine.config().routers, tracker.target, &model::VirtualRouter::name) == 0) return;
        tried.result = {is_master_of(engine, tracker.target), "this director is not master of " + tracker.target};
    } else if (tracker.kind == model::TrackerKind::check) {
        checks_.push_back(TrackerChecks::check_of(tracker, id));
    } else {
        others_.trackers.emplace(id, tracker);
    }
    tried_.emplace(id, std::move(tried));
}

void NewTrackers::on_trial(const TrialRun& run) {
    if (const auto found = tried_.find(run.id); found != tried_.end() && !found->second.result)
        found->second.result = {run.verdict.up, std::string(run.verdict.reason)};
}

bool NewTrackers::has_all_results() const {
    return std::ranges::all_of(tried_, [](const auto& entry) { return entry.second.result.has_value(); });
}

std::vector<engine::PlanFault> NewTrackers::faults() const {
    std::vector<engine::PlanFault> out;
    for (const auto& [id, tried] : tried_) {
        const auto& [tracker, routers, result] = tried;
        if (result && result->good != tracker.invert) continue;
        const auto why = !result ? "it gave no result in time" : tracker.invert ? "it has `invert`" : result->why;
        for (const auto& [router, is_master] : routers)
            out.push_back({fmt::format("tracker {} would be down ({}), so this director could not {} master of {}",
                                       tracker.name, why, is_master ? "stay" : "become", router),
                           is_master});
    }
    return out;
}

}  // namespace lvs::director
