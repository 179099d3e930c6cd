// SPDX-License-Identifier: GPL-2.0-or-later
//
// Applies a new configuration. Unchanged services are not touched.
#include <algorithm>
#include <utility>

#include "lvsd/engine/convert.hpp"
#include "lvsd/engine/impl.hpp"
#include "lvsd/model/late_binding.hpp"

namespace lvs::engine {
namespace {

Endpoint check_target(const model::Check& check, const Endpoint& server) {
    return {check.address.value_or(server.address), check.port.value_or(server.port)};
}

// A removed server with traffic stays in the table until it has drained. A ready server that does not serve, such as a
// server that is ejected or one of a tier that is no longer needed, can still have connections.
bool has_traffic(const ServerStatus& status, const Server& server) {
    if (server.is_back && server.eligibility == Eligibility::unknown) return true;
    return server.serves || is_draining(status, server) ||
           (server.eligibility == Eligibility::ready && !status.is_sorry);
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
    left.overrides = {};
    left.asked_percent.reset();
    auto& kept = service.servers.emplace_back(server);
    if (!is_draining(status, server)) begin_drain(now, left, kept, now + timeout);
    if (!left.drain->deadline) left.drain->deadline = now + timeout;
    kept.serves = false;
    kept.failures = {};
    kept.ramp_since.reset();
    service.status.servers.push_back(std::move(left));
}

// A server that becomes the sorry server keeps its connections as long as a removed one. An override has priority.
void drain_sorry(Time now, Service& service, Duration timeout) {
    auto& status = service.status.servers[*service.sorry];
    if (!status.overrides.admin) begin_drain(now, status, service.servers[*service.sorry], now + timeout);
}

// lvsd-proxy keeps the connections of removed servers by itself.
Duration drain_time(const ServiceStatus& before, const ServiceStatus& after) {
    return before.uses_ipvs() && after.uses_ipvs() ? after.config->drain_timeout : Duration{};
}

// Drains servers that are in the kernel's entry but not in the configuration. The previous lvsd may have been draining
// them.
void drain_remains(Time now, Service& service, const ipvs::Table& kernel) {
    const auto& status = service.status;
    const auto entry = kernel.find(status.key), last = kernel.find(status.keys.back());
    const auto timeout = drain_time(status, status);
    if (entry == kernel.end() || timeout == Duration{}) return;
    auto remains = entry->second.dests;
    if (service.sorry) {
        const auto sorry = remains.find(dest_key(status.key, status.servers[*service.sorry]));
        if (sorry != remains.end() && sorry->second.settings.weight == 0) drain_sorry(now, service, timeout);
    }
    for (const auto& server : status.servers)
        remains.erase(dest_key(status.key, server));
    for (const auto& [key, dest] : remains) {
        if (last == entry && dest.active_connections + dest.inactive_connections == 0) continue;
        ServerStatus left;
        left.address = key.address;
        left.state = ServerState::draining;
        left.since = now;
        left.forward = dest.settings.forward;
        left.follows_port = last != kernel.end() && !last->second.dests.contains(key);
        Server server;
        server.dest = dest.settings;
        add_leaving(now, service, left, server, timeout);
    }
}

const model::RealServer& server_at(const model::VirtualService& service, std::size_t index) {
    return index < service.servers.size() ? service.servers[index] : *service.sorry_server;
}

std::set<ipvs::ServiceKey> keys_of(const model::Config& config) {
    std::set<ipvs::ServiceKey> out;
    for (const auto& service : config.services)
        for (auto& key : service_keys(service))
            out.insert(out.end(), key);  // often they are in order
    return out;
}

// `check_mark` is a global setting, but changing it changes every service that has via checks.
bool is_unchanged(const model::VirtualService& before, const model::VirtualService& after, bool same_marks) {
    return before == after && (same_marks || !has_via(after));
}

}  // namespace

// ---- finding the previous services ------------------------------------------------------------------------

Engine::Impl::Former Engine::Impl::former(const model::Config& next) const {
    if (services.empty()) return {};
    std::set<std::string_view> names;
    for (const auto& service : next.services)
        names.insert(service.name);
    Former out;
    for (std::size_t i = 0; i < services.size(); ++i) {
        const auto& status = services[i]->status;
        if (names.contains(status.config->name))
            out.by_name.emplace(status.config->name, i);
        else
            for (const auto& key : status.keys)
                out.by_key.emplace(key, i);
    }
    return out;
}

// By name; a service that only changed its name is found by its key.
std::optional<std::size_t> Engine::Impl::find_former(const Former& former, const model::VirtualService& of) const {
    if (const auto found = former.by_name.find(of.name); found != former.by_name.end()) return found->second;
    const auto found = former.by_key.find(service_keys(of).front());
    return found == former.by_key.end() ? std::nullopt : std::optional(found->second);
}

bool Engine::Impl::is_active(const model::VirtualService& of) const {
    if (of.active == model::Active::always) return true;
    const auto role = roles.find({of.router, of.family});
    return role != roles.end() && role->second;
}

Late Engine::Impl::late_of(const model::VirtualService& of, Late before) const {
    const auto support = late_support.find(of.family);
    if (!of.is_proxied() || support == late_support.end() || support->second == LateBindingSupport::none)
        return Late::no;
    const bool is_asked = of.late_binding == model::LateBindingMode::on;
    const auto needed = is_asked ? LateBindingSupport::when_asked : LateBindingSupport::all;
    if (support->second >= needed && model::may_bind_late(of) &&
        (is_asked || model::is_likely_gateway(config, of, own_addresses)))
        return Late::open;
    const auto left = seen.find(service_keys(of).front());  // the entry that the previous lvsd left
    const bool was_late =
        before != Late::no || (left != seen.end() && (left->second.settings.flags & ipvs::kLate) != 0);
    return was_late ? Late::closed : Late::no;
}

bool Engine::Impl::was_in_use(const ipvs::ServiceKey& key, const Endpoint& server) const {
    const auto service = seen.find(key);
    if (service == seen.end()) return false;
    const auto dest = service->second.dests.find({server});
    return dest != service->second.dests.end() && dest->second.settings.weight > 0;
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
    status.state = is_sorry ? ServerState::standby : of.checks.empty() ? ServerState::up : ServerState::starting;
    Server server;
    server.dest = dest_settings(of, 0);
    server.needs_any = of.require == model::Require::any;
    server.is_first = is_first;
    server.in_use = !is_sorry && was_in_use(service.status.key, of.address);
    server.is_back = !is_sorry && is_in_table(desired, service.status, status);
    const auto position = service.servers.size();
    service.index.emplace(of.address, position);
    service.servers.push_back(std::move(server));
    service.status.servers.push_back(std::move(status));
    if (is_sorry) service.sorry = position;
    const auto given = overrides.find({service.status.config->name, of.address});
    if (given != overrides.end())
        take_overrides(now, service.status.servers.back(), service.servers.back(), given->second);
}

std::unique_ptr<Service> Engine::Impl::build(Time now, const model::VirtualService& of, const Service* before) const {
    auto service = std::make_unique<Service>();
    service->status.config = &of;
    service->status.keys = service_keys(of);
    service->status.key = service->status.keys.front();
    service->status.since = now;
    service->status.is_active = is_active(of);
    service->status.late = late_of(of, before == nullptr ? Late::no : before->status.late);
    service->configured = of.servers.size();
    const auto all = of.servers.size() + (of.sorry_server ? 1 : 0);
    service->servers.reserve(all);
    service->status.servers.reserve(all);
    for (const auto& server : of.servers)
        add_server(now, *service, server, false);
    if (of.sorry_server) add_server(now, *service, *of.sorry_server, true);
    before != nullptr ? take_over(now, *service, *before) : drain_remains(now, *service, seen);
    return service;
}

void Engine::Impl::take_over(Time now, Service& service, const Service& before) const {
    const auto timeout = drain_time(before.status, service.status);
    service.status.state = before.status.state;
    service.status.since = before.status.since;
    service.mode = before.mode;
    service.revived = before.revived;
    const auto& keys = service.status.keys;
    const bool shares_key = std::ranges::find_first_of(keys, before.status.keys) != keys.end();
    for (std::size_t i = 0; i < before.servers.size(); ++i) {
        const auto& old_status = before.status.servers[i];
        const auto found = service.index.find(old_status.address);
        const bool stays = found != service.index.end() && !old_status.is_leaving &&
                           service.status.servers[found->second].is_sorry == old_status.is_sorry;
        if (!stays) {
            if (!shares_key || timeout <= Duration{} || !has_traffic(old_status, before.servers[i])) continue;
            if (found == service.index.end())
                add_leaving(now, service, old_status, before.servers[i], timeout);
            else if (service.sorry == found->second)
                drain_sorry(now, service, timeout);
            continue;
        }
        auto& status = service.status.servers[found->second];
        auto& server = service.servers[found->second];
        auto fresh = std::exchange(server, before.servers[i]);
        server.failures.ejection.reset();  // the reload may have changed its checks
        server.dest = fresh.dest;
        server.needs_any = fresh.needs_any;
        status.state = old_status.state;
        status.reason = old_status.reason;
        status.since = old_status.since;
        status.drain = old_status.drain;
        if (server.serves) ++service.sums.serving;
    }
}

// Keeps a service that was removed from the configuration while its servers drain, for the keys no other service uses.
std::unique_ptr<Service> Engine::Impl::leave(Time now, const Service& before, const Keys& live) const {
    auto service = std::make_unique<Service>();
    auto was = std::make_unique<model::VirtualService>(*before.status.config);
    was->servers.clear();
    was->sorry_server.reset();
    service->status.config = was.get();
    service->leaving = std::move(was);
    service->status.is_leaving = true;
    service->status.since = now;
    service->status.is_active = before.status.is_active;
    service->status.late = before.status.late == Late::no ? Late::no : Late::closed;
    for (const auto& key : before.status.keys)
        if (!live.contains(key) && vias.label(key) == nullptr) service->status.keys.push_back(key);
    if (service->status.keys.empty()) return nullptr;
    service->status.key = service->status.keys.front();
    const auto timeout = drain_time(before.status, service->status);
    if (timeout > Duration{} && before.status.is_active)
        for (std::size_t i = 0; i < before.servers.size(); ++i)
            if (has_traffic(before.status.servers[i], before.servers[i]))
                add_leaving(now, *service, before.status.servers[i], before.servers[i], timeout);
    return service;
}

// ---- checks -----------------------------------------------------------------------------------------------

// Moves address and port into `target`, so checks compare equal whether they set these or take them from the server.
CheckSlot Engine::Impl::slot_for(const model::RealServer& server, const model::Check& check,
                                 const std::optional<ViaEntry>& via) {
    CheckSlot out;
    out.wanted.check = check;
    out.wanted.check.address.reset();
    out.wanted.check.port.reset();
    out.wanted.target = via ? via->target : check_target(check, server.address);
    if (via) out.via = via->key;
    return out;
}

CheckId Engine::Impl::intern(const model::VirtualService& of, const model::RealServer& server,
                             const model::Check& check) {
    const auto via = via_of(config.global.check_mark, of, server, check);
    const auto via_mark = via ? std::optional(enter(*via)) : std::nullopt;
    auto slot = slot_for(server, check, via);
    const auto known = by_check.find(&slot);
    const auto id = known != by_check.end() ? (*known)->wanted.id : CheckId{next_id};
    if (known == by_check.end()) {
        ++next_id;
        slot.wanted.id = id;
        ++unknown_checks;
        if (via) vias.use(via->key);
        by_check.insert(&slots.emplace(id, std::move(slot)).first->second);
    }
    slots.at(id).wanted.via_mark = via_mark;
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

void Engine::Impl::intern_checks(Service& service) {
    const auto& of = *service.status.config;
    for (std::size_t i = 0; i < of.servers.size() + (of.sorry_server ? 1 : 0); ++i) {
        const auto& server = server_at(of, i);
        for (const auto& check : server.checks) {
            const auto id = intern(of, server, check);
            service.status.servers[i].checks.push_back(id);
            slots.at(id).users.emplace(std::pair(service.serial, i), &service);
        }
    }
}

void Engine::Impl::drop_checks(Service& service) {
    for (std::size_t i = 0; i < service.servers.size(); ++i)
        for (const auto id : service.status.servers[i].checks)
            slots.at(id).users.erase({service.serial, i});
}

// Removes the checks that no server uses. The others keep their id and state.
void Engine::Impl::purge_checks(const Keys& live) {
    std::erase_if(by_check, [](const auto* slot) { return slot->users.empty(); });
    std::erase_if(slots, [this, &live](const auto& entry) {
        const bool goes = entry.second.users.empty();
        if (goes && entry.second.state == Health::unknown) --unknown_checks;
        if (goes && entry.second.via) leave_via(*entry.second.via, live);
        return goes;
    });
}

// ---- the reload -------------------------------------------------------------------------------------------

void Engine::Impl::replace(Time now, std::unique_ptr<Service> service, Changes& out) {
    service->serial = next_serial++;
    intern_checks(*service);
    ServerSelector(slots, desired, &dirty).update_all(now, *service, out);
    settle(now, *service);
    services.push_back(std::move(service));
}

void Engine::Impl::configure(Time now, model::Config next, Changes& out) {
    const auto before = std::exchange(config, std::move(next));  // kept until the end: old services point into it
    const bool same_marks = before.global.check_mark == config.global.check_mark;
    const auto known = former(config);
    const auto live = keys_of(config);
    // Addresses that are in the configuration again are no longer leaving.
    std::erase_if(leaving, [&](const auto& service) {
        auto& keys = service->status.keys;
        std::erase_if(keys, [&live](const auto& key) { return live.contains(key); });
        if (keys.empty())
            forget(*service);
        else
            service->status.key = keys.front();
        return keys.empty();
    });
    auto old = std::exchange(services, {});
    services.reserve(config.services.size());
    Services gone;
    for (const auto& of : config.services) {
        const auto position =
            known.by_name.contains(of.name) || !known.by_key.empty() ? find_former(known, of) : std::nullopt;
        auto* former_service = position ? old[*position].get() : nullptr;
        if (former_service != nullptr && is_unchanged(*former_service->status.config, of, same_marks) &&
            late_of(of, former_service->status.late) == former_service->status.late) {
            former_service->status.config = &of;
            services.push_back(std::move(old[*position]));
            continue;
        }
        if (former_service != nullptr && former_service->status.config->name != of.name)
            move_overrides(former_service->status.config->name, of.name, out);
        replace(now, build(now, of, former_service), out);
        if (former_service != nullptr) {
            forget(*former_service);
            gone.push_back(std::move(old[*position]));
        }
    }
    for (auto& service : old)
        if (service) {
            forget(*service);
            gone.push_back(std::move(service));
        }
    leave_all(now, gone, live, out);
    by_name.clear();
    for (auto& service : services)
        by_name.emplace(service->status.config->name, service.get());
    is_first = false;
    by_key.clear();
    seen.clear();  // the kernel's initial table matters only for the first configuration
}

void Engine::Impl::leave_all(Time now, const Services& gone, const Keys& live, Changes& out) {
    for (const auto& service : gone) {
        drop_checks(*service);
        auto left = leave(now, *service, live);
        if (left == nullptr) continue;
        if (left->servers.empty()) {
            for (const auto& key : left->status.keys)
                ServerSelector(slots, desired, &dirty).remove(key);
            continue;
        }
        left->serial = next_serial++;
        ServerSelector(slots, desired, &dirty).update_all(now, *left, out);
        settle(now, *left);
        leaving.push_back(std::move(left));
    }
    if (!gone.empty()) purge_checks(live);
}

}  // namespace lvs::engine
