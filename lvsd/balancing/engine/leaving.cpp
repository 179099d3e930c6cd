// SPDX-License-Identifier: GPL-2.0-or-later
//
// Servers and services that the configuration no longer has. They stay in the table with weight 0 until their
// connections have ended, or until `drain_timeout`.
#include <fmt/core.h>
#include <algorithm>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/engine/impl.hpp"
#include "lvsd/config/model/weight_zero.hpp"

namespace lvs::engine {
namespace {

// Adds a leaving server that is known only from a table.
void add_found(Time now, Service& service, const ipvs::DestKey& key, const ipvs::DestSettings& settings,
               bool follows_port, Duration timeout) {
    ServerStatus status;
    status.address = key.address;
    status.state = ServerState::draining;
    status.since = now;
    status.forward = settings.sources.empty() ? settings.forward : model::Forward::fullnat;
    status.follows_port = follows_port;
    Server server;
    server.dest = settings;
    server.in_use = settings.weight > 0;
    add_leaving(now, service, status, server, timeout);
}

// Whether a removed server keeps clients with weight 0, which must move if it fails.
bool checks_leaving_servers(const Service& service) {
    const auto& config = *service.status.config;
    const bool keeps_clients = model::has_flows(config) || !service.status.sticky_pools.empty();
    return keeps_clients && config.runs_on(model::Planes::layer4) && !selects_one(service);
}

// Returns a stand-in for the configuration of a removed server: that of a configured one with its method and family.
model::RealServer stand_in_for(const Service& service, const Endpoint& address, model::Forward forward) {
    const auto& servers = service.status.config->servers;
    const auto like = std::ranges::find_if(servers, [&](const model::RealServer& each) {
        return each.forward == forward && each.address.address.family() == address.address.family();
    });

    auto server = like != servers.end() ? *like : model::RealServer();
    server.address = address;
    server.forward = forward;
    return server;
}

// A leaving service for an entry of the former lvsd. `known` is null if that lvsd left no record of it.
std::unique_ptr<Service> found_service(Time now, const ipvs::ServiceKey& key, const ipvs::Service& entry,
                                       const KnownService* known) {
    auto config = std::make_shared<model::VirtualService>();
    config->name = known != nullptr ? known->identity.name : "@" + ipvs::to_string(key);
    if (known != nullptr) config->drain_timeout = known->drain_timeout;
    config->family = ipvs::family_of(key);
    config->scheduler = entry.settings.scheduler;
    config->fallback = false;  // all servers leave, so cutting the connections of one would help no client
    if (const auto* address = std::get_if<ipvs::AddressKey>(&key)) {
        config->ports = {{address->address, address->protocol}};
    } else if (const auto mark = Fwmark::make(std::get<ipvs::FwmarkKey>(key).mark)) {
        config->fwmark = *mark;
    }

    auto service = std::make_unique<Service>();
    service->status.config = config.get();
    service->status.keys = {key};
    service->status.key = key;
    service->status.is_leaving = true;
    service->status.since = now;
    if ((entry.settings.flags & ipvs::kSessions) != 0) service->status.sticky_pools = {0};
    service->found = entry.settings;
    service->found->last_port = 0;  // other services may have got the ports of its range
    if ((entry.settings.flags & ipvs::kLate) != 0) service->found->flags |= ipvs::kLateClosed;

    for (const auto& [at, dest] : entry.dests)
        if (has_connections(dest) && config->drain_timeout > Duration{})
            add_found(now, *service, at, dest.settings, false, config->drain_timeout);
    service->leaving = std::move(config);
    return service;
}

}  // namespace

bool has_connections(const ipvs::Dest& dest) {
    return dest.active_connections + dest.inactive_connections + dest.persistent_connections != 0;
}

bool is_in_table(const ipvs::Table& table, const ServiceStatus& service, const ServerStatus& server) {
    return std::ranges::any_of(service.keys, [&](const ipvs::ServiceKey& key) {
        const auto entry = table.find(key);
        return entry != table.end() && entry->second.dests.contains(dest_key(key, server));
    });
}

void add_leaving(Time now, Service& service, const ServerStatus& status, const Server& server, Duration timeout) {
    auto left = status;
    left.is_leaving = true;
    left.is_sorry = false;
    left.checks.clear();
    left.failed_ports.clear();
    left.overrides = {};
    left.asked_percent.reset();

    auto& kept = service.servers.emplace_back(server);
    if (server.serves || !is_draining(status, server)) begin_drain(now, left, kept, now + timeout);
    if (!left.drain->deadline) left.drain->deadline = now + timeout;
    kept.serves = false;
    kept.drains_on_master = false;
    kept.failures = {};
    kept.port_checks.clear();
    kept.ramp_since.reset();
    service.status.servers.push_back(std::move(left));
}

// A check through the service belongs to the configuration, because it needs an entry and a mark of its own.
void Engine::Impl::inherit_checks(Service& service, const std::vector<CheckId>& former, const Server& before) const {
    if (!checks_leaving_servers(service)) return;

    const auto is_direct = [this](CheckId id) { return !slots.at(id).via; };
    if (!std::ranges::all_of(former, is_direct)) return;

    service.status.servers.back().checks = former;
    service.servers.back().port_checks = before.port_checks;
}

void Engine::Impl::borrow_checks(Service& service, std::size_t index) {
    auto& status = service.status.servers[index];
    auto& server = service.servers[index];
    if (!status.checks.empty() || server.health == Health::down || !checks_leaving_servers(service)) return;

    const auto lender = stand_in_for(service, status.address, status.forward);
    for (const auto& check : lender.checks) {
        if (!connects_to_server(check, lender)) continue;

        const auto id = intern(prepare(*service.status.config, lender, check));
        if (std::ranges::contains(status.checks, id)) continue;

        status.checks.push_back(id);
        slots.at(id).leaving_users.emplace(service.serial, &service);
        server.needs_any = lender.require == model::Require::any;
        server.has_unproved_checks = true;
    }
}

void Engine::Impl::adopt_leaving(Time now, Service& service, const Endpoint& address, const Drain& drain) {
    const auto& of = *service.status.config;
    const auto settings = dest_settings(of, stand_in_for(service, address, drain.forward), 0);
    const auto timeout = drain.deadline ? *drain.deadline - now : of.drain_timeout;
    add_found(now, service, {address}, settings, drain.follows_port, timeout);

    service.status.servers.back().forward = drain.forward;
    service.servers.back().drains_on_master = true;
    service.servers.back().was_absent = true;
    borrow_checks(service, service.servers.size() - 1);
}

void Engine::Impl::release_checks(Service& service, const std::vector<CheckId>& checks) {
    for (const auto id : checks) {
        const auto still_needs_it = [id](const ServerStatus& server) {
            return server.is_leaving && std::ranges::count(server.checks, id) != 0;
        };
        if (std::ranges::any_of(service.status.servers, still_needs_it)) continue;

        slots.at(id).leaving_users.erase(service.serial);
        drop_if_unused(id, {});
    }
}

// A server that becomes the sorry server keeps its connections as long as a removed one. An override has priority.
void drain_sorry(Time now, Service& service, Duration timeout) {
    auto& status = service.status.servers[*service.sorry];
    if (!status.overrides.admin) begin_drain(now, status, service.servers[*service.sorry], now + timeout);
}

// With routes, lvsd-proxy keeps the connections of removed servers by itself.
Duration drain_time(const ServiceStatus& before, const ServiceStatus& after) {
    const bool is_tcp_proxy = before.config->runs_on(model::Planes::tcp) && after.config->runs_on(model::Planes::tcp);
    return is_tcp_proxy || (before.uses_ipvs() && after.uses_ipvs()) ? after.config->drain_timeout : Duration{};
}

// A server that is down, ejected or of a tier that is not needed can still have connections.
bool has_traffic(const ipvs::Table& table, const Service& service, std::size_t index) {
    const auto& status = service.status.servers[index];
    const auto& server = service.servers[index];
    if (status.may_have_connections) return true;
    if (status.is_displaced) return false;
    return server.serves || is_draining(status, server) || is_in_table(table, service.status, status) ||
           (server.eligibility == Eligibility::ready && !status.is_sorry);
}

// Drains the servers that the entries of a new service have and the service has not. The entries come from the former
// lvsd, or from other services that had these addresses.
void Engine::Impl::drain_remains(Time now, Service& service, const Service* before) const {
    const auto& table = is_first ? seen : desired;
    const auto& keys = service.status.keys;
    const auto timeout = service.status.uses_ipvs() ? service.status.config->drain_timeout : Duration{};
    const auto former_keys = before == nullptr ? Keys() : Keys(before->status.keys.begin(), before->status.keys.end());

    for (const auto& key : keys) {
        const auto entry = table.find(key);
        if (entry == table.end() || timeout == Duration{} || vias.label(key) != nullptr) continue;

        auto remains = entry->second.dests;
        const bool is_gained = before != nullptr && !former_keys.contains(key);
        if (service.sorry) {
            const auto& sorry = service.status.servers[*service.sorry];
            const auto dest = remains.find(dest_key(key, sorry));
            const auto& state = service.servers[*service.sorry];
            const bool may_have_clients = dest != remains.end() && (!is_first || dest->second.settings.weight == 0 ||
                                                                    has_connections(dest->second));
            if (may_have_clients && (is_gained || !state.serves) && !is_draining(sorry, state))
                drain_sorry(now, service, timeout);
        }

        // A server that drains already may bring more connections with this address.
        for (std::size_t i = 0; i < service.servers.size(); ++i) {
            auto& server = service.status.servers[i];
            const bool is_in_entry = remains.erase(dest_key(key, server)) != 0;
            if (is_in_entry && is_gained && server.drain)
                begin_drain(now, server, service.servers[i],
                            server.overrides.admin ? server.drain->deadline : now + timeout);
        }

        const auto other = table.find(key == keys.back() ? keys.front() : keys.back());
        for (const auto& [at, dest] : remains) {
            if (is_first && keys.size() == 1 && !has_connections(dest)) continue;
            const auto* address = std::get_if<ipvs::AddressKey>(&key);
            const auto own_port = address != nullptr ? address->address.port : std::uint16_t{0};
            const bool follows_port =
                own_port == at.address.port && other != table.end() && !other->second.dests.contains(at);
            add_found(now, service, at, dest.settings, follows_port, timeout);
        }
    }
}

// ---- services ---------------------------------------------------------------------------------------------

// An address that is in the configuration again is no longer leaving.
void Engine::Impl::shrink_leaving(const Keys& live) {
    std::erase_if(leaving, [&](const auto& service) {
        auto& keys = service->status.keys;
        std::erase_if(keys, [&live](const auto& key) { return live.contains(key); });
        if (keys.empty())
            forget(*service);
        else
            service->status.key = keys.front();
        return keys.empty();
    });
}

// Keeps a service that was removed from the configuration while its servers drain, for the keys no other service uses.
std::unique_ptr<Service> Engine::Impl::leave(Time now, const Service& before, const Keys& live) const {
    auto service = std::make_unique<Service>();
    for (const auto& key : before.status.keys)
        if (!live.contains(key) && vias.label(key) == nullptr) service->status.keys.push_back(key);
    if (service->status.keys.empty()) return nullptr;
    service->status.key = service->status.keys.front();

    auto was = std::make_unique<model::VirtualService>(*before.status.config);
    was->servers.clear();
    was->sorry_server.reset();
    for (auto& ports : was->ports)
        ports.last_port = 0;  // other services may have got the ports of its range
    service->status.config = was.get();
    service->leaving = std::move(was);
    service->status.is_leaving = true;
    service->status.since = now;
    service->status.is_active = before.status.is_active;
    if (before.status.config->runs_on(model::Planes::ipvs)) service->status.sticky_pools = before.status.sticky_pools;
    service->status.late = before.status.late == Late::no ? Late::no : Late::closed;

    const auto timeout = drain_time(before.status, service->status);
    if (timeout > Duration{} && before.status.is_active && outlives_removal(*before.status.config))
        for (std::size_t i = 0; i < before.servers.size(); ++i)
            if (has_traffic(desired, before, i))
                add_leaving(now, *service, before.status.servers[i], before.servers[i], timeout);
    return service;
}

void Engine::Impl::leave_all(Time now, const Services& gone, const Keys& live, Changes& out) {
    for (const auto& service : gone) {
        forget(*service);
        drop_checks(*service, live);
        if (auto left = leave(now, *service, live)) add_to_leaving(now, std::move(left), out);
    }
}

// Drains the entries that the former lvsd has left and the configuration lacks. An entry with a firewall mark drains
// only if it belonged to a service: the others were via entries.
void Engine::Impl::leave_former(Time now, const Keys& live, Changes& out) {
    Keys left;
    for (const auto& key : former_owned)
        if (!live.contains(key) && !desired.contains(key) && seen.contains(key)) left.insert(key);
    if (left.empty()) return;

    std::map<ipvs::ServiceKey, const KnownService*> known;
    for (const auto& service : former_services)
        for (const auto& key : service.identity.keys)
            known.emplace(key, &service);

    for (const auto& key : left) {
        const auto* was = known.contains(key) ? known.at(key) : nullptr;
        if (was == nullptr && std::holds_alternative<ipvs::FwmarkKey>(key)) continue;
        auto service = found_service(now, key, seen.at(key), was);
        if (!service->servers.empty()) add_to_leaving(now, std::move(service), out);
    }
}

void Engine::Impl::add_to_leaving(Time now, std::unique_ptr<Service> service, Changes& out) {
    if (service->servers.empty()) {
        for (const auto& key : service->status.keys)
            selector().remove(key);
        return;
    }

    service->serial = next_serial++;
    selector().update_all(now, *service, out);
    settle(now, *service);
    leaving.push_back(std::move(service));
}

// Names are unique. A leaving service whose name is taken gets its address as a suffix: "web@TCP 192.0.2.10:80".
void Engine::Impl::name_leaving() {
    std::set<std::string> taken;
    for (auto& service : leaving) {
        const auto name = service->leaving->name;
        if (!name.contains('@') && !by_name.contains(name) && taken.insert(name).second) continue;
        auto renamed = std::make_shared<model::VirtualService>(*service->leaving);
        renamed->name = fmt::format("{}@{}", name.substr(0, name.find('@')), ipvs::to_string(service->status.key));

        service->status.config = renamed.get();
        service->leaving = std::move(renamed);
    }
}

}  // namespace lvs::engine
