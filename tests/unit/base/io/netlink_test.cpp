// SPDX-License-Identifier: GPL-2.0-or-later
//
// The netlink socket against the kernel, in a network namespace of its own. A socket pair gives the answers that the
// kernel gives only by chance.
#include "lvsd/base/io/netlink.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "tests/unit/rights.hpp"

namespace lvs::netlink {
namespace {

class NetlinkTest : public testing::Test {
protected:
    void SetUp() override {
        LVS_NEEDS(rights::enter_network_namespace());
        ASSERT_TRUE(socket_.open({}));
    }

    // Adds a blackhole route to the IPv4 address with this number.
    static Bytes add_route(std::uint32_t address) {
        rtmsg route{};
        route.rtm_family = AF_INET;
        route.rtm_dst_len = 32;
        route.rtm_type = RTN_BLACKHOLE;
        const auto message = make_message(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL, route);
        nla_put_u32(message.get(), RTA_DST, address);
        return bytes_of(message);
    }
    static Bytes list_routes() {
        rtmsg route{};
        route.rtm_family = AF_INET;
        return bytes_of(make_message(RTM_GETROUTE, NLM_F_DUMP, route));
    }
    void add_routes(std::uint32_t first, std::uint32_t count) {
        for (auto address = first; address < first + count; ++address)
            ASSERT_EQ(socket_.request(add_route(address)).error, 0);
    }

    void fake_kernel() {
        int ends[2];
        ASSERT_EQ(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends), 0);
        kernel_.reset(ends[0]);
        ASSERT_TRUE(socket_.adopt(ends[1], {.timeout = std::chrono::milliseconds(1)}));
    }
    void answer(std::uint16_t type, std::uint32_t sequence, int error = 0, std::uint16_t flags = 0) {
        const struct {
            nlmsghdr header;
            int error;
        } message{{sizeof message, type, flags, sequence, 0}, -error};
        ASSERT_GT(::send(kernel_.get(), &message, sizeof message, 0), 0);
    }

