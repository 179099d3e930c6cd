// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-proxy with one worker. The commands, their bytes, the slots and the Balancer are real; the sockets are not.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/director/driver.hpp"
#include "lvsd/proxy/balancer.hpp"
#include "lvsd/proxy/service_updates.hpp"

namespace lvs::sim {

class World;
struct Host;

void add_special_routes(model::VirtualService& service);  // routes.cpp

class Proxy final {
public:
    Proxy(World& world, Host& host) : world_(world), host_(host) {}

    void reconcile_proxy(const std::vector<proxy::Service>& desired);
    void replace_servers(proxy::Service service);
    void update_pools(const std::vector<proxy::Service>& desired, const proxy::PoolChanges& changes);
    void reconcile_acme(const std::vector<director::AcmeJob>& jobs);
    void detach_proxy() { is_detached_ = true; }
    void stop_proxy();
    void kill_former_proxies();

    struct Outcome {
        bool is_accepted = false;  // the worker has the listening socket
        bool is_queued = false;
        std::optional<Endpoint> server{};  // it has got the request
        std::string response{};            // from lvsd-proxy itself
    };
    // A new client sends one request, and leaves.
    [[nodiscard]] Outcome request(const Endpoint& address, const std::string& path);
    [[nodiscard]] bool listens_on(const Endpoint& address) const { return listening_.contains(address); }
    [[nodiscard]] std::uint64_t count(const std::string& service, std::uint64_t server) const;
    using Services = std::map<std::uint32_t, std::shared_ptr<proxy::ServiceState>>;  // by id
    [[nodiscard]] const Services& services() const { return services_; }

    // blocks.cpp
    void reconcile_blocks(const ipvs::BlockedClients& blocked);
    void remove_blocks();
    void carry_out(const director::CountClients& count);

    // moves.cpp
    void set_moves(const proxy::Moves& moves);
    [[nodiscard]] proxy::OpenConnections open_connections() const;
    [[nodiscard]] std::vector<IpAddress> addresses_with_clients(const model::VirtualRouter& router) const;

private:
    void deliver(const proxy::SentServices::Messages& messages);
    std::optional<Endpoint> serve_connections();

    World& world_;
    Host& host_;
    bool is_detached_ = false;
    std::uint32_t clients_ = 0;
    Time configured_{};
    std::map<Endpoint, Time> last_client_ends_;  // for each port of a move
    // lvsd's end.
    std::optional<proxy::SlotTable> slots_;
    std::set<Endpoint> listening_;
    proxy::SentServices sent_;
    // The worker.
    Services services_;
    std::optional<proxy::Balancer> balancer_;
};

}  // namespace lvs::sim
