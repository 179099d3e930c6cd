// SPDX-License-Identifier: GPL-2.0-or-later
//
// Clients of the private socket that do not behave.
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "lvsd/api/dbus/io/link.hpp"
#include "lvsd/api/dbus/io/listener.hpp"
#include "lvsd/api/dbus/io/properties.hpp"
#include "peer.hpp"
#include "tests/unit/rights.hpp"

#ifdef LVSD_SANITIZED
#include <sanitizer/allocator_interface.h>
#else
#include <malloc.h>
#endif

namespace lvs::dbus {
namespace {

const std::string kBase = kRoot;

// The resident size would include freed memory, and so depend on the tests that ran before.
std::size_t allocated_bytes() {
#ifdef LVSD_SANITIZED
    return __sanitizer_get_current_allocated_bytes();
#else
    const auto heap = ::mallinfo2();
    return heap.uordblks + heap.hblkhd;
#endif
}

// Takes the weight out of a PropertiesChanged signal that tells nothing else.
bool note_weight(sd_bus_message* m, std::map<std::string, std::uint32_t>& newest) {
    const char *interface = nullptr, *name = nullptr;
    std::uint32_t weight = 0;
    if (sd_bus_message_is_signal(m, nullptr, "PropertiesChanged") <= 0) return false;
    EXPECT_GE(sd_bus_message_read(m, "s", &interface), 0);
    EXPECT_GE(sd_bus_message_enter_container(m, 'a', "{sv}"), 0);
    EXPECT_GE(sd_bus_message_read(m, "{sv}", &name, "u", &weight), 0);
    newest[sd_bus_message_get_path(m)] = weight;
    return true;
}

// sd-bus asks for buffers that hold over 10,000 signals. An emulated machine is too slow to fill and drain them in time.
void shrink_send_buffers() {
    constexpr int kBytes = 16 * 1024;
    for (const auto& descriptor : std::filesystem::directory_iterator("/proc/self/fd"))
        ::setsockopt(std::stoi(descriptor.path().filename()), SOL_SOCKET, SO_SNDBUF, &kBytes, sizeof kBytes);
}

class DbusHostile : public ClientTest {
protected:
    // A raw connection, authenticated as far as the server is concerned.
    Fd connect_raw() {
        Fd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
        const asio::local::stream_protocol::endpoint endpoint(socket_);
        EXPECT_EQ(::connect(fd.get(), endpoint.data(), static_cast<socklen_t>(endpoint.size())), 0);
        return fd;
    }
    static std::string hello(uid_t user = ::getuid()) {
        std::string uid;
        for (const char c : std::to_string(user))
            uid += fmt::format("{:02x}", static_cast<unsigned>(c));
        return std::string(1, '\0') + "AUTH EXTERNAL " + uid + "\r\nBEGIN\r\n";
    }
    static bool closed(const Fd& fd) {
        char byte = 0;
        const auto got = ::recv(fd.get(), &byte, 1, MSG_DONTWAIT);
        return got == 0 || (got < 0 && errno == ECONNRESET);
    }
    static void send_text(const Fd& fd, std::string_view text) {
        EXPECT_EQ(::send(fd.get(), text.data(), text.size(), MSG_NOSIGNAL), static_cast<ssize_t>(text.size()));
    }
    bool still_serves() {
        Client client(socket_);
        return get(client, kBase, interface_name(Kind::manager), "Version") != nullptr;
    }
};

TEST_F(DbusHostile, NoiseAndOversizedRequestsAreDisconnected) {
    const auto huge = std::string("l\1\0\1\0\0\0\7\1\0\0\0\0\0\0\0", 16);  // says: 112 MiB to come
    for (const auto& bytes : {std::string(5000, 'x'), hello() + "GET / HTTP/1.1\r\n\r\n", hello() + huge}) {
        const auto fd = connect_raw();
        send_text(fd, bytes);
        EXPECT_TRUE(until([&] { return closed(fd); })) << bytes.size();
    }
    EXPECT_TRUE(still_serves());
    EXPECT_TRUE(until([&] { return server_.client_count() <= 1; }));
}

TEST_F(DbusHostile, ARequestWithoutAuthenticationIsDisconnected) {
    const auto header = std::string("l\1\0\1\0\1\0\0\1\0\0\0\0\0\0\0", 16);  // says: 256 bytes to come
    const auto fd = connect_raw();
    send_text(fd, std::string(1, '\0') + "AUTH\r\nBEGIN\r\n" + header);
    EXPECT_TRUE(until([&] { return closed(fd); }));
}

// Some libraries name their user in the authentication, and that need not be the user of lvsd.
TEST_F(DbusHostile, AClientMayNameAnotherUserThanOurs) {
    const auto fd = connect_raw();
    send_text(fd, hello(::getuid() == 1000 ? 1001 : 1000));
    std::string answer(3, ' ');
    ASSERT_TRUE(until([&] { return ::recv(fd.get(), answer.data(), answer.size(), MSG_DONTWAIT) > 0; }));
    EXPECT_EQ(answer, "OK ");
}

TEST_F(DbusHostile, WhoSaysNothingIsHeldWithoutHarm) {
    const auto fd = connect_raw();
    EXPECT_TRUE(until([&] { return server_.client_count() == 1; }));
    EXPECT_TRUE(still_serves());
}

TEST_F(DbusHostile, NumberOfClientsIsBounded) {
    std::vector<Fd> held;
    const std::size_t max = ::getuid() == 0 ? Listener::kClientsMax : Listener::kClientsPerUserMax;
    for (std::size_t i = 0; i < max; ++i)
        held.push_back(connect_raw());
    ASSERT_TRUE(until([&] { return server_.client_count() == max; }));
    const auto extra = connect_raw();
    EXPECT_TRUE(until([&] { return closed(extra); }));
    EXPECT_EQ(server_.client_count(), max);
    held.pop_back();
    EXPECT_TRUE(until([&] { return server_.client_count() == max - 1; }));
    EXPECT_TRUE(still_serves());
}

TEST_F(DbusHostile, AClientThatEndsWhileItWaitsGivesUpItsPlace) {
    Reply awaited;
    server_.on_timeline([&awaited](const events::Query&, Reply reply) { awaited = std::move(reply); });
    {
        Client client(socket_);
        const std::uint64_t any = 0;
        ASSERT_GE(sd_bus_call_method_async(client.bus(), nullptr, nullptr, kRoot, interface_name(Kind::manager),
                                           "Timeline", nullptr, nullptr, "tttu", any, any, any, 1U),
                  0);
        ASSERT_TRUE(until([&] { return awaited != nullptr; }, [&client] { client.step(); }));
    }

    EXPECT_TRUE(until([&] { return server_.client_count() == 0; }));
}

TEST_F(DbusHostile, OtherUsersCannotLockRootOut) {
    LVS_NEEDS(rights::is_root());
    ASSERT_EQ(::chmod(directory_.c_str(), 0755), 0);
    std::vector<Fd> held;
    for (std::size_t i = 0; i < Listener::kClientsMax; ++i) {
        LVS_NEEDS(::seteuid(static_cast<uid_t>(1000 + i)) == 0);
        held.push_back(connect_raw());
        ASSERT_EQ(::seteuid(0), 0);
    }
    EXPECT_TRUE(still_serves());
    EXPECT_TRUE(closed(held.back()));
}

// Thousands of requests whose answers nobody reads: one answer is held, the rest of the requests waits in the
// client's own socket buffer.
TEST_F(DbusHostile, UnreadAnswersDoNotPileUp) {
    show(status::large_sample(250, 5));  // more than a socket buffer; the second client waits for several such answers
    const auto answer_size = to_json(snapshot_).size();
    Client client(socket_);
    ASSERT_TRUE(get(client, kBase, interface_name(Kind::manager), "Version"));
    const auto before = allocated_bytes();
    constexpr int kRequests = 200;
    for (int i = 0; i < kRequests; ++i)
        client.send(kBase, interface_name(Kind::manager), "Describe");
    EXPECT_TRUE(still_serves());
    for (int i = 0; i < 50; ++i) {
        loop_.restart();
        loop_.poll();
    }
    const auto after = allocated_bytes();
    const auto grown = after - std::min(after, before);
    constexpr std::size_t kAnswersMax = 10;
    EXPECT_LT(grown, answer_size * kAnswersMax) << "one answer is " << answer_size;
}

TEST_F(DbusHostile, ASlowSubscriberGetsTheNewestStateNotTheHistory) {
    auto snapshot = status::large_sample(200, 5);
    show(snapshot);
    Client client(socket_);
    ASSERT_TRUE(call(client, kBase, interface_name(Kind::manager), "Subscribe"));
    shrink_send_buffers();
    constexpr std::uint32_t kRounds = 5;
    for (std::uint32_t round = 1; round <= kRounds; ++round) {  // the client does not read
        change_each_server(snapshot, [round](status::Server& server) { server.weight = 100 + round; });
        show(snapshot);
        loop_.restart();
        loop_.poll();
    }
    ASSERT_EQ(server_.client_count(), 1U) << "the rounds took longer than Link::kStallMax";
    std::map<std::string, std::uint32_t> newest;  // weight by path
    std::size_t signals = 0;
    const auto all_newest = [&] {
        for (const auto& m : client.received)
            signals += note_weight(m.get(), newest) ? 1 : 0;
        client.received.clear();
        return newest.size() == 1000 &&
               std::ranges::all_of(newest, [](const auto& entry) { return entry.second == 100 + kRounds; });
    };
    EXPECT_TRUE(until(all_newest, [&client] { client.step(); }));
    EXPECT_LT(signals, 2000U) << "changes were not merged";
}

TEST_F(DbusHostile, AHugeUpdateIsNotCopiedForSubscribersWithoutRights) {
    LVS_NEEDS(rights::is_root());
    ASSERT_EQ(::chmod(directory_.c_str(), 0755), 0);
    ASSERT_EQ(::seteuid(65534), 0);
    Client reader(socket_);
    ASSERT_EQ(::seteuid(0), 0);
    Client root(socket_);
    for (auto* client : {&reader, &root})
        ASSERT_TRUE(call(*client, kBase, interface_name(Kind::manager), "Subscribe"));

    show(status::large_sample(Link::kChangesMax / 10, 5));  // each service has 11 objects

    EXPECT_TRUE(until([&reader] { return !reader.step(); }));
    EXPECT_TRUE(until([&root] { return root.step() && !root.received.empty(); }));
}

TEST(Places, NoUserTakesAllAndNoCrowdTakesThoseOfTheAdmins) {
    Places places({.all = 4, .reserved = 1, .per_user = 2});
    std::vector held{places.take({.user = 1}), places.take({.user = 1})};
    EXPECT_FALSE(places.take({.user = 1}));
    EXPECT_TRUE(held.emplace_back(places.take({.user = 2})));
    EXPECT_FALSE(places.take({.user = 3}));
    EXPECT_TRUE(places.take({.user = 3, .is_in_group = true}));
    EXPECT_TRUE(held.emplace_back(places.take({.user = 0})));
    EXPECT_FALSE(places.take({.user = 0}));
    held.clear();
    EXPECT_TRUE(places.take({.user = 3})) << "the places are free again";
}

TEST_F(DbusHostile, NumberOfSubscribersIsBounded) {
    LVS_NEEDS(rights::is_root());  // another user may not open as many connections
    std::vector<std::unique_ptr<Client>> clients;
    for (std::size_t i = 0; i < Published::kSubscribersMax; ++i) {
        clients.push_back(std::make_unique<Client>(socket_));
        const auto answer = call(*clients.back(), kBase, interface_name(Kind::manager), "Subscribe");
        ASSERT_TRUE(answer);
        ASSERT_FALSE(sd_bus_message_is_method_error(answer.get(), nullptr) > 0);
    }
    Client late(socket_);
    const auto refused = call(late, kBase, interface_name(Kind::manager), "Subscribe");
    ASSERT_TRUE(refused);
    EXPECT_GT(sd_bus_message_is_method_error(refused.get(), "org.linuxvirtualserver.Lvsd1.Error.LimitsExceeded"), 0);
    clients.pop_back();
    EXPECT_TRUE(until([&] {
        const auto answer = call(late, kBase, interface_name(Kind::manager), "Subscribe");
        return answer && sd_bus_message_is_method_error(answer.get(), nullptr) <= 0;
    }));
}

}  // namespace
}  // namespace lvs::dbus
