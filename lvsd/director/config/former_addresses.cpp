// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/config/former_addresses.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace lvs::director {
namespace {

bool has_same_entry(const model::RealServer& a, const model::RealServer& b) {
    return a.srv == b.srv && (!a.srv.empty() || (a.host == b.host && a.address.port == b.address.port));
}

// `like` is a successor. Unlike `former`, it has the settings of the file, from before full NAT was resolved.
void add_former(model::VirtualService& service, const model::RealServer& former, model::RealServer like) {
    like.address = former.address;
    like.host = former.host;
    like.weight = former.weight;
    like.tier = former.tier;
    like.has_siblings = true;
    service.servers.push_back(std::move(like));
}

}  // namespace

// One service as the engine has it.
class FormerAddresses::Service {
public:
    Service(Time now, const engine::ServiceStatus& status) : now_(now), config_(*status.config) {
        for (const auto& server : status.servers)
            if (!server.is_leaving) servers_.emplace(server.address, &server);
    }

    [[nodiscard]] bool needs(const Endpoint& former, const Stay& stay) const {
        const auto& server = *servers_.at(former);
        if (now_ >= stay.deadline || server.state != engine::ServerState::up || !server.overrides.empty()) return false;
        return std::ranges::any_of(stay.successors, [this](const Endpoint& each) { return is_awaited(each); });
    }

    Stays add_to(model::VirtualService& next, const Stays& before) const {
        if (next.runs_on(model::Planes::layer7)) return add_to_pools(next, before);
        std::set<Endpoint> listed;
        for (const auto& server : next.servers)
            listed.insert(server.address);
        if (next.sorry_server) listed.insert(next.sorry_server->address);
        Stays out;
        for (const auto& former : config_.servers) {
            if (former.host.empty() || former.checks.empty() || listed.contains(former.address)) continue;
            const auto known = before.find(former.address);
            Stay stay{known != before.end() ? known->second.deadline : now_ + next.drain_timeout, {}};
            const model::RealServer* successor = nullptr;
            for (const auto& each : next.servers) {
                const bool is_new =
                    !servers_.contains(each.address) ||
                    (known != before.end() && std::ranges::count(known->second.successors, each.address) != 0);
                if (!is_new || !has_same_entry(each, former)) continue;
                stay.successors.push_back(each.address);
                successor = &each;
            }
            if (successor == nullptr || !needs(former.address, stay)) continue;
            add_former(next, former, *successor);
            out.emplace(former.address, std::move(stay));
        }
        return out;
    }

private:
    // Two names can have one address, so only a pool shows which server replaces which.
    Stays add_to_pools(model::VirtualService& next, const Stays& before) const {
        Stays out;
        for (std::size_t i = 0; i < std::min(next.pools.size(), config_.pools.size()); ++i) {
            const auto& had = config_.pools[i].servers;
            const auto has = next.pools[i].servers;
            const std::set<Endpoint> were_listed(had.begin(), had.end()), listed(has.begin(), has.end());
            for (const auto& former : had) {
                if (former.host.empty() || listed.contains(former)) continue;
                const auto known = before.contains(former) ? before.at(former) : Stay{now_ + next.drain_timeout, {}};
                Stay stay{known.deadline, {}};
                for (const auto& each : has) {
                    const bool is_new =
                        !were_listed.contains(each) || std::ranges::count(known.successors, each.endpoint()) != 0;
                    if (is_new && !each.host.empty()) stay.successors.push_back(each.endpoint());
                }
                if (!needs(former, stay) || !add_to_pool(next, next.pools[i], former)) continue;
                auto& all = out[former];
                all.deadline = stay.deadline;
                all.successors.insert(all.successors.end(), stay.successors.begin(), stay.successors.end());
            }
        }
        return out;
    }

    // False: the server has no checks, or `next` uses its address with other ones.
    bool add_to_pool(model::VirtualService& next, model::Pool& pool, model::PoolServer former) const {
        const auto& server = *std::ranges::find(config_.servers, former.endpoint(), &model::RealServer::address);
        if (server.checks.empty() || (next.sorry_server && next.sorry_server->address == server.address)) return false;
        const auto listed = std::ranges::find(next.servers, server.address, &model::RealServer::address);
        if (listed != next.servers.end()) {
            if (listed->checks != server.checks) return false;
            former.host = listed->host;
        } else {
            auto copy = server;
            copy.forward = next.servers.front().forward;  // as before full NAT was resolved
            copy.sources.clear();
            copy.has_siblings = true;
            next.servers.push_back(std::move(copy));
        }
        pool.servers.push_back(std::move(former));
        return true;
    }

    [[nodiscard]] bool is_awaited(const Endpoint& successor) const {
        const auto found = servers_.find(successor);
        if (found == servers_.end()) return true;
        const auto& server = *found->second;
        return server.overrides.empty() &&
               (server.state == engine::ServerState::starting || server.state == engine::ServerState::down);
    }

    Time now_;
    const model::VirtualService& config_;
    std::map<Endpoint, const engine::ServerStatus*> servers_;
};

void FormerAddresses::add_to(model::Config& next, Time now, const engine::Engine& engine) {
    auto before = std::exchange(services_, {});
    const auto has_name = [](const model::RealServer& server) { return !server.host.empty(); };
    for (auto& service : next.services) {
        const auto* status = engine.service(service.name);
        if (status == nullptr || service.select == model::Select::one ||
            std::ranges::none_of(service.servers, has_name))
            continue;
        auto stays = Service(now, *status).add_to(service, before[service.name]);
        if (!stays.empty()) services_.emplace(service.name, std::move(stays));
    }
}

bool FormerAddresses::has_needless(Time now, const engine::Engine& engine) const {
    for (const auto& [name, stays] : services_) {
        const Service service(now, *engine.service(name));
        for (const auto& [former, stay] : stays)
            if (!service.needs(former, stay)) return true;
    }
    return false;
}

}  // namespace lvs::director
