// SPDX-License-Identifier: GPL-2.0-or-later
//
// Frames of an HTTP/2 client and of an HTTP/2 server, through a Balancer.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/net/http/http2_codec.hpp"
#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy {
namespace {

class Http2Proxy : public testing::Test, public Rig {
protected:
    enum Type : char { kData = 0, kHeaders = 1, kReset = 3, kSettings = 4, kPing = 6, kGoAway = 7, kWindow = 8 };
    using Fields = std::vector<std::pair<std::string, std::string>>;
    static constexpr char kEnd = 1, kWhole = 4;
    static constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

    // The server of /full takes one request at a time, and that of /h2 speaks HTTP/2.
    static ServiceConfig config() {
        const Endpoint address{IpAddress::from_v4(1), 80};
        std::vector<TestRoute> routes{
            {{}, {{address}}}, {{.paths = {"/full"}}, {{address, 1, 1, {1}}}}, {{.paths = {"/h2"}}, {{address}}}};
        routes[2].settings.server_protocol = model::ServerProtocol::http2;
        return config_with(Mode::http, routes);
    }
    Http2Proxy() : Rig(config()) {
        memory->used_rows = 1;
        send(client_, std::string(kPreface) + frame(kSettings, 0, 0, ""));
        send(client_, frame(kSettings, 1, 0, ""));
        client_.take();
    }
    static std::string number(std::uint32_t value) {
        return {char(value >> 24U), char(value >> 16U), char(value >> 8U), char(value)};
    }
    static std::string frame(Type type, char flags, std::uint32_t id, const std::string& payload) {
        return number(std::uint32_t(payload.size())).substr(1) + char(type) + flags + number(id) + payload;
    }
    // Fields as literals without an index (RFC 7541 6.2.2).
    static std::string headers(std::uint32_t id, char flags, const Fields& fields) {
        std::string block;
        for (const auto& [name, value] : fields)
            block += std::string{0, char(name.size())} + name + char(value.size()) + value;
        return frame(kHeaders, flags | kWhole, id, block);
    }
    static std::string post(std::uint32_t id, char flags, Fields fields = {}, const std::string& path = "/x") {
        fields.insert(fields.begin(),
                      {{":method", "POST"}, {":scheme", "https"}, {":path", path}, {":authority", "a"}});
        return headers(id, flags, fields);
    }
    // The payloads of the frames of this type since the last call.
    std::string got(Type type, std::optional<std::uint32_t> id = {}) {
        std::string out;
        const auto all = client_.take();
        for (std::string_view rest = all; !rest.empty();) {
            const std::size_t size = std::uint8_t(rest[1]) * 256U + std::uint8_t(rest[2]);
            if (rest[3] == type && (!id || rest.substr(5, 4) == number(*id))) out += rest.substr(9, size);
            rest.remove_prefix(9 + size);
        }
        return out;
    }
    Peer& server() { return *servers.back(); }

