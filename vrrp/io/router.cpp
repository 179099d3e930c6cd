// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/io/router.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

namespace lvs::vrrp::io {

namespace {

Result<void> check_one(const model::VirtualRouter& router) {
    const auto refuse = [&](const std::string& why) {
        return fail(std::errc::invalid_argument, "vrrp: router " + router.name + ": " + why);
    };
    const bool is_v2 = router.version == 2;
    const auto interval = router.advert_interval;

    if (router.name.empty()) return refuse("no name");
    if (!model::password_of(router.password)) return refuse("the password is longer than 8 bytes");
    if (!router.password.empty() && !is_v2) return refuse("only version 2 knows passwords");
    if (is_v2 && interval % std::chrono::seconds(1) != Duration(0)) return refuse("version 2 knows whole seconds only");
    if (interval < kMinInterval || interval > kMaxInterval || interval % kMinInterval != Duration(0))
        return refuse("advert interval out of range");
    if (is_v2 && has_election(router, Family::ipv6)) return refuse("version 2 knows no IPv6");
    return {};
}

Result<void> check(const std::vector<model::VirtualRouter>& routers) {
    std::set<std::string> names;
    std::set<std::tuple<std::string, Vrid, Family>> places;
    for (const auto& router : routers) {
        if (auto fine = check_one(router); !fine) return fine;
        if (!names.insert(router.name).second)
            return fail(std::errc::invalid_argument, "vrrp: two routers named " + router.name);
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (has_election(router, family) && !places.emplace(router.interface, router.vrid, family).second)
                return fail(std::errc::invalid_argument, "vrrp: router " + router.name + ": VRID " +
                                                             std::to_string(router.vrid.value()) +
                                                             " is taken on interface " + router.interface);
    }
    return {};
}

Result<void> check_trackers(const model::Config& config) {
    std::set<std::string> names;
    for (const auto& tracker : config.trackers)
        if (!names.insert(tracker.name).second)
            return fail(std::errc::invalid_argument, "vrrp: two trackers named " + tracker.name);

    for (const auto& router : config.routers)
        for (const auto& track : router.track)
            if (!names.contains(track.tracker))
                return fail(std::errc::invalid_argument,
                            "vrrp: router " + router.name + ": there is no tracker " + track.tracker);
    return {};
}

bool has_both_families(const model::VirtualRouter& router) {
    return has_election(router, Family::ipv4) && has_election(router, Family::ipv6);
}

bool can_get_penalty(const model::VirtualRouter& router) {
    const auto is_elsewhere = [&](const auto& entry) {
        return !entry.device.empty() && entry.device != router.interface;
    };
    const auto is_penalty = [&](const model::Track& track) {
        return track.weight < 0 && track.weight <= priority_penalty(router.priority);
    };
    if (router.addresses.size() + router.excluded.size() > 1) return true;  // the kernel can refuse some of them
    return std::ranges::any_of(router.addresses, is_elsewhere) || std::ranges::any_of(router.excluded, is_elsewhere) ||
           std::ranges::any_of(router.routes, is_elsewhere) || std::ranges::any_of(router.track, is_penalty);
}

}  // namespace

// A router whose two families change state together gets a sync group of its own. Configured names cannot contain "/",
// so the group's name is unique.
Result<std::vector<Router>> routers_of(const model::Config& config) {
    if (auto fine = check(config.routers); !fine) return std::unexpected(fine.error());
    if (auto fine = check_trackers(config); !fine) return std::unexpected(fine.error());

    std::map<std::string, std::string> groups;
    for (const auto& group : config.sync_groups)
        for (const auto& router : group.routers)
            groups[router] = group.name;

    std::vector<Router> routers;
    routers.reserve(config.routers.size());
    for (const auto& router : config.routers) {
        std::string group;
        if (const auto found = groups.find(router.name); found != groups.end())
            group = found->second;
        else if (router.families == model::Families::together && has_both_families(router))
            group = "router/" + router.name;
        const bool expects_penalties = !group.empty() || can_get_penalty(router);
        routers.push_back({router, std::move(group), expects_penalties});
    }
    return routers;
}

Config machine_config(const Router& router) {
    Config config{.version = router.version == 2 ? Version::v2 : Version::v3,
                  .priority = router.priority,
                  .interval = router.advert_interval,
                  .preempt = router.preempt,
                  .preempt_delay = router.preempt_delay,
                  .startup_delay = router.startup_delay,
                  .garp_repeat = {.at = {}, .count = std::min(router.garp_repeat.size(), Repeats::kMax)},
                  .refresh_interval = router.garp_refresh,
                  .grouped = !router.group.empty(),
                  .expects_penalties = router.expects_penalties,
                  .virtual_mac = router.virtual_mac};
    std::copy_n(router.garp_repeat.begin(), config.garp_repeat.count, config.garp_repeat.at.begin());
    return config;
}

Tracker::Config tracker_config(const model::Tracker& tracker) {
    return {.invert = tracker.invert, .up_delay = tracker.up_delay, .down_delay = tracker.down_delay};
}

}  // namespace lvs::vrrp::io
