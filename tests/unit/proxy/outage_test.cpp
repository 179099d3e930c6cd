// SPDX-License-Identifier: GPL-2.0-or-later
//
// Clients of a pool that has no server, or whose server refuses them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/proxy/service_updates.hpp"
#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy::outage_test {
namespace {

using namespace std::chrono_literals;

// The pool has the servers 0 and 1, of which 0 is up. `queue_timeout` is 5 s.
struct Outage : testing::TestWithParam<Mode>, Rig {
    static Member member(std::uint16_t position, std::uint32_t weight) {
        return {{IpAddress::from_v4(0x0a000001U + position), 80}, weight};
    }

    Outage() : Rig(config_with(GetParam(), {{.servers = {member(0, 1), member(1, 0)}}})) {
        memory->slots[SharedMemory::kNoSlot].deadline = Time::max();
    }
    void set_weight(std::uint16_t position, std::uint32_t weight) {
        update_service(now, *service, wire::SetServers{.pools = {{0, {{position, member(position, weight)}}}}});
        wait(0s);
    }
    void wait(Duration time) {
        balancer.set_time(now += time);
        balancer.serve_queue();
        run();
    }
    Peer& ask() {
        auto& client = connect();
        if (GetParam() == Mode::http) send(client, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n");
        return client;
    }
    // The server of the latest connection answers. Returns true if the client gets that.
    bool is_served(Peer& client) {
        return !servers.empty() && send(*servers.back(), "HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n") &&
               client.received.starts_with("HTTP/1.1 204");
    }
    static bool is_refused(const Peer& client) {
        return client.received.starts_with("HTTP/1.1 503") || client.ending == Connection::Ending::reset;
    }
};

TEST_P(Outage, IsADelayForTheClientsBeforeAndAfterTheVerdict) {
    refuses = true;
    auto& early = ask();
    wait(2s);
    set_weight(0, 0);
    wait(2s);
    refuses = false;
    set_weight(1, 1);
    EXPECT_TRUE(is_served(early));

    set_weight(1, 0);
    wait(4s);
    auto& late = ask();
    set_weight(0, 1);
    EXPECT_TRUE(is_served(late));
}

TEST_P(Outage, EndsTheWaitAfterQueueTimeoutAndIsNoOverload) {
    set_weight(0, 0);
    wait(4s);
    const auto& waiting = ask();
    EXPECT_FALSE(is_refused(waiting));
    wait(1s);
    EXPECT_TRUE(is_refused(waiting));
    EXPECT_TRUE(is_refused(ask()));
    EXPECT_EQ(service->counts[pool_key("")].failures[RequestFailure::no_server], 1U);
    EXPECT_FALSE(service->overloaded);
}

TEST_P(Outage, OfARefusingServerLastsUntilItAnswers) {
    refuses = true;
    const auto& first = ask();
    for (int i = 0; i < 50; ++i)
        wait(100ms);
    EXPECT_EQ(servers.size(), 6U) << "one attempt in each second";
    EXPECT_TRUE(is_refused(first));
    EXPECT_TRUE(is_refused(ask()));

    refuses = false;
    EXPECT_TRUE(is_served(ask()));
    refuses = true;
    auto& next = ask();
    refuses = false;
    wait(1s);
    EXPECT_TRUE(is_served(next));
}

TEST_P(Outage, AddsNoAttemptToRetries) {
    service->config->routes.front().settings.retries = 0;
    refuses = true;
    EXPECT_TRUE(is_refused(ask()));
}

TEST_P(Outage, DelaysNeitherAMoveNorADrain) {
    set_weight(0, 0);
    const auto& moving = ask();
    write_moves(*memory, {{kListener.address, {}}});
    balancer.apply_moves();
    wait(0s);
    EXPECT_TRUE(is_refused(moving));

    write_moves(*memory, {});
    balancer.apply_moves();
    const auto& draining = ask();
    EXPECT_FALSE(is_refused(draining));
    balancer.drain(now + 1h);
    wait(0s);
    EXPECT_TRUE(is_refused(draining));
}

INSTANTIATE_TEST_SUITE_P(Proxy, Outage, testing::Values(Mode::http, Mode::tcp),
                         [](const auto& each) { return each.param == Mode::http ? "Http" : "Tcp"; });

}  // namespace
}  // namespace lvs::proxy::outage_test
