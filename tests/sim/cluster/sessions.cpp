// SPDX-License-Identifier: GPL-2.0-or-later
//
// Connections with `forward = "proxy"`. The slots are real; a session ends when the deadline of its slot has passed.
#include <algorithm>

#include "lvsd/balancing/engine/convert.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

void World::open_sessions(Host& host) {
    for (const auto& [id, service] : host.daemon->worker().services())
        if (service->config->mode == proxy::Mode::tcp && host.sessions.size() < 30)
            for (const auto& member : service->config->pools.front()->config().servers) {
                if (member.weight == 0) continue;
                std::vector<ipvs::ServiceKey> keys;
                for (const auto& address : service->addresses)
                    keys.emplace_back(ipvs::AddressKey{ipvs::Protocol::tcp, address});
                host.sessions.push_back({keys, member.address, member.slots.own});
                ++host.memory->cells[0][member.slots.own].requests;
            }
}

// A session stays protected while its server is a plain member of a service that has all its former addresses.
void World::follow_sessions(Host& host) {
    for (auto& session : host.sessions) {
        const auto [service, server] =
            find_server(*host.daemon->desired().config, session.keys.front(), session.server);
        session.is_protected &= server != nullptr && service->runs_on(model::Planes::tcp) &&
                                service->active == model::Active::always && service->select == model::Select::all &&
                                (!service->sorry_server || &*service->sorry_server != server);
        if (!session.is_protected) continue;
        auto keys = engine::service_keys(*service);
        session.may_be_removed |= service->on_failure == model::OnFailure::remove;
        session.is_protected =
            std::ranges::all_of(session.keys,
                                [&keys](const auto& key) { return std::ranges::count(keys, key) != 0; }) &&
            std::ranges::count(server->checks, model::Health::down, &model::Check::start) == 0;
        session.keys = std::move(keys);
    }
}

// No reload, restart or drain cuts the session of a healthy server.
void World::end_sessions(Host& host, bool all) {
    std::erase_if(host.sessions, [&](const Session& session) {
        if (!all && host.memory->slots[session.slot].deadline.load() > now) return false;
        const auto& address = session.server.address;
        if (!all && session.is_protected && !cuttable_.contains(address) &&
            !(session.may_be_removed && (disturbed_.contains(address) || had_dns_fault_)))
            fail(host, "lvsd-proxy cuts a session with " + to_string(session.server));
        --host.memory->cells[0][session.slot].requests;
        return true;
    });
}

// A server that is taken out has no session, not even one from before a restart. The status counts all others.
void World::check_sessions(Host& host) {
    if (host.sessions.empty()) return;
    const auto status = host.daemon->status();
    const auto& services = host.daemon->desired().config->services;
    for (const auto& session : host.sessions) {
        if (!session.is_protected) continue;
        const auto* service = find_server(*host.daemon->desired().config, session.keys.front(), session.server).first;
        const auto& servers = status.services.at(static_cast<std::size_t>(service - services.data())).servers;
        const auto& shown = *std::ranges::find(servers, session.server, &status::Server::address);
        const bool is_out = !shown.overrides.empty() && shown.overrides.front().kind != status::OverrideKind::weight;

        // A server that returns is shown as down after one failed run. Its sessions end only with the verdict.
        const auto& overrides = host.daemon->desired().handoff->overrides;
        const auto own = overrides.find({service->name, session.server});
        const bool returns = own != overrides.end() && own->second.returned;
        const bool has_ended =
            (shown.state == status::ServerState::down && !returns) || shown.state == status::ServerState::drained;
        if (has_ended && shown.effective_weight == 0 && (is_out || service->on_failure == model::OnFailure::remove))
            fail(host, fmt::format("a session outlives its server {}, which is {}: {}", to_string(session.server),
                                   to_string(shown.state), shown.reason));
        if (host.daemon->count_requests(service->name, proxy::stats_key(session.server)).active == 0)
            fail(host, "nobody counts a session with " + to_string(session.server));
    }
}

}  // namespace lvs::sim
