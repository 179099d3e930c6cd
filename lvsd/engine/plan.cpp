// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/engine/plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvs::engine {
namespace {

using model::VirtualRouter;

std::vector<std::string> differences(const VirtualRouter& before, const VirtualRouter& after) {
    const auto as_map = [](const VirtualRouter& router) {
        const auto settings = config::settings_of(router);
        return std::map(settings.begin(), settings.end());
    };
    const auto had = as_map(before), has = as_map(after);
    std::vector<std::string> out;
    for (const auto& [key, value] : has) {
        const auto old = had.find(key);
        if (old == had.end())
            out.push_back(fmt::format("{}: {}", key, value));
        else if (old->second != value)
            out.push_back(fmt::format("{}: {} -> {}", key, old->second, value));
    }
    for (const auto& [key, value] : had)
        if (!has.contains(key)) out.push_back(fmt::format("{}: {} -> default", key, value));
    return out;
}

std::vector<RouterPlan> plan_routers(const model::Config& before, const model::Config& after,
                                     const config::NameChanges& changes) {
    std::map<std::string_view, const VirtualRouter*> had, has;
    for (const auto& router : before.routers)
        had.emplace(router.name, &router);
    for (const auto& router : after.routers)
        has.emplace(router.name, &router);
    std::vector<RouterPlan> out;
    for (const auto& name : changes.removed)
        out.push_back({'-', name, {}});
    for (const auto& name : changes.added)
        out.push_back({'+', name, {}});
    for (const auto& name : changes.changed)
        out.push_back({'~', name, differences(*had.at(name), *has.at(name))});
    return out;
}

// Compares only the services in the patch. The others do not change, and the reconciler keeps them correct.
std::vector<ipvs::Command> plan_kernel(const Patch& patch, const ipvs::Table& kernel, const ipvs::Owned& owned) {
    ipvs::Table wanted, held;
    ipvs::Owned ours;
    for (const auto& [key, service] : patch) {
        if (service) wanted.emplace_hint(wanted.end(), key, *service);
        if (const auto found = kernel.find(key); found != kernel.end()) held.emplace_hint(held.end(), *found);
        if (owned.contains(key)) ours.insert(ours.end(), key);
    }
    return ipvs::diff(wanted, held, ours);
}

char sign_of(ipvs::Verb verb) {
    switch (verb) {
        case ipvs::Verb::add_service:
        case ipvs::Verb::add_dest:
            return '+';
        case ipvs::Verb::set_service:
        case ipvs::Verb::set_dest:
            return '~';
        case ipvs::Verb::delete_service:
        case ipvs::Verb::delete_dest:
            return '-';
    }
    return '?';
}

}  // namespace

namespace {

// ---- virtual addresses ------------------------------------------------------------------------------------

struct Holder {
    std::string router, interface;
};
using Holders = std::map<IpAddress, Holder>;

template <class Take>
void each_address(const model::Config& config, Take take) {
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                take(router, each.address, each.device.empty() ? router.interface : each.device);
}

// Why `next` still needs an address that no router would have; empty: it does not.
std::string need_of(const IpAddress& address, const model::Config& next) {
    const auto is_meant = [&address](const Endpoint& at) { return at.address == address; };
    for (const auto& service : next.services) {
        const auto* first = std::get_if<Endpoint>(&service.match);
        if (first != nullptr && (is_meant(*first) || std::ranges::any_of(service.more, is_meant)))
            return fmt::format("virtual service {} uses it", service.name);
    }
    return {};
}

void plan_addresses(Plan& out, const Engine& engine, const model::Config& next,
                    const std::set<std::string>& interfaces) {
    Holders holders;
    each_address(next, [&holders](const VirtualRouter& router, const IpAddress& address, const std::string& interface) {
        holders.emplace(address, Holder{router.name, interface});
    });
    each_address(engine.config(),
                 [&](const VirtualRouter& router, const IpAddress& address, const std::string& before) {
                     if (!engine.is_master(router.name, address.family())) return;
                     ++out.addresses_before;
                     const auto holder = holders.find(address);
                     if (holder == holders.end())
                         return out.addresses_removed.push_back({router.name, address, need_of(address, next)});
                     const auto& after = holder->second.interface;
                     if (after != before && !interfaces.empty() && !interfaces.contains(after))
                         out.addresses_removed.push_back(
                             {router.name, address, fmt::format("this machine has no interface {}", after)});
                 });
}

// ---- what clients notice ----------------------------------------------------------------------------------

// "a", "a and b", "a, b and 3 more".
std::string enumerate(const std::vector<std::string>& names) {
    constexpr std::size_t kMost = 3;
    std::string out;
    for (std::size_t i = 0; i < names.size(); ++i) {
        const bool is_last = i + 1 == names.size();
        if (i + 1 >= kMost && !is_last) return out + fmt::format(" and {} more", names.size() - i);
        out += (i == 0 ? "" : is_last ? " and " : ", ") + names[i];
    }
    return out;
}

std::string notice_of(const Plan& plan) {
    if (plan.empty()) return {};
    std::vector<std::string> parts, addresses, servers;
    for (const auto& loss : plan.addresses_removed)
        addresses.push_back(to_string(loss.address));
    if (!addresses.empty()) {
        const auto& needed = plan.addresses_removed.front().needed;
        parts.push_back(fmt::format("this director gives up {}{}", enumerate(addresses),
                                    needed.empty() ? "" : fmt::format(", although {}", needed)));
    }
    if (!plan.services.removed.empty())
        parts.push_back(fmt::format("{} {} no new connections", enumerate(plan.services.removed),
                                    plan.services.removed.size() == 1 ? "takes" : "take"));
    for (const auto& [service, server] : plan.servers_removed)
        servers.push_back(fmt::format("{} of {}", to_string(server), service));
    if (!servers.empty())
        parts.push_back(fmt::format("connections to {} must end within `drain_timeout`", enumerate(servers)));
    if (parts.empty()) return "Clients would notice nothing.";
    return fmt::format("Clients would notice: {}.", fmt::join(parts, "; "));
}

}  // namespace

