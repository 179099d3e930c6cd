// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/new_trackers.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <array>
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

bool are_grouped(const model::Config& config, const std::string& one, const std::string& other) {
    return one != other && std::ranges::any_of(config.sync_groups, [&](const auto& group) {
               return std::ranges::count(group.routers, one) != 0 && std::ranges::count(group.routers, other) != 0;
           });
}

// The interface and the sources of a router, as trackers without a name. The unspecified address means any source.
std::vector<model::Tracker> needs_of(const model::VirtualRouter& router) {
    std::vector<model::Tracker> out;
    for (const auto family : {Family::ipv4, Family::ipv6}) {
        if (!has_election(router, family)) continue;
        out.emplace_back().target = router.interface;
        out.back().address = family == Family::ipv4
                                 ? router.source4.value_or(IpAddress::from_v4(0))
                                 : router.source6.value_or(IpAddress::from_bytes(std::array<std::uint8_t, 16>{}));
    }
    return out;
}

}  // namespace

NewTrackers::NewTrackers(const engine::Engine& engine, const model::Config& next) : others_{.global = next.global} {
    const auto& before = engine.config();
    const auto predecessors = model::predecessors(identities_of(before.routers), identities_of(next.routers));
    const auto former = [&](std::size_t i) { return predecessors[i] ? before.routers[*predecessors[i]].name : ""; };
    auto had = vital_trackers(before), has = vital_trackers(next);
    auto id = TrackerChecks::kFirstId;
    for (const auto& tracker : next.trackers) {
        const bool is_same = runs_as_before(tracker, before, next);
        Tried tried{tracker};
        for (std::size_t i = 0; i < next.routers.size(); ++i) {
            const auto& name = next.routers[i].name;
            if (!has[name].contains(tracker.name)) continue;
            if (!is_same || !had[former(i)].contains(tracker.name))
                tried.routers[name] = is_master_of(engine, former(i));
        }
        if (!tried.routers.empty()) begin(model::CheckId{id++}, std::move(tried), engine);
    }
    // A master also depends on the other routers of its sync group.
    for (std::size_t i = 0; i < next.routers.size(); ++i) {
        const auto& router = next.routers[i];
        std::map<std::string, bool> masters;
        bool joins = false;
        for (std::size_t other = 0; other < next.routers.size(); ++other) {
            const auto& name = next.routers[other].name;
            if (!are_grouped(next, router.name, name) || !is_master_of(engine, former(other))) continue;
            masters[name] = true;
            joins |= !are_grouped(before, former(i), former(other));
        }
        if (masters.empty()) continue;
        if (joins && predecessors[i] && !is_master_of(engine, former(i)))
            tried_[model::CheckId{id++}] = {
                {}, masters, model::TrackerResult{false, router.name + " is not master here"}};
        else if (!predecessors[i] || needs_of(before.routers[*predecessors[i]]) != needs_of(router))
            for (const auto& need : needs_of(router))
                begin(model::CheckId{id++}, {need, masters}, engine);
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

void NewTrackers::restrict_to(const DryRunPolicy& policy) {
    std::set<model::CheckId> forbidden;
    for (const auto& [id, tried] : tried_) {
        if (policy.allows(tried.tracker, others_.global)) continue;
        forbidden.insert(id);
        untried_.push_back(tried.tracker.name);
    }

    for (const auto id : forbidden) {
        tried_.erase(id);
        others_.trackers.erase(id);
    }
    std::erase_if(checks_, [&](const engine::CheckWanted& check) { return forbidden.contains(check.id); });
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
        const auto why = !result ? "it gave no result within 10s" : tracker.invert ? "it has `invert`" : result->why;
        const auto what = tracker.name.empty() ? "a router would hold back its sync group"
                                               : "tracker " + tracker.name + " would be down";
        for (const auto& [router, is_master] : routers)
            out.push_back({fmt::format("{} ({}), so this director could not {} master of {}", what, why,
                                       is_master ? "stay" : "become", router),
                           is_master});
    }

    for (const auto& name : untried_)
        out.push_back({.sentence = fmt::format("tracker {} was not tried: {}", name, DryRunPolicy::kReason),
                       .needs_force = false});
    return out;
}

}  // namespace lvs::director