    Socket socket_;
    Fd kernel_;
    int seen_ = 0;
    const Socket::Handler count_ = [this](nlmsghdr&) { ++seen_; };
};

TEST_F(NetlinkTest, TheSocketDoesNotBlockAndIsClosedOnExec) {
    EXPECT_EQ(::fcntl(socket_.fd(), F_GETFD), FD_CLOEXEC);
    ASSERT_NE(::fcntl(socket_.fd(), F_GETFL) & O_NONBLOCK, 0);
    EXPECT_EQ(socket_.receive().error(), EAGAIN);
}

TEST_F(NetlinkTest, EachRequestGetsItsOwnError) {
    EXPECT_THAT(socket_.batch(std::vector{add_route(1), add_route(1), add_route(2)}),
                testing::ElementsAre(0, EEXIST, 0));
    const auto refused = socket_.request(add_route(2));
    EXPECT_EQ(refused.error, EEXIST);
    EXPECT_TRUE(refused.is_complete);
}

TEST_F(NetlinkTest, ADumpSpansSeveralDatagrams) {
    add_routes(1, 2000);
    const auto dump = socket_.request(list_routes(), count_);
    EXPECT_TRUE(dump.error == 0 && dump.is_complete && dump.is_consistent);
    EXPECT_EQ(seen_, 2000);
}

TEST_F(NetlinkTest, ADatagramThatDoesNotFitIsAnError) {
    add_routes(1, 10);
    ASSERT_TRUE(socket_.open({.buffer = 64}));
    EXPECT_EQ(socket_.request(list_routes()).error, EMSGSIZE);
}

TEST_F(NetlinkTest, AnErrorHasATextOnlyWithExtendedAcks) {
    auto wrong = add_route(1);
    wrong[NLMSG_HDRLEN + offsetof(rtmsg, rtm_dst_len)] = 33;
    for (const bool extended : {false, true}) {
        ASSERT_TRUE(socket_.open({.extended_acks = extended}));
        ASSERT_EQ(socket_.send(wrong), 0);
        EXPECT_EQ(socket_.receive().value().size() > NLMSG_HDRLEN + sizeof(nlmsgerr), extended);
    }
}

TEST_F(NetlinkTest, NotificationsComeWhileTheGroupIsJoined) {
    Socket listener;
    ASSERT_TRUE(listener.open({}));
    add_routes(1, 1);
    ASSERT_TRUE(listener.join(RTNLGRP_IPV4_ROUTE));
    add_routes(2, 1);
    listener.leave(RTNLGRP_IPV4_ROUTE);
    add_routes(3, 1);
    std::vector<std::uint32_t> ports;
    const auto reading = listener.read(10, [&](nlmsghdr& message) { ports.push_back(message.nlmsg_pid); });
    EXPECT_TRUE(reading.is_empty && !reading.lost);
    EXPECT_THAT(ports, testing::ElementsAre(socket_.port()));
}

TEST_F(NetlinkTest, ALossIsReportedAgainWhenTheQueueIsEmpty) {
    Socket listener;
    ASSERT_TRUE(listener.open({.groups = {RTNLGRP_IPV4_ROUTE}, .receive_queue = 8192}));
    add_routes(1, 200);
    const auto first = listener.read(1, count_);
    EXPECT_TRUE(first.overrun && first.lost && !first.is_empty);
    EXPECT_FALSE(listener.read(1, count_).lost);
    const auto last = listener.read(200, count_);
    EXPECT_TRUE(!last.overrun && last.lost && last.is_empty);
    EXPECT_FALSE(listener.read(1, count_).lost);
}

TEST_F(NetlinkTest, ADumpPassesNotificationsOnAndReportsTheirLoss) {
    Socket listener;
    ASSERT_TRUE(listener.open({.groups = {RTNLGRP_IPV4_ROUTE}, .receive_queue = 64 * 1024}));
    add_routes(1, 3);
    EXPECT_TRUE(listener.request(list_routes(), count_).is_consistent);
    EXPECT_EQ(seen_, 6);
    bool flooded = false;
    const auto dump = listener.request(list_routes(), [&](nlmsghdr&) {
        if (!std::exchange(flooded, true)) add_routes(4, 1000);
    });
    EXPECT_TRUE(dump.is_complete);
    EXPECT_FALSE(dump.is_consistent);
}

TEST_F(NetlinkTest, OtherProcessesAreNotHeard) {
    Socket listener;
    ASSERT_TRUE(listener.open({.groups = {RTNLGRP_IPV4_ROUTE}}));
    const auto forged = add_route(1);
    const auto send_to = [&](std::uint32_t port, std::uint32_t groups) {
        const sockaddr_nl to{.nl_family = AF_NETLINK, .nl_pad = 0, .nl_pid = port, .nl_groups = groups};
        return ::sendto(socket_.fd(), forged.data(), forged.size(), 0, reinterpret_cast<const sockaddr*>(&to),
                        sizeof to);
    };
    EXPECT_LT(send_to(listener.port(), 0), 0);
    (void)send_to(UINT32_MAX / 2, RTMGRP_IPV4_ROUTE);  // the group gets it, although no socket has this port
    EXPECT_FALSE(listener.read(1, count_).is_empty);
    EXPECT_EQ(seen_, 0);
}

TEST_F(NetlinkTest, ADumpReportsAnInterruptionAndAnErrorAtItsEnd) {
    fake_kernel();
    answer(RTM_NEWROUTE, 1, 0, NLM_F_DUMP_INTR);
    answer(NLMSG_DONE, 1, ENOENT);
    const auto dump = socket_.request(list_routes());
    EXPECT_EQ(dump.error, ENOENT);
    EXPECT_TRUE(dump.is_complete && !dump.is_consistent);
}

TEST_F(NetlinkTest, ALateAnswerIsNotTakenForThatOfTheNextRequest) {
    fake_kernel();
    answer(NLMSG_ERROR, 1);
    EXPECT_THAT(socket_.batch(std::vector{add_route(1), add_route(2)}), testing::ElementsAre(0, ETIMEDOUT));
    answer(RTM_NEWROUTE, 2);
    answer(NLMSG_ERROR, 2);
    const auto next = socket_.request(add_route(3), count_);
    EXPECT_EQ(next.error, ETIMEDOUT);
    EXPECT_FALSE(next.is_complete);
    EXPECT_EQ(seen_, 0);
}

}  // namespace
}  // namespace lvs::netlink
