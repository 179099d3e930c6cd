// SPDX-License-Identifier: GPL-2.0-or-later
//
// The connections of an address that moves.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy {
namespace {

using namespace std::chrono_literals;

template <Mode kMode>
struct MovingRig : testing::Test, Rig {
    using Ending = Connection::Ending;
    static constexpr std::string_view kAsk = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    static constexpr std::string_view kAnswer = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

    MovingRig() : Rig(config_with(kMode, {{.servers = {{{IpAddress::from_v4(0x0a000001), 80}, 1}}}})) {}
    void begin(Move::Action action, const IpAddress& address = kListener.address) {
        write_moves(*memory, {{address, Move{action}}});
        wait({});
    }
    void wait(Duration time) {
        balancer.set_time(now += time);
        balancer.apply_moves();
        run();
    }
    std::string get(Peer& client) {
        send(client, kAsk);
        send(*servers.back(), kAnswer);
        return client.take();
    }
};
using HttpMove = MovingRig<Mode::http>;
using TcpMove = MovingRig<Mode::tcp>;

TEST_F(HttpMove, AnIdleClientIsClosedAndABusyOneGetsALastResponse) {
    auto& idle = connect();
    auto& busy = connect();
    get(idle);
    wait(1s);
    get(busy);
    begin(Move::Action::drain);
    EXPECT_EQ(idle.ending, Ending::close);
    wait(100ms);
    EXPECT_THAT(get(busy), testing::HasSubstr("Connection: close"));
    begin(Move::Action::reset);
    EXPECT_EQ(busy.ending, Ending::close);
}

TEST_F(HttpMove, ANewClientMaySendItsFirstRequestLate) {
    begin(Move::Action::drain);
    auto& client = connect();
    wait(1500ms);
    EXPECT_THAT(get(client), testing::HasSubstr("Connection: close"));
}

TEST_F(HttpMove, AnUnfinishedRequestEndsOnBothSides) {
    auto& client = connect();
    send(client, kAsk);
    begin(Move::Action::drain);
    wait(kMoveDrain);
    EXPECT_EQ(client.ending, Ending::none);
    begin(Move::Action::reset);
    EXPECT_EQ(client.ending, Ending::reset);
    EXPECT_EQ(servers.back()->connection, nullptr);
}

TEST_F(HttpMove, OtherAddressesAndLaterClientsNoticeNothing) {
    auto& client = connect();
    begin(Move::Action::reset, IpAddress::from_v4(0xc000020b));
    EXPECT_THAT(get(client), testing::Not(testing::HasSubstr("close")));
    begin(Move::Action::reset);
    write_moves(*memory, {});
    auto& later = connect();
    wait(1s);
    EXPECT_THAT(get(later), testing::EndsWith("2\r\n\r\nok"));
}

TEST_F(HttpMove, ClientsNoticeNothingWhileTunnelsDrain) {
    auto& client = connect();
    get(client);
    begin(Move::Action::drain_tunnels);
    wait(1s);
    EXPECT_THAT(get(client), testing::Not(testing::HasSubstr("close")));
}

TEST_F(HttpMove, TheDrainDoesNotWaitForABusyWebSocket) {
    const std::string upgrade = "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n";
    auto& client = connect();
    send(client, "GET / HTTP/1.1\r\nHost: a\r\n" + upgrade);
    send(*servers.back(), "HTTP/1.1 101 Switching Protocols\r\n" + upgrade);
    wait(kMoveDrain);
    send(client, "a frame");
    ASSERT_THAT(servers.back()->take(), testing::EndsWith("a frame"));

    begin(Move::Action::drain);
    EXPECT_EQ(client.ending, Ending::reset);
    EXPECT_EQ(servers.back()->ending, Ending::reset);
}

TEST_F(TcpMove, OnlyAnIdleSessionIsResetAtOnce) {
    memory->slots[SharedMemory::kNoSlot].deadline = Time::max();
    auto& idle = connect();
    auto& busy = connect();
    ASSERT_EQ(servers.size(), 2U);
    wait(kMoveDrain);
    send(busy, "query");
    begin(Move::Action::drain_tunnels);
    EXPECT_EQ(idle.ending, Ending::reset);
    EXPECT_EQ(servers.front()->ending, Ending::reset);
    wait(1s);
    send(*servers.back(), "rows");
    EXPECT_EQ(busy.take(), "rows");
    begin(Move::Action::reset);
    EXPECT_EQ(busy.ending, Ending::reset);
    EXPECT_EQ(servers.back()->ending, Ending::reset);
}

TEST_F(TcpMove, TheDrainWaitsOnlyForYoungConnections) {
    memory->slots[SharedMemory::kNoSlot].deadline = Time::max();
    auto& session = connect();
    wait(kMoveDrain);
    auto& young = connect();
    send(session, "query");
    send(young, "query");

    begin(Move::Action::drain);
    EXPECT_EQ(session.ending, Ending::reset);
    EXPECT_EQ(young.ending, Ending::none);
}

}  // namespace
}  // namespace lvs::proxy
