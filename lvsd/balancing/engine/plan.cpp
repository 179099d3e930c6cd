// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/engine/plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace lvs::engine {
namespace {

using model::VirtualRouter;

template <class Object>
std::vector<ObjectPlan> plan_objects(const std::vector<Object>& before, const std::vector<Object>& after,
                                     const model::Predecessors& predecessors, std::size_t most_detailed,
                                     const PlanFacts& facts) {
    std::vector<bool> stays(before.size());
    std::vector<ObjectPlan> objects, changed;
    for (const auto position : predecessors)
        if (position) stays[*position] = true;
    for (std::size_t i = 0; i < before.size(); ++i)
        if (!stays[i]) objects.push_back({'-', before[i].name});

    for (std::size_t i = 0, added = 0; i < after.size(); ++i) {
        const auto& next = after[i];
        if (!predecessors[i]) {
            objects.push_back({'+', next.name});
            ++added;
            if (added <= kMaxDetailedNew)
                objects.back().keys = config::changed_keys(nullptr, next, facts.kinds, facts.reader);
            continue;
        }

        const auto& former = before[*predecessors[i]];
        if (former == next) continue;
        auto& keys = changed.emplace_back(ObjectPlan{'~', next.name}).keys;
        if (changed.size() > most_detailed) continue;
        keys = config::changed_keys(&former, next, facts.kinds, facts.reader);
        if (former.name != next.name)
            keys.insert(keys.begin(), {"", "name", former.name, next.name, model::Impact::none});
    }

    std::ranges::move(changed, std::back_inserter(objects));
    return objects;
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

// The kernel's own module caches one route for all connections of a server. If an old connection fills that cache,
// direct routing sends nothing to the server any more: findings/ipvs-edit-to-direct-routing.sh.
void guard_direct_routing(Plan& plan, const ipvs::Table& kernel) {
    for (const auto& command : plan.kernel) {
        if (command.verb != ipvs::Verb::set_dest || command.dest_settings.forward != ipvs::Forward::dr ||
            kernel.at(command.service).dests.at(command.dest).settings.forward == ipvs::Forward::dr)
            continue;

        plan.unserved.push_back(
            fmt::format("{} changes to direct routing, and with the kernel's own IPVS module an open connection can "
                        "then block all new ones; first add the host routes of the guide dr.md",
                        to_string(command.dest.address)));
        return;
    }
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

// ---- virtual addresses ------------------------------------------------------------------------------------

struct AddressOwner {
    std::string router, interface;
};
using AddressOwners = std::map<IpAddress, AddressOwner>;

template <class Take>
void each_address(const model::Config& config, Take take) {
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                take(router, each.address, each.device.empty() ? router.interface : each.device);
}

// Why `next` still needs an address that no router would have; empty: it does not.
std::string need_of(const IpAddress& address, const model::Config& next) {
    for (const auto& service : next.services)
        if (std::ranges::count(addresses_of(service), address, &Endpoint::address) != 0 ||
            std::ranges::count(service.source_addresses, address) != 0)
            return fmt::format("virtual service {} uses it", service.name);
    return {};
}

void plan_addresses(Plan& out, const Engine& engine, const model::Config& next,
                    const std::set<std::string>& interfaces) {
    AddressOwners holders;
    each_address(next, [&holders](const VirtualRouter& router, const IpAddress& address, const std::string& interface) {
        holders.emplace(address, AddressOwner{router.name, interface});
    });

    const auto note_loss = [&](const VirtualRouter& router, const IpAddress& address, const std::string& before) {
        if (!engine.is_master(router.name, address.family())) return;
        ++out.addresses_before;

        const auto holder = holders.find(address);
        if (holder == holders.end()) {
            out.addresses_removed.push_back({router.name, address, need_of(address, next)});
            return;
        }

        const auto& after = holder->second.interface;
        if (after != before && !interfaces.empty() && !interfaces.contains(after))
            out.addresses_removed.push_back(
                {router.name, address, fmt::format("this machine has no interface {}", after)});
    };
    each_address(engine.config(), note_loss);
}

// A small site stays within kFreeRemovals even if all of it goes. In a rollback the operator does not see the file.
void guard_removals(Plan& plan, const model::Config& before, const model::Config& next, bool is_rollback) {
    const auto is_blank = [](const model::Config& each) { return each.routers.empty() && each.services.empty(); };
    if (is_blank(next) && !is_blank(before))
        plan.unserved.emplace_back("no virtual router and no virtual service would be left");
    if (!is_rollback) return;
    if (next.services.empty() && !before.services.empty())
        plan.unserved.emplace_back("no virtual service would be left");
    for (const auto& loss : plan.addresses_removed)
        plan.unserved.push_back(fmt::format("the virtual address {} would go", to_string(loss.address)));
}

std::string reason_to_force(std::uint8_t percent, const Plan& plan) {
    if (percent >= 100) return {};
    if (exceeds_removal_limit(percent, plan.removed, plan.before))
        return fmt::format("{} of {} servers would go, but `max_removed_percent` is {}", plan.removed, plan.before,
                           percent);

    for (const auto& loss : plan.addresses_removed)
        if (!loss.needed.empty())
            return fmt::format("this director would lose {}, which it has as master, although {}",
                               to_string(loss.address), loss.needed);
    if (exceeds_removal_limit(percent, plan.addresses_removed.size(), plan.addresses_before))
        return fmt::format("{} of {} virtual addresses would go, but `max_removed_percent` is {}",
                           plan.addresses_removed.size(), plan.addresses_before, percent);

    if (!plan.unserved.empty()) return plan.unserved.front();
    for (const auto& fault : plan.faults)
        if (fault.needs_force) return fault.sentence;
    return {};
}

std::vector<std::string> revived_lines(const Plan& plan) {
    std::vector<std::string> out;
    for (const auto& [server, value] : plan.revived) {
        const auto name = server.first + "/" + to_string(server.second);
        if (value.admin)
            out.push_back(fmt::format(
                "{0} still has the override `draining`, so it is not used; to end that: lvsctl enable {0}", name));
        if (value.weight)
            out.push_back(fmt::format("{0} still has the override `weight {1}`; to end that: lvsctl weight {0} reset",
                                      name, value.weight->weight.value()));
    }
    return out;
}

}  // namespace

bool exceeds_removal_limit(std::uint8_t percent, std::size_t removed, std::size_t before) {
    return removed > kFreeRemovals && removed * 100 > std::size_t{percent} * before;
}

Plan make_plan(Time now, const Engine& engine, const model::Config& next, const PlanFacts& facts) {
    const auto& before = engine.config();
    const auto preview = engine.preview(now, next, facts.trials);

    Plan plan;
    plan.kernel = plan_kernel(preview.patch, facts.kernel, facts.owned);
    plan.vias = preview.vias;
    plan.settings = config::changed_keys(before, next, facts.reader);
    plan.routers =
        plan_objects(before.routers, next.routers,
                     model::predecessors(identities_of(before.routers), identities_of(next.routers)), SIZE_MAX, facts);
    plan.services = plan_objects(before.services, next.services, preview.predecessors, kMaxDetailed, facts);

    plan.servers_added = preview.added;
    plan.servers_removed = preview.removed;
    plan.revived = preview.revived;
    plan.removed = preview.servers_removed;
    plan.before = preview.servers_before;
    plan.unresolved = facts.unresolved;
    plan.faults = facts.faults;
    plan.uncertified = facts.uncertified;
    plan.self_check_error = facts.self_check_error;

    plan_addresses(plan, engine, next, facts.interfaces);
    add_notice(plan, engine, next, preview, facts.trials);

    for (const auto& service : next.services)
        for (const auto& route : service.routes)
            for (const auto& host : host_patterns(route.match))
                if (!service.certificates.empty() && !service.acme &&
                    std::ranges::binary_search(plan.uncertified, host))
                    plan.unserved.push_back(fmt::format("{} of {} would have no certificate", host, service.name));
    if (facts.is_stock) guard_direct_routing(plan, facts.kernel);
    guard_removals(plan, before, next, facts.is_rollback);
    plan.guard = reason_to_force(before.global.max_removed_percent, plan);
    return plan;
}

std::string to_string(const TrialSummary& summary) {
    const auto& [service, servers, passed, untried, reason] = summary;
    if (untried == servers) return service + ": the new checks were not tried";
    return fmt::format("{}: with the new checks {} of {} servers pass{}{}", service, passed, servers,
                       reason.empty() ? "" : fmt::format(" ({})", reason),
                       untried == 0 ? "" : fmt::format("; {} were not tried", untried));
}

std::vector<std::string> warnings(const Plan& plan) {
    std::vector<std::string> out;
    if (plan.is_noticed) out.push_back(plan.notice);
    for (const auto& sum : plan.trials)
        if (!sum.reason.empty()) out.push_back(to_string(sum));
    for (const auto& name : plan.unresolved)
        out.push_back(name + " has no address, so its server is not used");
    for (const auto& fault : plan.faults)
        out.push_back(fault.sentence);
    std::ranges::move(revived_lines(plan), std::back_inserter(out));
    return out;
}

std::vector<std::string> lines(const Plan& plan) {
    std::vector<std::string> text;
    std::set<std::pair<std::string, std::string>> listed;  // the servers that get a line of their own
    for (const auto* servers : {&plan.servers_removed, &plan.servers_added})
        for (const auto& [service, server] : *servers)
            listed.emplace(service, "server " + to_string(server));
    const auto add_keys = [&](const std::string& object, const std::vector<config::KeyChange>& keys) {
        for (const auto& change : keys)
            if (!listed.contains({object, change.part}) ||
                !(change.after.empty() || change.after == config::kOnlyDefaults))
                text.push_back("    " + to_string(change));
    };

    if (!plan.settings.empty()) text.emplace_back("~ global settings");
    add_keys("", plan.settings);
    for (const auto& [kind, objects] : {std::pair("router", &plan.routers), std::pair("service", &plan.services)})
        for (const auto& object : *objects) {
            text.push_back(fmt::format("{} virtual {} {}", object.sign, kind, object.name));
            add_keys(object.name, object.keys);
        }

    for (const auto& [service, server] : plan.servers_removed)
        text.push_back(fmt::format("- server {} of {}, once its connections are gone", to_string(server), service));
    for (const auto& [service, server] : plan.servers_added)
        text.push_back(fmt::format("+ server {} of {}", to_string(server), service));
    for (const auto& command : plan.kernel) {
        const auto via = plan.vias.find(command.service);
        text.push_back(fmt::format("{} kernel: {}{}", sign_of(command.verb), ipvs::to_string(command),
                                   via == plan.vias.end() ? "" : ", for " + via->second));
    }

    for (const auto& name : plan.unresolved)
        text.push_back(fmt::format("! {} has no address, so its server is not used", name));
    for (const auto& line : revived_lines(plan))
        text.push_back("! " + line);
    for (const auto& name : plan.uncertified)
        text.push_back("- certificate for " + name);
    for (const auto& fault : plan.faults)
        if (fault.sentence != plan.guard || !plan.advises_force) text.push_back("! " + fault.sentence);
    if (plan.needs_force() && plan.advises_force)
        text.push_back(fmt::format("! {}: `lvsctl apply` needs --force", plan.guard));
    return text;
}

}  // namespace lvs::engine
