// SPDX-License-Identifier: GPL-2.0-or-later
//
// The limits of the Closer. tests/netns/checks/test_check_goodbye.py tests the orderly end of each kind of check.
#include "checkers/io/closer.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <string>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "server.hpp"
#include "tests/unit/patience.hpp"

namespace lvs::checkers {
namespace {

class CloserTest : public testing::Test {
protected:
    void SetUp() override { ASSERT_TRUE(closer_.open(2)); }

    // Returns the descriptor that the closer now owns.
    int connect_and_close(const Endpoint& server, Goodbye goodbye = {}) {
        const int client = socket(AF_INET, SOCK_STREAM, 0);
        const auto address = socket_address(server);
        EXPECT_EQ(connect(client, address.get(), address.size), 0);
        closer_.close(Fd(client), std::move(goodbye));
        return client;
    }

    static bool is_open(int descriptor) { return fcntl(descriptor, F_GETFD) >= 0; }

    const Time start_ = monotonic_now();
    const Listener silent_;
    Closer closer_;
};

TEST_F(CloserTest, AServerThatNeverClosesGetsAFinAndIsThenGivenUp) {
    const int client = connect_and_close(silent_.endpoint(), {.server_closes = true});
    const Fd server(accept(silent_.fd(), nullptr, nullptr));
    char byte = 0;

    closer_.advance(start_);
    EXPECT_EQ(recv(server.get(), &byte, 1, MSG_DONTWAIT), -1);

    closer_.advance(closer_.deadline().value());
    EXPECT_EQ(recv(server.get(), &byte, 1, 0), 0);
    EXPECT_TRUE(is_open(client));

    closer_.advance(monotonic_now() + Closer::kLingerTime);
    EXPECT_FALSE(is_open(client));
    EXPECT_FALSE(closer_.deadline());
}

TEST_F(CloserTest, AFloodEndsBeforeTheDeadline) {
    const Server server(floods("", std::string(4096, 'x')));
    connect_and_close(server.endpoint());

    while (closer_.deadline() && monotonic_now() < start_ + kPatience)
        closer_.advance(start_);
    EXPECT_FALSE(closer_.deadline());
}

TEST_F(CloserTest, TheOldestConnectionMakesRoom) {
    const int first = connect_and_close(silent_.endpoint());
    const int second = connect_and_close(silent_.endpoint());
    connect_and_close(silent_.endpoint());
    EXPECT_LE(closer_.deadline().value(), monotonic_now());

    closer_.advance(start_);
    EXPECT_FALSE(is_open(first));
    EXPECT_TRUE(is_open(second));
}

}  // namespace
}  // namespace lvs::checkers