bool exceeds_removal_limit(std::uint8_t percent, std::size_t removed, std::size_t before) {
    return removed > kFreeRemovals && removed * 100 > std::size_t{percent} * before;
}

std::string reason_to_force(std::uint8_t percent, const Plan& plan) {
    if (percent >= 100) return {};
    if (exceeds_removal_limit(percent, plan.removed, plan.before))
        return fmt::format("{} of {} servers would go, which is more than {}%", plan.removed, plan.before, percent);
    for (const auto& loss : plan.addresses_removed)
        if (!loss.needed.empty())
            return fmt::format("this director would lose {}, which it has as master, although {}",
                               to_string(loss.address), loss.needed);
    if (exceeds_removal_limit(percent, plan.addresses_removed.size(), plan.addresses_before))
        return fmt::format("{} of {} virtual addresses would go, which is more than {}%", plan.addresses_removed.size(),
                           plan.addresses_before, percent);
    return {};
}

Plan make_plan(Time now, const Engine& engine, const model::Config& next, const ipvs::Table& kernel,
               const ipvs::Owned& owned, const std::set<std::string>& interfaces) {
    const auto changes = config::diff(engine.config(), next);
    auto preview = engine.preview(now, next);
    Plan out;
    out.kernel = plan_kernel(preview.patch, kernel, owned);
    out.vias = std::move(preview.vias);
    out.routers = plan_routers(engine.config(), next, changes.routers);
    out.services = changes.services;
    out.global = changes.global;
    out.servers_added = std::move(preview.added);
    out.servers_removed = std::move(preview.removed);
    out.removed = preview.servers_removed;
    out.before = preview.servers_before;
    plan_addresses(out, engine, next, interfaces);
    out.needs_force = !reason_to_force(engine.config().global.max_removed_percent, out).empty();
    out.notice = notice_of(out);
    return out;
}

std::vector<std::string> lines(const Plan& plan) {
    std::vector<std::string> out;
    if (plan.global) out.emplace_back("~ global settings");
    for (const auto& router : plan.routers) {
        out.push_back(fmt::format("{} virtual router {}", router.sign, router.name));
        for (const auto& detail : router.details)
            out.push_back("    " + detail);
    }
    for (const auto& name : plan.services.removed)
        out.push_back("- virtual service " + name);
    for (const auto& name : plan.services.added)
        out.push_back("+ virtual service " + name);
    for (const auto& name : plan.services.changed)
        out.push_back("~ virtual service " + name);
    for (const auto& [service, server] : plan.servers_removed)
        out.push_back(fmt::format("- server {} of {}, once its connections are gone", to_string(server), service));
    for (const auto& [service, server] : plan.servers_added)
        out.push_back(fmt::format("+ server {} of {}, once its checks pass", to_string(server), service));
    for (const auto& command : plan.kernel) {
        const auto via = plan.vias.find(command.service);
        out.push_back(fmt::format("{} kernel: {}{}", sign_of(command.verb), ipvs::to_string(command),
                                  via == plan.vias.end() ? "" : ", for " + via->second));
    }
    if (plan.needs_force) out.emplace_back("! `max_removed_percent` forbids this: `lvsctl apply` needs --force");
    return out;
}

}  // namespace lvs::engine
