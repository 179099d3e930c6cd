// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/server_guard.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/config/model/pools.hpp"

namespace lvs::director {
namespace {

// A removed server drains, unless the file has it, too. `only_losses` skips what could give a server traffic.
void add_overrides(engine::OverrideMap& out, const RunningConfig& config, const cluster::ServerChange& change,
                   bool only_losses) {
    const bool removes = change.action == kRemoveAction;
    const auto action = removes ? dbus::ServerAction::drain : model::from_word<dbus::ServerAction>(change.action);
    if (!action) return;
    const auto wanted = override_request({}, {"", *action, change.weight});
    if (!wanted) return;

    for (const auto& server : servers_named(config.engine(), change.target)) {
        const auto* status = config.engine().server(server);
        if (status == nullptr) continue;
        if (removes && !is_added(config.engine(), server)) continue;

        const auto weight_with = [status](const std::optional<engine::WeightOverride>& given) {
            return given ? std::int32_t{given->weight.value()} : status->weight;
        };
        auto& value = out.try_emplace(server, status->overrides).first->second;
        const bool is_loss =
            wanted->is_weight ? weight_with(wanted->weight) < weight_with(value.weight) : wanted->admin.has_value();
        if (only_losses && !is_loss) continue;

        if (wanted->is_weight)
            value.weight = wanted->weight;
        else
            value.admin = wanted->admin;
    }
}

// A server of the file that `lvsctl server add` has given to further routes leaves only those.
void leave_added_routes(engine::ServiceStatus& service, const RunningConfig& config, const Endpoint& address) {
    const auto is_it = [&](std::size_t index) { return service.servers[index].address == address; };
    for (const auto& item : config.added()) {
        const auto& added = item.value;
        if (added.target.service != service.config->name || added.target.server != address) continue;
        for (const auto& route : service.config->routes)
            if (const auto* action = std::get_if<model::ToPool>(&route.action);
                action != nullptr && name_of(route) == added.route)
                std::erase_if(service.pool_servers[action->pool], is_it);
    }
}

}  // namespace

std::string missing_right(const engine::Engine& engine, const dbus::Caller& caller,
                          const dbus::OverrideServer& command) {
    if (!caller.is_limited) return {};

    const auto only_admins = fmt::format("Only root and members of the group {} may do this", dbus::kGroup);
    const bool drains = command.action == dbus::ServerAction::drain || command.action == dbus::ServerAction::enable;
    const bool cuts_at_once = command.action == dbus::ServerAction::drain && command.timeout > Duration{} &&
                              command.timeout < std::chrono::seconds(1);
    if (!drains || cuts_at_once || command.force || command.is_local) return only_admins;

    for (const auto& [name, address] : servers_named(engine, command.target)) {
        const auto* service = engine.service(name);
        if (service == nullptr ||
            std::ranges::find_first_of(caller.names, service->config->may_drain) == caller.names.end())
            return fmt::format("{}: `may_drain` of the service {} does not name {}", only_admins, name, caller.user);
    }
    return protected_override(engine, command.target);
}

std::string protected_override(const engine::Engine& engine, const std::string& target) {
    for (const auto& server : servers_named(engine, target)) {
        const auto found = engine.overrides().find(server);
        if (found == engine.overrides().end() || !found->second.admin) continue;
        if (!found->second.admin->is_limited)
            return fmt::format("an admin has drained {}/{}, and only root and members of the group {} may change that",
                               server.first, to_string(server.second), dbus::kGroup);
    }
    return {};
}

engine::OverridePlan plan_change(Time now, const RunningConfig& config, const cluster::ServerChange& change,
                                 const std::vector<cluster::ServerChange>& pending) {
    const auto& engine = config.engine();
    engine::OverrideMap wanted;
    add_overrides(wanted, config, change, false);
    for (const auto& other : pending)
        add_overrides(wanted, config, other, true);

    engine::OverridePlan plan;
    std::set<std::string> planned;
    for (const auto& [name, address] : servers_named(engine, change.target)) {
        const auto* before = engine.service(name);
        if (before == nullptr || !planned.insert(name).second) continue;

        auto after = engine.preview_overrides(now, name, wanted);
        if (change.action == kRemoveAction) {
            leave_added_routes(after, config, address);
            plan.lines.push_back(fmt::format("- server {} of {}", to_string(address), name));
        }
        if (change.action == to_string(dbus::ServerAction::reinstate))
            plan.lines.push_back(fmt::format("~ server {} of {}: may be chosen", to_string(address), name));
        plan_overrides(plan, *before, after);
    }
    return plan;
}

}  // namespace lvs::director
