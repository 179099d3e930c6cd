// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/h2_server_codec.hpp"

#include <gtest/gtest.h>

namespace lvs::proxy {
namespace {

class Streams : public testing::Test {
protected:
    enum Type : char { kData = 0, kHeaders = 1, kReset = 3, kSettings = 4, kPing = 6, kGoAway = 7, kWindow = 8 };
    static constexpr Duration kPatience = std::chrono::seconds(60);
    static constexpr char kEnd = 1, kWhole = 4;

    Streams() {
        http2_.on_client({}, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
        send(kSettings, 0, 0, "");
        got(kSettings);
        send(kSettings, 1, 0, "");
    }
    void send(Type type, char flags, int id, const std::string& payload, Time now = {}) {
        const auto size = payload.size();
        http2_.on_client(
            now, std::string{0, char(size >> 8U), char(size), type, flags, 0, 0, char(id >> 8), char(id)} + payload);
    }
    // Fields as literals without an index (RFC 7541 6.2.2).
    void open(int id, char flags, std::vector<std::pair<std::string, std::string>> fields = {}) {
        fields.insert(fields.begin(),
                      {{":method", "POST"}, {":scheme", "https"}, {":path", "/x"}, {":authority", "a"}});
        std::string block;
        for (const auto& [name, value] : fields)
            block += std::string{0, char(name.size())} + name + char(value.size()) + value;
        send(kHeaders, flags | kWhole, id, block);
    }
    // The payloads of the frames of this type since the last call.
    std::string got(Type type) {
        http2_.write({});
        std::string out;
        for (auto rest = http2_.to_client.rest(); !rest.empty();) {
            const std::size_t size = std::uint8_t(rest[1]) * 256U + std::uint8_t(rest[2]);
            if (rest[3] == type) out += rest.substr(9, size);
            rest.remove_prefix(9 + size);
        }
        http2_.to_client.clear();
        return out;
    }

    H2ServerCodec http2_{Time{}, kPatience};
};

TEST_F(Streams, BecomeRequestsAndBack) {
    open(1, 0, {{"cookie", "a=1"}, {"accept", "*/*"}, {"cookie", "b=2"}});
    send(kData, 0, 1, "");
    send(kData, kEnd, 1, "hello");
    ASSERT_EQ(http2_.take_opened(), std::vector{1});
    EXPECT_EQ(http2_.take_request(1),
              "POST /x HTTP/1.1\r\nHost: a\r\nConnection: close\r\naccept: */*\r\ncookie: a=1; b=2\r\n"
              "Transfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n");
    http2_.on_response(1, "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nab");
    EXPECT_FALSE(http2_.wants_response(1));
    EXPECT_EQ(got(kData), "ab");
    http2_.on_response(1, "c\r\n0\r\n\r\n");
    EXPECT_EQ(got(kData), "c");
    EXPECT_FALSE(http2_.is_open(1));
}

TEST_F(Streams, AnAnswerThatWasCutDoesNotLookWhole) {
    open(1, kEnd);
    http2_.on_response(1, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n");
    http2_.on_response_end(1);
    EXPECT_EQ(got(kReset), std::string("\0\0\0\2", 4));
}

TEST_F(Streams, NorDoesOneWithoutALength) {
    open(1, kEnd);
    http2_.on_response(1, "HTTP/1.1 200 OK\r\n\r\na");
    http2_.on_response_end(1, true);
    EXPECT_EQ(got(kReset), std::string("\0\0\0\2", 4));
}

TEST_F(Streams, MalformedOnesBecomeNoRequest) {
    open(1, kEnd, {{"note", "two\nlines"}});
    open(3, kEnd, {{"connection", "close"}});
    open(5, kEnd, {{"content-length", "1"}});
    EXPECT_TRUE(http2_.take_opened().empty());
}

TEST_F(Streams, ABodyWaitsForItsServer) {
    open(1, 0);
    for (int i = 0; i < 16; ++i)
        send(kData, 0, 1, std::string(16384, 'x'));
    EXPECT_EQ(got(kWindow), "");
    EXPECT_GT(http2_.take_request(1).size(), 16U * 16384);
    EXPECT_NE(got(kWindow), "");
}

TEST_F(Streams, TooManyAreNotOpened) {
    for (int id = 1; id < 400; id += 2)
        open(id, kEnd);
    EXPECT_EQ(http2_.take_opened().size(), H2ServerCodec::kMaxStreams);
}

TEST_F(Streams, TooManyWithoutAnAnswerEndTheConnection) {
    for (int n = 0; n <= int{H2ServerCodec::kMaxUnanswered}; ++n) {
        ASSERT_FALSE(http2_.is_over());
        open(2 * n + 1, kEnd);
        if (http2_.is_open(2 * n + 1)) http2_.on_response_end(2 * n + 1);
        got(kReset);
    }
    EXPECT_TRUE(http2_.is_over());
}

TEST_F(Streams, OneThatIsRefusedLeavesTheConnectionOpen) {
    open(1, kEnd);
    http2_.refuse(1);
    EXPECT_EQ(got(kReset), std::string("\0\0\0\7", 4));
    EXPECT_FALSE(http2_.is_open(1) || http2_.is_over());
}

TEST_F(Streams, NoneIsOpenedWhileTheGoAwayWaits) {
    open(1, kEnd);
    http2_.drain();
    open(3, kEnd);
    EXPECT_EQ(http2_.take_opened(), std::vector{1});
    EXPECT_EQ(got(kGoAway), std::string("\0\0\0\1\0\0\0\0", 8));
    http2_.on_response(1, "HTTP/1.1 204 No Content\r\n\r\n");
    EXPECT_NE(got(kHeaders), "");
    EXPECT_TRUE(http2_.is_over());
}

TEST_F(Streams, TheConnectionLingersAfterTheLastOne) {
    open(1, kEnd);
    http2_.drain();
    http2_.on_response(1, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
    EXPECT_EQ(got(kData), "ok");
    send(kPing, 0, 0, "12345678");
    EXPECT_EQ(got(kPing), "");
    EXPECT_TRUE(http2_.is_over() && http2_.lingers());
    http2_.on_time(Time(kPatience));
    EXPECT_FALSE(http2_.lingers());
}

TEST_F(Streams, PingsKeepNoConnectionOpen) {
    send(kPing, 0, 0, "12345678", Time(kPatience / 2));
    http2_.on_time(Time(kPatience / 2));
    EXPECT_EQ(got(kPing), "12345678");
    http2_.on_time(Time(kPatience));
    EXPECT_NE(got(kGoAway), "");
    EXPECT_TRUE(http2_.is_over());
}

}  // namespace
}  // namespace lvs::proxy