    Peer& client_ = connect();
};

TEST_F(Http2Proxy, StreamsBecomeRequestsAndBack) {
    send(client_, post(1, 0, {{"cookie", "a=1"}, {"accept", "*/*"}, {"cookie", "b=2"}}) + frame(kData, 0, 1, "") +
                      frame(kData, 0, 1, "hello") + headers(1, kEnd, {{"sum", "5"}}));
    EXPECT_EQ(server().take(),
              "POST /x HTTP/1.1\r\nHost: a\r\naccept: */*\r\ncookie: a=1; b=2\r\nX-Forwarded-For: 192.0.2.7\r\n"
              "X-Forwarded-Proto: http\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\nsum: 5\r\n\r\n");
    send(server(), "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nab");
    EXPECT_EQ(got(kData), "ab");
    send(server(), "c\r\n0\r\n\r\n");
    EXPECT_EQ(client_.take(), frame(kData, kEnd, 1, "c"));
}

TEST_F(Http2Proxy, ALargeBodyKeepsItsOrderAcrossAClosedWindow) {
    std::string body;
    for (int count = 0; body.size() < 110'000; ++count)
        body += std::to_string(count);
    send(client_, post(1, kEnd));
    send(server(), "HTTP/1.1 200 OK\r\n\r\n" + body.substr(0, 40'000));
    EXPECT_TRUE(send(server(), body.substr(40'000, 30'000)));  // the window ends in this part
    EXPECT_TRUE(send(server(), body.substr(70'000)));
    EXPECT_FALSE(send(server(), "more"));
    EXPECT_TRUE(got(kData) == body.substr(0, 65'535));
    send(client_, frame(kWindow, 0, 0, number(100'000)) + frame(kWindow, 0, 1, number(100'000)));
    EXPECT_TRUE(got(kData) == body.substr(65'535));
}

TEST_F(Http2Proxy, AResponseThatWasCutDoesNotLookWhole) {
    send(client_, post(1, kEnd));
    send(server(), "HTTP/1.1 200 OK\r\n\r\na");
    reset(server());
    EXPECT_EQ(got(kReset), number(2));
}

TEST_F(Http2Proxy, MalformedStreamsReachNoServer) {
    std::uint32_t id = 1;
    for (const auto& field : Fields{{"note", "two\nlines"},
                                    {"note", " a"},
                                    {"Note", "a"},
                                    {"a b", "c"},
                                    {"a:b", "c"},
                                    {"cookie", "a\r\nb: c"},
                                    {"connection", "close"},
                                    {"transfer-encoding", "chunked"},
                                    {"te", "gzip"},
                                    {":path", "/y"},
                                    {":status", "200"},
                                    {"content-length", "1"}}) {
        send(client_, post(id += 2, kEnd, {field}));
        EXPECT_EQ(got(kReset), number(1)) << field.first;
    }
    for (const auto& [name, value] :
         Fields{{"host", "b"}, {"content-length", "+0"}, {"", "/x HTTP/1.1"}, {"", "/x\r\n"}}) {
        send(client_, name.empty() ? post(id += 2, kEnd, {}, value) : post(id += 2, kEnd, {{name, value}}));
        EXPECT_EQ(got(kData), "400 Bad Request\n") << value;
    }
    EXPECT_TRUE(servers.empty());
}

TEST_F(Http2Proxy, ABodyMustHaveItsLength) {
    for (const std::uint32_t id : {1U, 3U}) {
        send(client_, post(id, 0, {{"content-length", "2"}}));
        server().take();
        send(client_, frame(kData, kEnd, id, std::string(id, 'x')));
        EXPECT_EQ(got(kReset), number(1));
        EXPECT_LT(server().take().size(), 2U);
        EXPECT_EQ(server().connection, nullptr);
    }
}

TEST_F(Http2Proxy, AWaitingUploadStallsNoOther) {
    const auto upload = [this](std::uint32_t id) {
        for (int i = 0; i < 3; ++i)
            send(client_, frame(kData, 0, id, std::string(16384, 'x')));
        return got(kWindow, id);
    };
    send(client_, post(1, 0, {}, "/full") + post(3, 0, {}, "/full"));
    EXPECT_EQ(upload(3), "");
    EXPECT_NE(upload(1), "");
    reset(server());
    balancer.serve_queue();
    run();
    EXPECT_NE(got(kWindow, 3), "");
    EXPECT_GT(server().take().size(), 3U * 16384);
}

TEST_F(Http2Proxy, TooManyStreamsAreNotOpened) {
    for (std::uint32_t id = 1; id < 400; id += 2)
        send(client_, post(id, kEnd));
    EXPECT_EQ(servers.size(), http::Http2Codec::kDefaultStreams);
}

TEST_F(Http2Proxy, CancelledStreamsReachNoServerAndTooManyEndTheConnection) {
    for (std::uint32_t n = 0; n <= http::Http2Codec::kMaxUnanswered; ++n) {
        ASSERT_EQ(client_.ending, Connection::Ending::none);
        send(client_, post(2 * n + 1, kEnd) + (n == 1000 ? "" : frame(kReset, 0, 2 * n + 1, number(8))));
    }
    EXPECT_NE(client_.ending, Connection::Ending::none);
    EXPECT_TRUE(servers.empty());
}

TEST_F(Http2Proxy, ExpiredDeadlinesDoNotEndTheConnection) {
    for (std::uint32_t id = 1; id < 3000; id += 2) {
        send(client_, post(id, kEnd));
        balancer.set_time(now += std::chrono::milliseconds(50));
        send(client_, frame(kReset, 0, id, number(8)));
    }
    EXPECT_EQ(got(kGoAway), "");
    EXPECT_EQ(servers.size(), 1500U);
}

TEST_F(Http2Proxy, OnlyAPostThatTheServerLeftUnreadIsRefused) {
    std::uint32_t id = 1;
    for (const bool is_read : {false, true}) {
        send(client_, post(id += 2, kEnd));
        send(server(), "HTTP/1.1 204 \r\n\r\n");
        send(client_, post(id += 2, kEnd));
        is_read ? close(server()) : reset(server());
        EXPECT_EQ(got(kReset), number(is_read ? 2 : 7));
    }
}

TEST_F(Http2Proxy, StreamsShareAServerConnectionAndKeepTheirResetCode) {
    send(client_, post(1, kEnd, {}, "/h2") + post(3, kEnd, {}, "/h2") + post(5, kEnd, {}, "/h2"));
    send(server(), frame(kSettings, 0, 0, ""));
    balancer.serve_queue();
    run();
    ASSERT_EQ(servers.size(), 1U);
    send(server(), headers(3, 0, {{":status", "200"}}) + frame(kData, 0, 3, "ab") + frame(kReset, 0, 3, number(8)));
    EXPECT_THAT(client_.take(), testing::EndsWith(frame(kData, 0, 3, "ab") + frame(kReset, 0, 3, number(8))));
    send(server(), frame(kReset, 0, 5, number(7)));
    ASSERT_EQ(servers.size(), 2U) << "a refused stream is repeated";
    send(server(), frame(kSettings, 0, 0, "") + headers(1, 0, {{":status", "200"}}) + frame(kData, kEnd, 1, "cd"));
    EXPECT_EQ(got(kData, 5), "cd");
}

TEST_F(Http2Proxy, AServerConnectionThatMayBeStuckGetsNoMoreStreams) {
    send(client_, post(1, 0, {}, "/h2"));
    send(server(), frame(kSettings, 0, 0, ""));
    for (int i = 0; i < 5; ++i)
        send(client_, frame(kData, 0, 1, std::string(16384, 'x')));
    send(client_, post(3, kEnd, {}, "/h2"));
    ASSERT_EQ(servers.size(), 2U) << "the window of the first one is used up";
    send(server(), frame(kSettings, 0, 0, ""));
    pass(std::chrono::seconds(30));
    send(client_, post(5, kEnd, {}, "/h2"));
    EXPECT_EQ(servers.size(), 2U) << "it has answered since its last request";
    send(client_, frame(kReset, 0, 5, number(8)));
    pass(std::chrono::seconds(3));
    send(client_, post(7, kEnd, {}, "/h2"));
    EXPECT_EQ(servers.size(), 3U) << "the second one is silent";
}

TEST_F(Http2Proxy, OnlyTheFirstServerConnectionWaitsForItsLimit) {
    for (std::uint32_t id = 1; id < 20; id += 2)
        send(client_, post(id, kEnd, {}, "/h2"));
    ASSERT_EQ(servers.size(), 1U);
    send(server(), frame(kSettings, 0, 0, std::string{0, 3} + number(2)));
    balancer.serve_queue();
    run();
    EXPECT_EQ(servers.size(), 5U);
    EXPECT_FALSE(balancer.has_queue());
}

TEST_F(Http2Proxy, AServerThatTakesOneStreamOfEachConnectionServesAll) {
    for (std::uint32_t id = 1; id < 20; id += 2)
        send(client_, post(id, kEnd, {}, "/h2"));
    for (std::size_t i = 0; i < servers.size(); ++i) {
        send(*servers[i], frame(kSettings, 0, 0, ""));
        balancer.serve_queue();
        run();
        send(*servers[i], headers(1, 0, {{":status", "200"}}) + frame(kData, kEnd, 1, "x") +
                              frame(kGoAway, 0, 0, number(1) + number(0)));
    }
    EXPECT_EQ(got(kData), "xxxxxxxxxx");
}

TEST_F(Http2Proxy, ALargeHeadSharesNoConnectionWithOtherClients) {
    send(client_, post(1, kEnd, {}, "/h2"));
    send(server(), frame(kSettings, 0, 0, ""));
    send(connect(), "GET /h2 HTTP/1.1\r\nHost: a\r\nA: " + std::string(8000, 'a') + "\r\n\r\n");
    ASSERT_EQ(servers.size(), 2U);
    send(server(), frame(kSettings, 0, 0, ""));
    server().take();
    auto& other = connect();
    send(other, "POST /h2 HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nA: " + std::string(8000, 'a') +
                    "\r\n\r\n");
    EXPECT_THAT(other.take(), testing::StartsWith("HTTP/1.1 431 "));
    EXPECT_EQ(server().take(), "");
}

TEST_F(Http2Proxy, ALateResetDoesNotSayThatThePostIsUnread) {
    send(client_, post(1, kEnd));
    send(server(), "HTTP/1.1 204 \r\n\r\n");
    send(client_, post(3, kEnd));
    pass(std::chrono::seconds(1));
    reset(server());
    EXPECT_EQ(got(kReset), number(2));
}

TEST_F(Http2Proxy, ADrainOpensNoStreamAndLingersAfterTheLastOne) {
    send(client_, post(1, kEnd));
    balancer.drain(Time::max());
    client_.is_stalled = true;
    pass(std::chrono::seconds(1));
    client_.is_stalled = false;
    send(client_, post(3, kEnd));
    ASSERT_EQ(servers.size(), 1U);
    send(server(), "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
    EXPECT_THAT(client_.take(), testing::AllOf(testing::StartsWith(frame(kGoAway, 0, 0, number(1) + number(0))),
                                               testing::EndsWith("ok")));
    EXPECT_EQ(client_.ending, Connection::Ending::shut_down);
}

TEST_F(Http2Proxy, AMoveTakesTheRequestsThatCrossItsFirstGoaway) {
    const auto goaway_after = [this](int milliseconds) {
        balancer.set_time(now += std::chrono::milliseconds(milliseconds));
        balancer.apply_moves();
        run();
        return got(kGoAway);
    };
    write_moves(*memory, {{kListener.address, Move{}}});
    EXPECT_EQ(goaway_after(500), "");  // it has sent no request yet
    send(client_, post(1, kEnd));
    EXPECT_EQ(goaway_after(20), number(0x7fffffff) + number(0));
    send(client_, post(3, kEnd));
    EXPECT_EQ(servers.size(), 2U);
    EXPECT_EQ(goaway_after(250), number(3) + number(0));
}

TEST_F(Http2Proxy, PingsKeepNoConnectionOpen) {
    pass(std::chrono::seconds(30));
    send(client_, frame(kPing, 0, 0, "12345678"));
    EXPECT_EQ(got(kPing), "12345678");
    pass(std::chrono::seconds(30));
    EXPECT_NE(got(kGoAway), "");
    EXPECT_EQ(client_.ending, Connection::Ending::shut_down);
    pass(std::chrono::seconds(60));
    EXPECT_EQ(client_.ending, Connection::Ending::close);
}

}  // namespace
}  // namespace lvs::proxy
