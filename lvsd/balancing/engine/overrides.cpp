// SPDX-License-Identifier: GPL-2.0-or-later
//
// Overrides set by operators.
#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

template <class Fits>
const model::RealServer* find_real_server(const model::VirtualService& service, Fits fits) {
    const auto found = std::ranges::find_if(service.servers, fits);
    if (found != service.servers.end()) return &*found;
    return service.sorry_server && fits(*service.sorry_server) ? &*service.sorry_server : nullptr;
}

bool has_address(const model::VirtualService& service, const Endpoint& address) {
    return find_real_server(service, [&address](const auto& server) { return server.address == address; }) != nullptr;
}

// The server's address in `service`: that of its host name if the service has this name, or else the same as before. A
// server that follows the ports has the first of them. Updates the host name in `value`.
Endpoint follow_host(const model::VirtualService& service, const Endpoint& address, Overrides& value) {
    const auto has_port = [&address](const model::RealServer& server) {
        return server.follows_port || server.address.port == address.port;
    };
    const auto has_name = [&](const model::RealServer& server) {
        return !value.host.empty() && server.own_host() == value.host && has_port(server) &&
               server.address.address.family() == address.address.family();
    };
    if (const auto* named = find_real_server(service, has_name)) return named->address;

    const auto is_same = [&](const model::RealServer& server) { return server.address == address; };
    const auto follows = [&](const model::RealServer& server) {
        return server.follows_port && server.address.address == address.address;
    };
    const auto* same = find_real_server(service, is_same);
    if (same == nullptr) same = find_real_server(service, follows);
    if (same == nullptr) return address;

    value.host = same->own_host();
    return same->address;
}

}  // namespace

// A running drain continues if only its deadline changes.
void take_overrides(Time now, ServerStatus& status, Server& server, const Overrides& value) {
    const bool drained_before = status.overrides.admin && status.drain;
    status.overrides = value;
    if (!value.admin && !drained_before) return;  // a reload can drain the sorry server without an override
    if (!value.admin)
        end_drain(status, server);
    else if (!drained_before)
        begin_drain(now, status, server, value.admin->deadline);
    else
        status.drain->deadline = value.admin->deadline;
}

void Engine::Impl::note_expiry(const ServerId& server, const Overrides& value, bool is_there) {
    const auto note = [&](const auto& one) {
        if (!one || !one->expires) return;
        if (is_there)
            expiries.emplace(*one->expires, server);
        else
            expiries.erase({*one->expires, server});
    };
    note(value.admin);
    note(value.weight);
}

void Engine::Impl::note_overrides(const ServerId& server, Overrides value) {
    if (const auto old = overrides.find(server); old != overrides.end()) {
        note_expiry(server, old->second, false);
        overrides.erase(old);
    }
    note_expiry(server, value, true);
    if (!value.empty()) overrides.emplace(server, std::move(value));
}

void Engine::Impl::set_overrides(Time now, const ServerId& server, Overrides value, Changes& out) {
    if (const auto named = by_name.find(server.first); named != by_name.end() && value.host.empty())
        (void)follow_host(*named->second->status.config, server.second, value);
    begin_return(now, server, value);
    note_overrides(server, std::move(value));
    ++generation;
    apply_overrides(now, server, out);
}

// Call this before the new services are built: their servers then take their overrides.
std::set<std::string> Engine::Impl::move_overrides(const Successors& successors, Changes& out) {
    OverrideMap moved, stayed;
    for (auto [id, value] : std::exchange(overrides, {})) {
        const auto successor = successors.find(id.first);
        if (successor != successors.end() && successor->second == nullptr) {
            if (value.admin) out.emplace_back(OverrideEnded{id, "draining", false});
            if (value.weight) out.emplace_back(OverrideEnded{id, "weight", false});
            continue;
        }

        auto next = id;
        if (successor != successors.end())
            next = {successor->second->name, follow_host(*successor->second, id.second, value)};
        // Two services that swap their addresses keep their names and their servers.
        if (next.first != id.first && !has_address(*successor->second, next.second)) {
            const auto namesake = std::ranges::find(config.services, id.first, &model::VirtualService::name);
            if (namesake != config.services.end() && has_address(*namesake, id.second)) next = id;
        }

        if (next != id) out.emplace_back(OverrideMoved{next, id});
        auto& destination = next != id ? moved : stayed;
        destination.emplace(std::move(next), std::move(value));
    }

    std::set<std::string> receivers;
    for (const auto& [id, value] : moved)
        receivers.insert(id.first);

    moved.merge(stayed);  // a server that moves onto an address takes the place of an older override there
    expiries.clear();
    for (auto& [id, value] : moved)
        note_overrides(id, std::move(value));
    return receivers;
}

void Engine::Impl::apply_overrides(Time now, const ServerId& id, Changes& out) {
    const auto [service, index] = find_server(id);
    if (service == nullptr) return;

    const auto given = overrides.find(id);
    auto& status = service->status.servers[index];
    auto& server = service->servers[index];
    const bool was_draining = is_draining(status, server);
    take_overrides(now, status, server, given == overrides.end() ? Overrides{} : given->second);

    // An idle sorry server has no entry, so the end of its override would cut its last connections.
    const auto timeout = drain_time(service->status, service->status);
    if (status.is_sorry && was_draining && !status.drain && timeout > Duration{}) drain_sorry(now, *service, timeout);

    selector().update_all(now, *service, out);
    settle(now, *service);
}

void Engine::Impl::expire_overrides(Time now, Changes& out) {
    while (!expiries.empty() && expiries.begin()->first <= now) {
        const auto server = expiries.begin()->second;
        auto value = overrides.at(server);
        if (value.admin && value.admin->expires && *value.admin->expires <= now) {
            out.emplace_back(OverrideEnded{server, "draining"});
            value.admin.reset();
        }
        if (value.weight && value.weight->expires && *value.weight->expires <= now) {
            out.emplace_back(OverrideEnded{server, "weight"});
            value.weight.reset();
        }
        set_overrides(now, server, std::move(value), out);
    }
}

}  // namespace lvs::engine
