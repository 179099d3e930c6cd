// SPDX-License-Identifier: GPL-2.0-or-later
//
// A Balancer whose sockets are strings. Servers accept at once, and every peer reads all unless it is `stalled`.
#pragma once

#include <deque>

#include "lvsd/proxy/balancer.hpp"
#include "lvsd/proxy/io/mapping.hpp"

namespace lvs::proxy {

// A route with a pool of its own.
struct TestRoute {
    model::RouteMatch match{};
    std::vector<Member> servers{};
    model::RouteAction action{};
    model::PathChange path{};
    model::Rules rules{};
    model::RouteSettings settings{};
    Scheduling scheduling{};
    std::string name{};
};

inline ServiceConfig config_with(Mode mode, std::vector<TestRoute> given, model::ProxySettings settings = {}) {
    std::vector<Route> routes;
    std::vector<PoolConfig> pools;
    for (auto& each : given) {
        if (auto* to = std::get_if<model::ToPool>(&each.action)) {
            to->pool = static_cast<std::uint32_t>(pools.size());
            pools.push_back(
                {.id = to->pool, .part = pool_key(each.name), .scheduling = each.scheduling, .servers = each.servers});
        }
        routes.push_back({each.match, each.action, each.path, each.rules, each.settings, each.name});
    }
    return {mode, routes, pools, std::move(settings)};
}

class Rig {
public:
    struct Peer {
        Connection* connection = nullptr;  // null: the proxy has closed
        std::string received{};
        Connection::Ending ending = Connection::Ending::none;
        bool is_stalled = false;
        std::string take() { return std::exchange(received, {}); }
    };
    inline static const Endpoint kListener{IpAddress::from_v4(0xc000020a), 80};

    explicit Rig(ServiceConfig config) {
        service->addresses = {kListener};
        service->config = std::make_shared<ServiceConfig>(std::move(config));
        balancer.set_time(now);
    }
    Peer& connect(const IpAddress& from = IpAddress::from_v4(0xc0000207)) {
        auto& client = balancer.accept(service, {from, 1000}, kListener, kListener, false);
        auto& peer = add(client);
        if (balancer.admit(client)) balancer.on_open(client, false);
        run();
        return peer;
    }
    // False: the proxy does not read.
    bool send(Peer& peer, std::string_view bytes) {
        const bool reads = peer.connection != nullptr && balancer.wants_input(*peer.connection);
        if (reads) balancer.on_received(*peer.connection, bytes);
        run();
        return reads;
    }
    void close(Peer& peer, std::size_t unacknowledged = 0) {
        balancer.on_input_end(*peer.connection, unacknowledged);
        run();
    }
    void reset(Peer& peer) {
        balancer.on_failed(*peer.connection, "reset", true);
        run();
    }
    void pass(Duration time) {
        balancer.set_time(now += time);
        balancer.on_second();
        run();
    }
    // Lets the clients of a pool without a server wait in vain.
    void pass_outage() {
        balancer.set_time(now += PoolConfig().queue_timeout);
        balancer.serve_queue();
        run();
    }
    void run() {
        while (auto* connection = balancer.next_ready()) {
            if (connection->socket < 0) dial(static_cast<ServerConnection&>(*connection));
            auto& peer = peers_[static_cast<std::size_t>(connection->socket)];
            balancer.advance(*connection);
            if (const auto bytes = connection->output().rest();
                !bytes.empty() && !peer.is_stalled && connection->forced == Connection::Ending::none) {
                peer.received += bytes;
                balancer.on_sent(*connection, bytes.size());
            }
            peer.ending = Balancer::ending(*connection);
            if (peer.ending >= Connection::Ending::close) balancer.remove(*std::exchange(peer.connection, nullptr));
        }
    }

    Time now = Time(std::chrono::hours(1));
    Mapping memory = map_memory();
    Balancer balancer{*memory, 0, 1000};
    std::shared_ptr<ServiceState> service = std::make_shared<ServiceState>();
    std::vector<Peer*> servers;  // every connection that the proxy has opened
    bool refuses = false;        // servers refuse connections

private:
    Peer& add(Connection& connection) {
        connection.socket = static_cast<int>(peers_.size());
        return peers_.emplace_back(Peer{&connection});
    }
    void dial(ServerConnection& server) {
        servers.push_back(&add(server));
        refuses ? balancer.on_failed(server, "refused", false) : balancer.on_connected(server);
    }
    std::deque<Peer> peers_;
};

}  // namespace lvs::proxy
