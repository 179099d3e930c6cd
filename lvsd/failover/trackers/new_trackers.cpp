// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/trackers/new_trackers.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "lvsd/config/model/tracker_check.hpp"
#include "lvsd/failover/trackers/tracker_checks.hpp"

namespace lvs::director {
namespace {

// By router: its sync group, as the name of the group's first router. A router without a group has its own name.
std::map<std::string, std::string> group_names(const model::Config& config) {
    std::map<std::string, std::string> names;
    for (const auto& router : config.routers)
        names[router.name] = router.name;
    for (const auto& group : config.sync_groups)
        for (const auto& router : group.routers)
            names[router] = group.routers.front();
    return names;
}

// By tracker: the groups that cannot be master without it.
std::map<std::string, std::set<std::string>> dependent_groups(const model::Config& config) {
    const auto names = group_names(config);
    std::map<std::string, std::set<std::string>> groups;
    for (const auto& router : config.routers)
        for (const auto& track : router.track)
            if (track.weight == 0) groups[track.tracker].insert(names.at(router.name));
    return groups;
}

bool runs_as_before(const model::Tracker& tracker, const model::Config& before, const model::Config& next) {
    return std::ranges::count(before.trackers, tracker) != 0 &&
           model::check_of(tracker, before.global) == model::check_of(tracker, next.global);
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

NewTrackers::NewTrackers(const engine::Engine& engine, const model::Config& next) : global_(next.global) {
    const auto groups = groups_of(engine, next);
    try_trackers(groups, engine, next);
    for (const auto& [name, group] : groups)
        try_members(group, engine);
}

NewTrackers::Groups NewTrackers::groups_of(const engine::Engine& engine, const model::Config& next) {
    const auto& before = engine.config();
    const auto predecessors = model::predecessors(identities_of(before.routers), identities_of(next.routers));
    const auto former_names = group_names(before);
    const auto names = group_names(next);

    Groups groups;
    for (std::size_t i = 0; i < next.routers.size(); ++i) {
        Member member{.router = &next.routers[i]};
        if (predecessors[i]) {
            member.former = &before.routers[*predecessors[i]];
            member.former_group = former_names.at(member.former->name);
            member.is_master = engine.is_master(member.former->name);
        }
        groups[names.at(member.router->name)].push_back(member);
    }
    return groups;
}

// A tracker is new for a router if it has changed, or if the router's former group did not depend on it.
void NewTrackers::try_trackers(const Groups& groups, const engine::Engine& engine, const model::Config& next) {
    auto former_dependents = dependent_groups(engine.config());
    auto dependents = dependent_groups(next);

    for (const auto& tracker : next.trackers) {
        const bool is_same = runs_as_before(tracker, engine.config(), next);
        const auto& former_groups = former_dependents[tracker.name];

        Tried tried{tracker};
        for (const auto& group : dependents[tracker.name])
            for (const auto& member : groups.at(group))
                if (!is_same || !former_groups.contains(member.former_group))
                    tried.routers[member.router->name] = member.is_master;
        if (!tried.routers.empty()) begin(std::move(tried), engine);
    }
}

// A master also depends on the other routers of its sync group. The masters would all fail together, so a fault names
// one.
void NewTrackers::try_members(const std::vector<Member>& group, const engine::Engine& engine) {
    std::vector<std::string> masters;
    std::set<std::string> former_groups_of_masters;
    for (const auto& member : group) {
        if (!member.is_master) continue;
        masters.push_back(member.router->name);
        former_groups_of_masters.insert(member.former_group);
    }

    for (const auto& member : group) {
        const auto& name = member.router->name;
        const auto other_master = std::ranges::find_if(masters, [&name](const auto& each) { return each != name; });
        if (other_master == masters.end()) continue;
        const std::map<std::string, bool> at_risk{{*other_master, true}};

        const bool is_new = member.former == nullptr;
        const bool joins_a_master = former_groups_of_masters != std::set{member.former_group};
        if (!is_new && !member.is_master && joins_a_master) {
            tried_.emplace(next_id(), Tried{{}, at_risk, model::TrackerResult{false, name + " is not master here"}});
        } else if (is_new || needs_of(*member.former) != needs_of(*member.router)) {
            for (const auto& need : needs_of(*member.router))
                begin({need, at_risk}, engine);
        }
    }
}

model::CheckId NewTrackers::next_id() const {
    return model::CheckId{TrackerChecks::kFirstId + static_cast<std::uint32_t>(tried_.size())};
}

// The engine's plan knows which services would lack their quorum. Nobody knows the future of a new router or service.
void NewTrackers::begin(Tried tried, const engine::Engine& engine) {
    const auto id = next_id();
    const auto& tracker = tried.tracker;
    if (tracker.kind == model::TrackerKind::service) {
        const auto* service = engine.service(tracker.target);
        if (!tracker.invert || service == nullptr) return;
        tried.result = model::TrackerResult{.good = service->has_quorum};
    } else if (tracker.kind == model::TrackerKind::router) {
        if (std::ranges::count(engine.config().routers, tracker.target, &model::VirtualRouter::name) == 0) return;
        tried.result = {engine.is_master(tracker.target), "this director is not master of " + tracker.target};
    } else if (tracker.is_check()) {
        checks_.push_back(TrackerChecks::check_of(tracker, global_, id));
    } else {
        interfaces_.emplace(id, tracker);
    }
    tried_.emplace(id, std::move(tried));
}

void NewTrackers::restrict_to(const DryRunPolicy& policy) {
    std::set<model::CheckId> forbidden;
    for (const auto& [id, tried] : tried_) {
        if (!tried.tracker.is_check() || policy.allows(TrackerChecks::check_of(tried.tracker, global_, id))) continue;
        forbidden.insert(id);
        untried_.push_back(tried.tracker.name);
    }

    for (const auto id : forbidden)
        tried_.erase(id);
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
    std::vector<engine::PlanFault> found;
    for (const auto& [id, tried] : tried_) {
        const auto& [tracker, routers, result] = tried;
        if (result && result->good != tracker.invert) continue;

        std::string why = "it gave no result within 10s";
        if (result) why = tracker.invert ? "it has `invert`" : result->why;
        const auto what = tracker.name.empty() ? "a router would hold back its sync group"
                                               : "tracker " + tracker.name + " would be down";
        for (const auto& [router, is_master] : routers)
            found.push_back({fmt::format("{} ({}), so this director could not {} master of {}", what, why,
                                         is_master ? "stay" : "become", router),
                             is_master});
    }

    for (const auto& name : untried_)
        found.push_back({.sentence = fmt::format("tracker {} was not tried: {}", name, DryRunPolicy::kReason),
                         .needs_force = false});
    return found;
}

}  // namespace lvs::director
