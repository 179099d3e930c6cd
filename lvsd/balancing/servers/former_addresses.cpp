// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/former_addresses.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <tuple>

namespace lvs::director {
namespace {

std::set<Endpoint> endpoints_of_entry(const model::RealServer& entry, const model::HostAddresses& known) {
    std::set<Endpoint> out;
    const auto found = known.find(host_key_of(entry));
    if (found == known.end()) return out;
    for (const auto& record : found->second)
        out.insert({record.address, entry.is_srv ? record.port : entry.address.port});
    return out;
}

// The servers of one service as the engine has them.
class RunningServers {
public:
    explicit RunningServers(const engine::ServiceStatus* status) : status_(status) {
        if (status == nullptr) return;
        for (const auto& server : status->servers)
            if (!server.is_leaving && !server.is_sorry) servers_.emplace(server.address, &server);
    }

    // Null: it is not up, or it has no host name.
    [[nodiscard]] const model::RealServer* serving(const Endpoint& address) const {
        if (!is_in(address, engine::ServerState::up)) return nullptr;
        const auto& server = *std::ranges::find(status_->config->servers, address, &model::RealServer::address);
        return server.host.empty() ? nullptr : &server;
    }

    // After a restart, the former server is `starting` until its check has a result again.
    [[nodiscard]] bool need(const FormerAddress& former) const {
        using State = engine::ServerState;
        if (!is_in(former.server, State::up) && !is_in(former.server, State::starting)) return false;
        return std::ranges::any_of(former.successors, [this](const Endpoint& each) {
            return !servers_.contains(each) || is_in(each, State::starting) || is_in(each, State::down);
        });
    }

private:
    [[nodiscard]] bool is_in(const Endpoint& address, engine::ServerState wanted) const {
        const auto found = servers_.find(address);
        return found != servers_.end() && found->second->state == wanted && found->second->overrides.empty();
    }

    const engine::ServiceStatus* status_;
    std::map<Endpoint, const engine::ServerStatus*> servers_;
};

// The addresses of one entry of the file, at the last resolution and now.
struct AddressChange {
    const model::RealServer& entry;
    std::set<Endpoint> had, has;

    void add_lost(std::vector<FormerAddress>& out, const RunningServers& running, Time deadline) const {
        for (const auto& address : had)
            if (const auto* server = has.contains(address) ? nullptr : running.serving(address))
                out.push_back({"", entry.host, entry.address.port, address, server->host, server->weight, server->tier,
                               server->has_siblings, deadline});
    }

    // Empty: the former address is back, or nothing replaces it.
    [[nodiscard]] std::set<Endpoint> successors_of(const FormerAddress& former) const {
        std::set<Endpoint> out;
        if (has.contains(former.server) || former.server.address.family() != entry.address.address.family()) return out;
        for (const auto& address : has)
            if (former.successors.contains(address) || (!had.empty() && !had.contains(address))) out.insert(address);
        return out;
    }
};

// The server comes last, so another entry with its address keeps its own settings.
void add_former(model::VirtualService& service, const model::RealServer& entry, const FormerAddress& former) {
    auto server = entry;
    server.address = former.server;
    server.has_siblings = true;
    if (former.had_siblings) server.cookie.clear();
    if (server.is_srv) {
        server.is_srv = false;
        server.srv = entry.host;
        server.host = former.target;
        server.weight = former.weight;
        server.tier = former.tier;
    }

    for (auto& pool : service.pools) {
        const auto found = std::ranges::find_if(pool.servers, [&entry](const model::PoolServer& each) {
            return each.host == entry.host && each.endpoint() == entry.address;
        });
        if (found == pool.servers.end()) continue;
        model::PoolServer member(server.address, server.host);
        member.checks = found->checks;
        member.weight = found->weight;
        member.upper_threshold = found->upper_threshold;
        member.tier = model::resolved_tier(*found, server.tier - entry.tier);
        pool.servers.push_back(std::move(member));
    }

    service.servers.push_back(std::move(server));
}

// The entries that can have former addresses.
std::vector<model::RealServer> checked_names(const model::VirtualService& service) {
    std::vector<model::RealServer> out;
    if (service.select == model::Select::one) return out;
    std::ranges::copy_if(service.servers, std::back_inserter(out),
                         [](const model::RealServer& each) { return !each.host.empty() && !each.checks.empty(); });
    return out;
}

}  // namespace

void FormerAddresses::add_to(model::Config& next, const model::HostAddresses& known, Time now,
                             const engine::Engine& engine, bool is_reload) {
    if (all_.empty() && known == known_) return;

    std::map<std::tuple<std::string, std::string, std::uint16_t>, std::vector<FormerAddress>> by_entry;
    for (const auto& former : std::exchange(all_, {}))
        by_entry[{former.service, former.name, former.port}].push_back(former);

    const auto& before = engine.config().services;
    const bool is_start = before.empty();
    const auto predecessors = model::predecessors(engine::identities_of(before), engine::identities_of(next.services));
    for (std::size_t i = 0; i < next.services.size(); ++i) {
        auto& service = next.services[i];
        const auto entries = checked_names(service);
        if (entries.empty() || (!is_start && !predecessors[i])) continue;

        const auto& former_name = is_start ? service.name : before[*predecessors[i]].name;
        const RunningServers running(engine.service(former_name));
        for (const auto& entry : entries) {
            const AddressChange change{entry, endpoints_of_entry(entry, known_), endpoints_of_entry(entry, known)};
            auto& candidates = by_entry[{former_name, entry.host, entry.address.port}];
            if (!is_reload || entry.resolve == model::Resolve::follow)
                change.add_lost(candidates, running, now + service.drain_timeout);

            for (auto former : candidates) {
                former.service = service.name;
                former.successors = change.successors_of(former);
                const bool is_needed = is_start ? !former.successors.empty() : running.need(former);
                const bool is_sorry = service.sorry_server && service.sorry_server->address == former.server;
                if (!is_needed || is_sorry || now >= former.deadline) continue;
                add_former(service, entry, former);
                all_.push_back(std::move(former));
            }
        }
    }
    known_ = known;
}

bool FormerAddresses::has_needless(Time now, const engine::Engine& engine) const {
    for (auto each = all_.begin(); each != all_.end();) {
        const auto& service = each->service;
        const RunningServers running(engine.service(service));
        for (; each != all_.end() && each->service == service; ++each)
            if (now >= each->deadline || !running.need(*each)) return true;
    }
    return false;
}

}  // namespace lvs::director
