// SPDX-License-Identifier: GPL-2.0-or-later
//
// The choice of a server in a pool, and pools under overload.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy {
namespace {

using namespace std::chrono_literals;

struct Pools : testing::Test, Rig {
    static Endpoint at(std::uint16_t port) { return {IpAddress::from_v4(0x0a000001), port}; }
    static Member limited(std::uint16_t port, std::uint32_t weight = 1) { return {at(port), weight, 1, {port}}; }

    Pools() : Rig(config_with(Mode::http, {})) { memory->used_rows = 1; }
    // The path /N leads to pool N. Another `first_id` renames the pools.
    void reload(const std::vector<std::vector<Member>>& all, std::uint64_t first_id = 0) {
        std::vector<Route> routes;
        std::vector<PoolConfig> pools;
        for (std::uint32_t i = 0; i < all.size(); ++i) {
            routes.push_back({{.paths = {fmt::format("/{}", i)}}, model::ToPool{i}});
            pools.push_back({.id = first_id + i, .servers = all[i]});
        }
        service->config = std::make_shared<ServiceConfig>(Mode::http, routes, pools, model::ProxySettings(), "",
                                                          service->config.get());
    }
    Pool& pool() { return *service->config->pools.front(); }
    int choose(const std::vector<Endpoint>& avoided = {}) {
        const auto* chosen = pool().scheduler().choose(*memory, {}, avoided);
        return chosen == nullptr ? 0 : chosen->address.port;
    }
    Peer& ask(int path = 0, std::string_view more = "") {
        balancer.set_time(now += 1us);
        auto& client = connect();
        send(client, fmt::format("GET /{} HTTP/1.1\r\nHost: a\r\n{}\r\n", path, more));
        return client;
    }
    // The servers answer until no request is left. Returns the port and the path of each request.
    std::string answer_all() {
        std::string out;
        for (std::size_t i = 0; i < servers.size(); ++i) {
            auto& server = *servers[i];
            if (server.received.empty()) continue;
            out += fmt::format("{}{}", static_cast<ServerConnection*>(server.connection)->address.port,
                               server.take().substr(4, 3));
            send(server, "HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n");
            balancer.serve_queue();
            run();
        }
        return out;
    }
    const Counts& queue_counts() { return service->counts[pool_key("")]; }
};

TEST_F(Pools, GiveEachServerItsShareWithoutBurstsWhileTheRoutesChange) {
    std::map<int, int> count;
    int in_a_row = 0, last = 0;
    for (std::uint32_t i = 0; i < 80; ++i) {
        reload({{{at(1), 5}, {at(2), 1}, {at(3), 0}, {at(4), 2}}, {{at(5), i % 2}}});
        const int port = choose();
        ++count[port];
        in_a_row = port == last ? in_a_row + 1 : 1;
        last = port;
        EXPECT_LE(in_a_row, 3);
    }
    EXPECT_EQ(count, (std::map<int, int>{{1, 50}, {2, 10}, {4, 20}}));
}

TEST_F(Pools, FindADrainingServerButNeverChooseIt) {
    reload({{{.address = at(1), .weight = 0, .has_sessions = true}, {at(2), 1}, {at(3), 0}}});
    EXPECT_NE(pool().find_in_use(stats_key(at(1))), nullptr);
    EXPECT_EQ(pool().find_in_use(stats_key(at(3))), nullptr);
    EXPECT_EQ(choose(), 2);
    EXPECT_EQ(choose({at(2)}), 0);
}

TEST_F(Pools, AvoidServersThatFailed) {
    for (const auto method : {Scheduling::Method::wrr, Scheduling::Method::fo}) {
        reload({{{at(1), 0}}});
        EXPECT_EQ(choose(), 0);
        pool().configure({.scheduling = {method}, .servers = {{at(1), 100}, {at(2), 1}}});
        EXPECT_EQ(choose({at(1)}), 2);
        EXPECT_EQ(choose({at(1), at(2)}), 0);
    }
}

TEST_F(Pools, GiveWaitingRequestsTheServersOfNow) {
    reload({{limited(1), limited(2)}});
    for (int i = 0; i < 4; ++i)
        ask();
    pool().change({{0, limited(1, 0)}});
    EXPECT_EQ(answer_all(), "1/0 2/0 2/0 2/0 ");
    ask();
    ask();
    reload({{limited(3)}});
    EXPECT_EQ(answer_all(), "2/0 3/0 ");
}

TEST_F(Pools, PassWaitingRequestsToTheNewPoolOfTheirRoute) {
    reload({{limited(1)}});
    for (int i = 0; i < 3; ++i)
        ask();
    reload({{limited(1)}}, 10);
    balancer.serve_queue();
    reload({{limited(1), limited(2)}}, 20);
    pool().change({{0, limited(1, 0)}});
    EXPECT_EQ(answer_all(), "1/0 2/0 2/0 ");
    EXPECT_EQ(queue_counts().flow, (Flow{5, 5})) << "two requests have waited in two pools each, and one in a third";
}

TEST_F(Pools, PassTheRequestsOfARemovedRouteOnlyToTheSameServers) {
    reload({{limited(1)}, {limited(2), limited(4, 0)}, {limited(3)}});
    for (const int path : {1, 1, 2})
        ask(path);
    auto& without_successor = ask(2);
    reload({{limited(2, 0), limited(4)}});
    EXPECT_EQ(answer_all(), "2/1 3/2 4/1 ");
    EXPECT_THAT(without_successor.take(), testing::StartsWith("HTTP/1.1 503"));
}

TEST_F(Pools, RejectTheWaitingRequestsOfARemovedService) {
    reload({{limited(1)}});
    ask();
    auto& waiting = ask();
    service->config->orphan_pools();
    EXPECT_EQ(answer_all(), "1/0 ");
    EXPECT_THAT(waiting.take(), testing::StartsWith("HTTP/1.1 503"));
}

TEST_F(Pools, DropAWaitingRequestWhoseClientHasLeft) {
    reload({{limited(1)}});
    auto& served = ask();
    close(served);
    auto& waiting = ask();
    close(waiting);
    EXPECT_THAT(waiting.take(), testing::StartsWith("HTTP/1.1 503")) << "it may still read";
    EXPECT_EQ(waiting.ending, Connection::Ending::close);
    auto& uploading = ask(0, "Content-Length: 9\r\n");
    Balancer::on_hangup(*uploading.connection);
    balancer.wake(*uploading.connection);
    ask();
    EXPECT_EQ(answer_all(), "1/0 1/0 ");
    EXPECT_THAT(served.take(), testing::StartsWith("HTTP/1.1 204")) << "it may have closed only one direction";
    EXPECT_EQ(queue_counts().failures[RequestFailure::client_abort], 2U);
    EXPECT_EQ(queue_counts().flow, (Flow{3, 3}));
}

TEST_F(Pools, ServeTheOldestRequestOfAllThatShareAServer) {
    reload({{limited(1)}, {limited(1)}});
    for (const int path : {0, 0, 1, 0, 1, 1, 0})
        ask(path);
    EXPECT_EQ(answer_all(), "1/0 1/0 1/1 1/0 1/1 1/1 1/0 ");
}

TEST_F(Pools, LetAHashedRequestWaitForItsServerAndHoldUpNoOther) {
    service->config =
        std::make_shared<ServiceConfig>(config_with(Mode::http, {{.servers = {limited(1), limited(2), limited(3)},
                                                                  .settings = {.hash_by = "header Key"},
                                                                  .scheduling = {Scheduling::Method::hash}}}));
    const auto ask_with_key = [this](int key) { ask(key, fmt::format("Key: {}\r\n", key)); };
    std::set<std::string> alone;  // the port and the path of each key
    for (int key = 0; key < 10; ++key) {
        ask_with_key(key);
        alone.insert(answer_all());
    }

    for (int i = 0; i < 50; ++i)
        ask_with_key(i / 5);
    const auto together = answer_all();
    ASSERT_EQ(together.size(), 50 * 4U);
    for (std::size_t at = 0; at < together.size(); at += 4)
        EXPECT_THAT(alone, testing::Contains(together.substr(at, 4)));
    EXPECT_NE(together[12], together[16]) << "each server gets its next request as soon as it is free";

    for (int i = 0; i < 3; ++i)
        ask();
    EXPECT_FALSE(balancer.has_queue()) << "a request without a key takes any server";
}

TEST_F(Pools, HaveAQueueEach) {
    constexpr std::size_t kMaxQueue = 3000;
    balancer = Balancer(*memory, 0, 2 * kMaxQueue);
    reload({{limited(1)}, {limited(2)}});
    for (std::size_t i = 0; i <= kMaxQueue; ++i)
        ASSERT_EQ(ask().take(), "") << "request " << i;
    EXPECT_THAT(ask().take(), testing::StartsWith("HTTP/1.1 503"));
    balancer.set_time(now += 4s);
    ask(1);
    ask(1);
    balancer.set_time(now += 2s);
    balancer.serve_queue();
    EXPECT_EQ(answer_all(), "1/0 2/1 2/1 ");
    EXPECT_EQ(queue_counts().failures[RequestFailure::no_server], kMaxQueue + 1);
}

TEST_F(Pools, LeaveDescriptorsToAnotherServiceWhileAServerHangs) {
    reload({{{at(1)}}});
    std::vector<Peer*> clients;
    while (balancer.has_room_for_client(*service))
        clients.push_back(&connect());
    for (auto* client : clients)
        send(*client, "GET /0 HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT_TRUE(balancer.has_queue());
    service = std::make_shared<ServiceState>();
    reload({{{at(2)}}});
    for (int i = 0; i < 20; ++i) {
        ASSERT_TRUE(balancer.has_room_for_client(*service));
        ask();
    }
    EXPECT_EQ(service->servers, 20U);
    EXPECT_LT(balancer.connections().size(), 1500U);
}

TEST_F(Pools, CloseTheOldestIdleClientsOfAFullService) {
    reload({{{at(1)}}});
    std::vector<Peer*> clients{&ask(), &ask(404)};
    pass(1s);
    while (balancer.has_room_for_client(*service))
        clients.push_back(&ask(404));
    pass(1s);
    clients.push_back(&ask(404));
    pass(1s);
    pass(1s);
    balancer.make_room(*service);
    run();
    EXPECT_TRUE(balancer.has_room_for_client(*service));
    EXPECT_NE(clients[0]->connection, nullptr) << "it has a request";
    EXPECT_EQ(clients[1]->connection, nullptr);
    EXPECT_NE(clients.back()->connection, nullptr);
}

TEST_F(Pools, LeaveEachServiceAMinimumWhileAllOthersHang) {
    balancer.set_service_count(10);
    for (int i = 0; i < 10; ++i) {
        service = std::make_shared<ServiceState>();
        reload({{{at(1)}}});
        while (balancer.has_room_for_client(*service))
            ask();
        EXPECT_GE(service->servers, 12U) << "service " << i;
    }
    EXPECT_LE(balancer.connections().size(), 1500U);
}

TEST_F(Pools, ReportAnOverloadOnlyAfterSeveralClientsHaveGivenUp) {
    reload({{limited(1)}});
    std::vector<Peer*> clients;
    for (int i = 0; i < 10; ++i)
        clients.push_back(&ask());
    pass(1s);
    balancer.serve_queue();
    for (std::size_t i = 1; i <= 8; ++i) {
        EXPECT_FALSE(service->overloaded);
        close(*clients[i]);
    }
    EXPECT_TRUE(service->overloaded);
}

TEST_F(Pools, NameARemovedServerByItsAddress) {
    service->config = std::make_shared<ServiceConfig>(
        config_with(Mode::http, {{.servers = {{at(1)}}, .rules = {.response = {{"By: ${server}"}}}}}));
    auto& client = ask();
    reload({{{at(2)}}});
    answer_all();
    EXPECT_THAT(client.take(), testing::HasSubstr("By: 10.0.0.1:1\r\n"));
}

}  // namespace
}  // namespace lvs::proxy
