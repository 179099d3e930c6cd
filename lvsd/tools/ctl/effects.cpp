// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/effects.hpp"

#include <algorithm>
#include <tuple>

namespace lvs::ctl {
namespace {

struct ServerSettings {
    const status::Server* server = nullptr;
    std::vector<std::string> routes;  // the routes that have it
};

ServerSettings settings_in(const status::Snapshot& snapshot, std::string_view name, std::string_view address) {
    ServerSettings settings;
    const auto service = std::ranges::find(snapshot.services, name, &status::Service::name);
    if (service == snapshot.services.end()) return settings;
    const auto server = std::ranges::find(service->servers, address,
                                          [](const status::Server& each) { return to_string(each.address); });
    if (server == service->servers.end()) return settings;

    settings.server = &*server;
    for (const auto& route : service->routes)
        if (std::ranges::count(route.servers, server->address) != 0) settings.routes.push_back(route.name);
    return settings;
}

// lvsd converts its times to the wall clock for each snapshot, so they vary a little.
bool is_same_time(status::WallTime a, status::WallTime b) {
    return std::chrono::abs(a - b) < std::chrono::seconds(1);
}

}  // namespace

bool has_server_changed(const status::Snapshot& before, const status::Snapshot& after, std::string_view service,
                        std::string_view server) {
    const auto [was, former_routes] = settings_in(before, service, server);
    const auto [is, routes] = settings_in(after, service, server);
    if (was == nullptr || is == nullptr) return true;

    const bool is_drained = was->state == status::ServerState::drained;  // a deadline has no connection to cut
    const auto is_same = [is_drained](const status::Override& a, const status::Override& b) {
        return std::tie(a.kind, a.weight, a.reason, a.is_local) == std::tie(b.kind, b.weight, b.reason, b.is_local) &&
               is_same_time(a.expires, b.expires) && (is_drained || is_same_time(a.deadline, b.deadline));
    };
    return was->is_added != is->is_added || was->is_deposed != is->is_deposed || was->weight != is->weight ||
           former_routes != routes || !std::ranges::equal(was->overrides, is->overrides, is_same);
}

bool changes_router(const status::Snapshot& before, std::string_view router, std::string_view action) {
    constexpr std::uint32_t kOwnerPriority = 255;  // an owner ignores a failover
    const auto found = std::ranges::find(before.routers, router, &status::Router::name);
    if (found == before.routers.end()) return true;  // the release of a router that a reload has removed
    return std::ranges::any_of(found->instances, [action](const status::RouterInstance& each) {
        if (action == "hold") return !each.held;
        if (action == "release") return each.held || each.preempt_suspended;
        return each.state == status::RouterState::master && each.effective_priority != kOwnerPriority;
    });
}

}  // namespace lvs::ctl
