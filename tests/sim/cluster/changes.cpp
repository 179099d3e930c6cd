// SPDX-License-Identifier: GPL-2.0-or-later
//
// At the end of a history: dry runs and a user without rights change nothing. Then deploy jobs on all members drain all
// servers of a service, at the same time and one after the other, and the service keeps a server.
#include <algorithm>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

std::vector<std::string> servers_in(status::ServerState state, const Host& host, const std::string& name) {
    std::vector<std::string> out;
    const auto status = host.daemon->status();
    for (const auto& service : status.services)
        for (const auto& server : service.servers)
            if (service.name == name && server.state == state && server.weight > 0)
                out.push_back(name + "/" + to_string(server.address));
    return out;
}

std::vector<std::string> working_servers(const Host& host, const std::string& name) {
    return servers_in(status::ServerState::up, host, name);
}

// With `select = "one"` a backup keeps the master's choice, so its standby serves only after a takeover.
bool has_standby_for_takeover(const Host& host, const std::string& name) {
    const auto& services = host.daemon->desired().config->services;
    const auto service = std::ranges::find(services, name, &model::VirtualService::name);
    if (service->select != model::Select::one || is_master_of_all(host)) return false;

    return !servers_in(status::ServerState::standby, host, name).empty();
}

auto settings_of(const Host& host) {
    const auto& desired = host.daemon->desired();
    return std::tuple(desired.config_generation, desired.handoff->overrides, host.files->hash);
}

}  // namespace

// The drivers of each member fail if they are asked to start this program.
void World::plan_draft_with_program() {
    const std::vector<std::string> program{"/bin/unreviewed"};
    const model::Check check{.kind = "script", .params = {{"command", program}}};

    model::Tracker tracker;
    tracker.name = "unreviewed";
    if (delays_.chance(50)) {
        tracker.kind = model::TrackerKind::script;
        tracker.script = program;
    } else {
        tracker.kind = model::TrackerKind::check;
        tracker.check = check;
    }

    auto draft = config_;
    draft.trackers.push_back(tracker);
    for (auto& router : draft.routers)
        router.track.push_back({tracker.name, 0});
    for (auto& service : draft.services)
        for (auto& server : service.servers)
            if (delays_.chance(50)) server.checks.push_back(check);

    other_files["draft"] = add_files(parsed(draft));
    pick(delays_, hosts).daemon->command(dbus::Apply{.path = "draft", .rollout = {.is_dry_run = true}});
}

void World::try_changes() {
    auto& first = hosts.front();
    if (first.daemon->desired().config->services.empty()) return;
    const auto service = first.daemon->desired().config->services.front().name;
    const auto targets = working_servers(first, service);
    const auto drain = dbus::ServerAction::drain;
    if (targets.empty()) return;

    say(nullptr, "dry runs, and a user without rights");
    const auto before = std::pair(settings_of(first), settings_of(hosts.back()));
    first.daemon->command(dbus::Rollback{.rollout = {.is_dry_run = true}, .force = true});
    first.daemon->command(dbus::OverrideServer{.target = targets.front(), .action = drain, .is_dry_run = true});
    first.daemon->command(dbus::OverrideServer{targets.back(), drain}, {}, {"guest", true, {"guest"}});
    plan_draft_with_program();
    wait(5s);
    if (before != std::pair(settings_of(first), settings_of(hosts.back())))
        fail(first, "a dry run or a user without rights has changed something");

    say(nullptr, "drain all servers of " + service);
    forget_overrides([](const ServerName&) { return true; });
    served_.clear();
    for (const auto& server : first.daemon->desired().config->services.front().servers)
        disturbed_.insert(server.address.address);
    for (const auto pause : {0s, 3s}) {
        for (std::size_t i = 0; i < targets.size(); ++i) {
            auto& host = is_replicated ? hosts[i % hosts.size()] : first;
            host.daemon->command(dbus::OverrideServer{targets[i], drain});
            wait(pause);
        }
        wait(3s);

        // Without a key, the master knows nothing of the drains.
        if (!is_replicated && has_standby_for_takeover(first, service)) continue;
        if (working_servers(first, service).empty()) fail(first, "drains without force have left no server");
    }
}

}  // namespace lvs::sim
