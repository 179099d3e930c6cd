// SPDX-License-Identifier: GPL-2.0-or-later
//
// Applies a new configuration. Unchanged services are not touched.
#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/engine/impl.hpp"
#include "lvsd/config/model/late_binding.hpp"
#include "lvsd/config/model/proxied_check.hpp"

namespace lvs::engine {
namespace {

// Whether clients reach the server on this port, because it follows the ports of the service.
bool follows_to(const model::VirtualService& service, const model::RealServer& server, std::uint16_t port) {
    return server.follows_port && std::ranges::any_of(service.ports, [port](const model::VirtualPorts& each) {
               return each.contains(model::Protocol::tcp, {each.first.address, port});
           });
}

// A check of an address or port that gets no clients does not take the header of the service. With `via`, IPVS adds it.
std::optional<model::ProxyProtocol> header_of(const model::VirtualService& service, const model::RealServer& server,
                                              const model::Check& check) {
    const bool has_port_of_clients = !check.port || follows_to(service, server, *check.port);
    const bool inherits = !check.address && has_port_of_clients && check.via == model::Via::server;
    const auto version =
        check.proxy_protocol.value_or(inherits ? service.proxy.proxy_protocol : model::ProxyProtocol::off);
    return version == model::ProxyProtocol::off ? std::nullopt : std::optional(version);
}

const model::RealServer& server_at(const model::VirtualService& service, std::size_t index) {
    return index < service.servers.size() ? service.servers[index] : *service.sorry_server;
}

// Returns the address that a server of `before` has in `next`, if that still has the server.
Endpoint address_in(const Service& next, const Service& before, const ServerStatus& server) {
    const auto* first = next.status.config->first_address();
    if (first == nullptr || !next.status.uses_ipvs() || next.index.contains(server.address)) return server.address;

    const Endpoint follower{server.address.address, first->port};
    const auto found = next.index.find(follower);
    if (found == next.index.end() || before.index.contains(follower)) return server.address;
    return is_same_dest(before.status, server, next.status.servers[found->second]) ? follower : server.address;
}

// `check_mark` is a global setting, but changing it changes every service that has via checks.
bool is_unchanged(const model::VirtualService& before, const model::VirtualService& after, bool same_marks) {
    return before == after && (same_marks || !has_via(after));
}

}  // namespace

std::vector<ServiceIdentity> identities_of(const std::vector<model::VirtualService>& services) {
    std::vector<ServiceIdentity> out;
    out.reserve(services.size());
    for (const auto& service : services)
        out.push_back({service.name, service_keys(service)});
    return out;
}

std::vector<ServiceIdentity> present_identities(const std::vector<KnownService>& services) {
    std::vector<ServiceIdentity> identities;
    for (const auto& service : services)
        if (!service.is_leaving) identities.push_back(service.identity);
    return identities;
}

// ---- roles and late binding -------------------------------------------------------------------------------

// A router that keeps its interface and VRID keeps its role. Every other router starts as a backup.
void Engine::Impl::move_roles(const std::vector<model::VirtualRouter>& before) {
    if (is_first || before == config.routers) return;

    std::set<model::Election> masters;
    for (const auto& [name, elections] : model::identities_of(before))
        for (const auto& election : elections)
            if (roles[{name, election.family}]) masters.insert(election);

    roles.clear();
    for (const auto& [name, elections] : model::identities_of(config.routers))
        for (const auto& election : elections)
            roles[{name, election.family}] = masters.contains(election);
}

bool Engine::Impl::is_active(const model::VirtualService& of) const {
    if (of.active == model::Active::always) return true;
    const auto role = roles.find({of.router, of.family});
    return role != roles.end() && role->second;
}

Late Engine::Impl::late_of(const model::VirtualService& of, Late before) const {
    const auto support = late_support.find(of.family);
    if (of.runs_on(model::Planes::layer4) || support == late_support.end() ||
        support->second == LateBindingSupport::none)
        return Late::no;

    const auto lacks_source = [](const model::RealServer& server) {
        return server.forward == model::Forward::fullnat && server.sources.empty();
    };
    const bool gets_answers = std::ranges::none_of(of.servers, lacks_source);
    if (support->second == LateBindingSupport::all && model::may_bind_late(of) && gets_answers) return Late::open;

    const auto left = seen.find(service_keys(of).front());  // the entry that the previous lvsd left
    const bool was_late =
        before != Late::no || (left != seen.end() && (left->second.settings.flags & ipvs::kLate) != 0);
    return was_late ? Late::closed : Late::no;
}

bool Engine::Impl::was_in_use(const ServiceStatus& service, const ServerStatus& server) const {
    const auto& table = is_first ? seen : desired;  // the address may come from another service
    return std::ranges::any_of(service.keys, [&](const ipvs::ServiceKey& key) {
        const auto entry = table.find(key);
        if (entry == table.end()) return false;
        const auto dest = entry->second.dests.find(dest_key(key, server));
        return dest != entry->second.dests.end() && dest->second.settings.weight > 0;
    });
}

// ---- building a service -----------------------------------------------------------------------------------

void Engine::Impl::add_server(Time now, Service& service, const model::RealServer& of, bool is_sorry) const {
    ServerStatus status;
    status.address = of.address;
    status.is_sorry = is_sorry;
    status.tier = of.tier;
    status.since = now;
    status.weight = of.weight.value();
    status.forward = of.forward;
    status.follows_port = of.follows_port;
    status.state = of.checks.empty() ? ServerState::up : ServerState::starting;
    if (is_sorry) status.state = ServerState::standby;

    Server server;
    server.dest = dest_settings(*service.status.config, of, 0);
    server.needs_any = of.require == model::Require::any;
    server.is_first = is_first;
    server.in_use = !is_sorry && was_in_use(service.status, status);
    server.is_back = !is_sorry && is_in_table(is_first ? seen : desired, service.status, status);
    // No table says whether lvsd-proxy has connections to it, so they stay until its checks have run.
    server.is_back |= !is_sorry && service.status.config->runs_on(model::Planes::tcp);

    const auto position = service.servers.size();
    service.index.emplace(of.address, position);
    service.servers.push_back(std::move(server));
    service.status.servers.push_back(std::move(status));
    if (is_sorry) service.sorry = position;

    const auto given = overrides.find({service.status.config->name, of.address});
    if (given != overrides.end())
        take_overrides(now, service.status.servers.back(), service.servers.back(), given->second);
    if (service.status.servers.back().overrides.returned)
        service.servers.back().may_have_sessions = service.servers.back().is_back;
}

std::unique_ptr<Service> Engine::Impl::build(Time now, const model::VirtualService& of, const Service* before,
                                             const Keys& superseded) const {
    auto service = std::make_unique<Service>();
    service->status.config = &of;
    service->status.keys = service_keys(of);
    service->status.keys.append_range(superseded);
    service->status.superseded = superseded;
    service->status.key = service->status.keys.front();
    service->status.since = now;
    service->status.is_active = is_active(of);
    service->status.sticky_pools = sticky_pools_of(of, config.global);
    service->status.late = late_of(of, before == nullptr ? Late::no : before->status.late);

    service->configured = of.servers.size();
    const auto all = of.servers.size() + (of.sorry_server ? 1 : 0);
    service->servers.reserve(all);
    service->status.servers.reserve(all);
    for (const auto& server : of.servers)
        add_server(now, *service, server, false);
    if (of.sorry_server) add_server(now, *service, *of.sorry_server, true);

    index_pools(*service, before);
    if (before != nullptr) take_over(now, *service, *before);
    drain_remains(now, *service, before);
    inherit_choice(*service, before);
    return service;
}

void Engine::Impl::take_over(Time now, Service& service, const Service& before) const {
    const auto timeout = drain_time(before.status, service.status);
    service.status.state = before.status.state;
    service.status.since = before.status.since;
    service.status.generation = before.status.generation;
    service.mode = before.mode;
    service.best_evidence = before.best_evidence;
    service.has_positions = before.has_positions;
    service.revived = before.revived;

    const auto& keys = service.status.keys;
    const bool shares_key = std::ranges::find_first_of(keys, before.status.keys) != keys.end();
    for (std::size_t i = 0; i < before.servers.size(); ++i) {
        const auto& old_status = before.status.servers[i];
        const auto found = service.index.find(address_in(service, before, old_status));
        const bool stays = found != service.index.end() && !old_status.is_leaving &&
                           service.status.servers[found->second].is_sorry == old_status.is_sorry;
        if (!stays) {
            if (!shares_key || timeout <= Duration{} || !has_traffic(desired, before, i)) continue;
            if (found == service.index.end()) {
                add_leaving(now, service, old_status, before.servers[i], timeout);
                inherit_checks(service, old_status.checks, before.servers[i]);
            } else if (service.sorry == found->second) {
                drain_sorry(now, service, timeout);
            }
            continue;
        }

        auto& status = service.status.servers[found->second];
        auto& server = service.servers[found->second];
        auto fresh = std::exchange(server, before.servers[i]);
        if (server.needs_any != fresh.needs_any) server.failures.ejection.reset();
        if (before.status.config->name != service.status.config->name) server.path_failure.clear();
        server.dest = fresh.dest;
        server.needs_any = fresh.needs_any;
        if (server.health == Health::unknown) {  // it may have connections under an address that the service gains
            server.in_use |= fresh.in_use;
            server.is_back |= fresh.is_back && keys != before.status.keys;
        }

        status.state = old_status.state;
        status.reason = old_status.reason;
        status.since = old_status.since;
        status.role = old_status.role;
        if (selects_one(service)) status.deposed_by = old_status.deposed_by;
        if (before.stopgaps.contains(i)) service.stopgaps.insert(found->second);
        status.drain = old_status.drain;
        take_overrides(now, status, server, std::exchange(status.overrides, old_status.overrides));
        if (server.serves) ++service.sums.serving;
    }
}

// ---- checks -----------------------------------------------------------------------------------------------

// Moves address and port into `target`, so checks compare equal whether they set these or take them from the server.
CheckSlot Engine::Impl::prepare(const model::VirtualService& of, const model::RealServer& server,
                                const model::Check& check) {
    const auto via = via_of(config.global.check_mark, of, server, check);

    CheckSlot slot;
    slot.wanted.target = via ? via->target : model::target_of(check, server.address);
    if (via) {
        slot.via = via->key;
        slot.wanted.via_mark = enter(*via);
    }

    auto& settings = slot.wanted.check.edit();
    settings = check;
    settings.address.reset();
    settings.port.reset();
    settings.proxy_protocol = header_of(of, server, check);

    // A connection with a PROXY header ends in order. The checker cannot know of a header that the service adds.
    if (via && check.kind == "tcp" && of.proxy.proxy_protocol != model::ProxyProtocol::off)
        settings.params.emplace("close", std::string("fin"));
    return slot;
}

CheckId Engine::Impl::intern(CheckSlot slot) {
    const auto via_mark = slot.wanted.via_mark;

    const auto known = by_check.find(&slot);
    const bool is_new = known == by_check.end();
    const auto id = is_new ? CheckId{next_id} : (*known)->wanted.id;
    if (is_new) {
        ++next_id;
        slot.wanted.id = id;
        ++unknown_checks;
        if (slot.via) vias.use(*slot.via);
        by_check.insert(&slots.emplace(id, std::move(slot)).first->second);
    }

    auto& wanted = slots.at(id).wanted;
    if (is_new || wanted.via_mark != via_mark) changed_checks.insert(id);
    wanted.via_mark = via_mark;
    return id;
}

// Adds the via entry to the desired table, or updates it to the server's current forwarding settings.
ViaMark Engine::Impl::enter(const ViaEntry& via) {
    const auto& known = vias.find_or_add(via, desired);
    auto& entry = desired[known.mark];
    if (!is_entry_of(via, entry)) {
        entry = via.entry;
        dirty.insert(known.mark);
    }
    return {known.mark.mark, via.key.server.address, via.forward};
}

void Engine::Impl::leave_via(const ViaKey& key, const Keys& live) {
    const auto mark = vias.leave(key);
    if (!mark || live.contains(*mark)) return;  // after a change of `check_mark`, a service can have this mark
    desired.erase(*mark);
    dirty.insert(*mark);
}

// A check runs once for each way in which the pools connect to its server.
void Engine::Impl::intern_checks(Service& service) {
    const auto& of = *service.status.config;
    const model::ProxiedConnections proxied(of);
    std::set<Shared<model::Check>> settings;  // the slots of a service share those that are equal

    const auto add_check = [&](std::size_t index, const model::Check& check, std::optional<std::size_t> pool) {
        const auto& server = server_at(of, index);
        auto slot = prepare(of, server, proxied.adapt(check, server, pool));
        slot.wanted.check = *settings.insert(slot.wanted.check).first;

        const auto id = intern(std::move(slot));
        const bool is_new = slots.at(id).users.emplace(std::pair(service.serial, index), &service).second;
        if (is_new) service.status.servers[index].checks.push_back(id);
        return id;
    };

    for (auto& server : service.servers)
        server.pool_checks.clear();

    for (std::size_t pool = 0; pool < of.pools.size(); ++pool) {
        for (const auto& use : of.pools[pool].servers) {
            const auto index = service.index.at(use);
            auto& ids = service.servers[index].pool_checks[pool].ids;
            for (const auto& check : use.checks ? *use.checks : of.servers[index].checks)
                ids.push_back(add_check(index, check, pool));
        }
    }

    for (std::size_t index = 0; index < of.servers.size() + (of.sorry_server ? 1 : 0); ++index) {
        auto& port_checks = service.servers[index].port_checks;
        port_checks.clear();
        if (!pools_of(service, index).empty()) continue;

        const auto& server = server_at(of, index);
        const auto ports = checked_ports(of, server);
        for (const auto& check : server.checks) {
            const auto id = add_check(index, check, std::nullopt);
            if (const auto port = port_of(check, server, ports)) port_checks.push_back({id, *port});
        }
        for (const auto& check : implied_checks(of, server, ports))
            port_checks.push_back(
                {.id = add_check(index, check, std::nullopt), .port = *check.port, .is_implied = true});
    }

    for (std::size_t index = 0; index < service.servers.size(); ++index) {
        if (!service.status.servers[index].is_leaving) continue;

        for (const auto id : service.status.servers[index].checks)
            slots.at(id).leaving_users.emplace(service.serial, &service);
        borrow_checks(service, index);
    }
}

void Engine::Impl::drop_checks(Service& service, const Keys& live) {
    for (std::size_t i = 0; i < service.servers.size(); ++i)
        for (const auto id : service.status.servers[i].checks) {
            slots.at(id).users.erase({service.serial, i});
            slots.at(id).leaving_users.erase(service.serial);
        }

    for (const auto& server : service.status.servers)
        for (const auto id : server.checks)
            drop_if_unused(id, live);
}

void Engine::Impl::drop_if_unused(CheckId id, const Keys& live) {
    const auto found = slots.find(id);
    if (found == slots.end() || !found->second.users.empty() || !found->second.leaving_users.empty()) return;

    auto& slot = found->second;
    if (slot.state == Health::unknown) --unknown_checks;
    if (slot.via) leave_via(*slot.via, live);
    by_check.erase(&slot);
    slots.erase(found);
    changed_checks.insert(id);
}

// ---- the reload -------------------------------------------------------------------------------------------

namespace {

std::map<std::string_view, const model::VirtualService*> successors_of(
    const std::vector<ServiceIdentity>& before, const model::Predecessors& predecessors,
    const std::vector<model::VirtualService>& after) {
    std::map<std::string_view, const model::VirtualService*> successors;
    for (std::size_t i = 0; i < predecessors.size(); ++i) {
        successors.emplace(after[i].name, predecessors[i] ? nullptr : &after[i]);
        if (predecessors[i]) successors.insert_or_assign(before[*predecessors[i]].name, &after[i]);
    }
    return successors;
}

// An ejection outlasts a reload if a check has proved it, and the checks that can end it are still there.
void end_stale_ejections(Service& service) {
    const bool can_eject = service.status.config->runs_on(model::Planes::ipvs) && !selects_one(service);
    for (std::size_t i = 0; i < service.servers.size(); ++i) {
        auto& ejection = service.servers[i].failures.ejection;
        if (!ejection) continue;
        const auto& checks = service.status.servers[i].checks;
        const auto is_gone = [&checks](CheckId id) { return std::ranges::find(checks, id) == checks.end(); };
        if (!can_eject || !ejection->is_proved || std::ranges::any_of(ejection->open, is_gone)) ejection.reset();
    }
}

}  // namespace

std::unique_ptr<Service> Engine::Impl::start(Time now, const model::VirtualService& of, const Service* before,
                                             const Keys& superseded, Changes& out) {
    auto service = build(now, of, before, superseded);
    service->serial = next_serial++;
    intern_checks(*service);
    end_stale_ejections(*service);
    settle_pool_checks(*service, before);
    selector().update_all(now, *service, out);
    settle(now, *service);
    return service;
}

void Engine::Impl::set_servers(Time now, model::VirtualService next, Changes& out) {
    auto& named = by_name.at(next.name);
    const auto position = static_cast<std::size_t>(named->status.config - config.services.data());
    auto& of = config.services[position];

    const auto before = std::exchange(of, std::move(next));
    Services gone;
    auto& predecessor = *gone.emplace_back(std::move(services[position]));
    predecessor.status.config = &before;

    move_overrides({{of.name, &of}}, out);
    services[position] = start(now, of, &predecessor, predecessor.status.superseded, out);
    named = services[position].get();
    by_key.clear();

    leave_all(now, gone, Keys(named->status.keys.begin(), named->status.keys.end()), out);
    update_returns(now, out);
}

void Engine::Impl::configure(Time now, const model::Config& before, model::Config next, Changes& out) {
    config = std::move(next);
    const bool same_marks = before.global.check_mark == config.global.check_mark;
    const auto known = is_first ? former_services : known_services();
    const auto former = present_identities(known);
    const auto present = identities_of(config.services);
    const auto predecessors = model::predecessors(former, present);
    Keys live;
    for (const auto& service : present)
        live.insert(service.keys.begin(), service.keys.end());

    const auto superseded = find_superseded(known, predecessors, live);
    for (const auto& keys : superseded)
        live.insert_range(keys);

    yield_path_marks(now, live, out);
    std::set<std::string> with_new_overrides;
    if (!overrides.empty())
        with_new_overrides = move_overrides(successors_of(former, predecessors, config.services), out);
    move_roles(before.routers);
    shrink_leaving(live);

    auto old = std::exchange(services, {});
    services.reserve(config.services.size());
    for (std::size_t i = 0; i < config.services.size(); ++i) {
        const auto& of = config.services[i];
        auto* predecessor = predecessors[i] && !is_first ? old[*predecessors[i]].get() : nullptr;
        auto* status = predecessor == nullptr ? nullptr : &predecessor->status;
        const bool stays_as_it_is = status != nullptr && is_unchanged(*status->config, of, same_marks) &&
                                    is_active(of) == status->is_active && late_of(of, status->late) == status->late &&
                                    sticky_pools_of(of, config.global) == status->sticky_pools &&
                                    superseded[i] == status->superseded && !with_new_overrides.contains(of.name);
        if (stays_as_it_is) {
            status->config = &of;
            services.push_back(std::move(old[*predecessors[i]]));
        } else {
            services.push_back(start(now, of, predecessor, superseded[i], out));
        }
    }

    std::erase(old, nullptr);
    leave_all(now, old, live, out);
    leave_former(now, live, out);
    update_ranges(known);

    by_name.clear();
    for (auto& service : services)
        by_name.emplace(service->status.config->name, service.get());
    name_leaving();
    update_returns(now, out);

    is_first = false;
    by_key.clear();
    seen.clear();
    former_services.clear();
    former_owned.clear();
    former_choices.clear();
}

}  // namespace lvs::engine
