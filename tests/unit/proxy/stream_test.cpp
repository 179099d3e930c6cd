// SPDX-License-Identifier: GPL-2.0-or-later
//
// Connections of clients, byte by byte and at any time.
#include "lvsd/proxy/http/stream.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/proxy/http/h2_client_codec.hpp"

namespace lvs::proxy {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;
using Use = Stream::Use;

const IpAddress kClient = IpAddress::from_v4(0xc0000207);
const Endpoint kServer{IpAddress::from_v4(0x0a000001), 80};
const ServiceConfig kConfig(Mode::http,
                            {{{"", ""}, false, {{kServer, 1}}},
                             {{"old.org", ""}, true, {}},
                             {{"api.org", "/v1/"}, false, {{kServer, 1}}},
                             {{"rules.org", ""},
                              false,
                              {{kServer, 1}},
                              {.timeout = 5s,
                               .max_body = 4,
                               .sticky_cookie = "to",
                               .webroot = "",
                               .request = {{"Host: in", "X-Forwarded-Proto: https"}, {"A: 2"}, {"x-forwarded-for"}},
                               .response = {{"B: 2"}, {}, {"Server"}}}}});
const std::string kGet = "GET /a HTTP/1.1\r\nHost: b.org\r\n\r\n";
const std::string kOk = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

std::string take(Output& output) {
    std::string out(output.rest());
    output.on_sent(out.size());
    return out;
}

struct HttpSession : testing::Test {
    // The client sends; then the driver gives a server if one is needed. Returns what the server gets.
    std::string request(std::string_view text) {
        stream.on_client(now, text, kConfig);
        return serve();
    }
    std::string serve() {
        if (stream.needs_server()) stream.on_server_chosen();
        return take(stream.to_server);
    }
    // The server answers. Returns what the client gets.
    std::string respond(std::string_view text) {
        stream.on_server(now, text);
        return take(stream.to_client);
    }
    Time now{};
    Stream stream{kConfig, kClient, false, now};
};

TEST_F(HttpSession, says_who_may_reuse_the_server_connection) {
    using Reuse = Stream::Reuse;
    const auto asks = [](std::string_view method, std::string_view rest) {
        return fmt::format("{} /a HTTP/1.1\r\nHost: b.org\r\n{}", method, rest);
    };
    const auto answers = [](int status, std::string_view fields = "") {
        return fmt::format("HTTP/1.1 {} \r\n{}Content-Length: 0\r\n\r\n", status, fields);
    };
    const std::string body = "Content-Length: 2\r\n\r\nab";
    const std::tuple<std::string, std::string, Reuse> cases[] = {
        {asks("GET", "Authorization: NTLM abc\r\n\r\n"), kOk, Reuse::login},
        {kGet, kOk, Reuse::shared},
        {asks("GET", "AUTHORIZATION:\tnegotiate abc\r\n\r\n"), kOk, Reuse::login},
        {asks("GET", "Authorization: Basic abc\r\nProxy-Authorization: Kerberos abc\r\n\r\n"), kOk, Reuse::login},
        {kGet, answers(401, "WWW-Authenticate: Basic realm=\"a\", Nego2\r\n"), Reuse::client},
        {kGet, answers(407, "Proxy-Authenticate: NTLM\r\n"), Reuse::client},
        {asks("GET", "Authorization: Bearer ntlm\r\n\r\n"), answers(401, "WWW-Authenticate: Basic\r\n"), Reuse::shared},
        {asks("POST", body), kOk, Reuse::shared},
        {kGet, answers(304), Reuse::shared},
        {asks("POST", body), answers(302), Reuse::client},
        {asks("GET", body), kOk, Reuse::client},
        {asks("HEAD", "\r\n"), answers(200), Reuse::client},
        {kGet, "HTTP/1.1 204 \r\nContent-Length: 2\r\n\r\n", Reuse::client},
        {asks("GET", "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n"), kOk, Reuse::client},
    };
    for (const auto& [sent, answer, reuse] : cases) {
        request(sent);
        respond(answer);
        EXPECT_EQ(stream.server(), Use::free) << sent << answer;
        EXPECT_EQ(stream.reuse(), reuse) << sent << answer;
        stream.begin_next(now, kConfig);
    }
}

TEST_F(HttpSession, passes_requests_and_answers_on) {
    for (int i = 0; i < 3; ++i) {
        EXPECT_EQ(request(kGet),
                  "GET /a HTTP/1.1\r\nHost: b.org\r\nX-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: http\r\n\r\n");
        EXPECT_EQ(stream.server(), Use::busy);
        EXPECT_EQ(respond(kOk), kOk);
        EXPECT_EQ(stream.server(), Use::free);
        stream.begin_next(now, kConfig);
        EXPECT_FALSE(stream.is_over());
    }
}

TEST_F(HttpSession, rewrites_headers) {
    EXPECT_EQ(
        request("GET / HTTP/1.1\r\nHost: rules.org\r\nA: 1\r\nX-Forwarded-For: 10.9.9.9\r\n\r\n"),
        "GET / HTTP/1.1\r\nA: 1\r\nX-Forwarded-For: 192.0.2.7\r\nHost: in\r\nX-Forwarded-Proto: https\r\nA: 2\r\n\r\n");
    EXPECT_EQ(respond("HTTP/1.1 204 No\r\nb: 1\r\nSERVER: x\r\nC: 1\r\n\r\n"),
              "HTTP/1.1 204 No\r\nC: 1\r\nB: 2\r\n\r\n");
}

TEST_F(HttpSession, sets_the_cookie_only_if_the_server_is_another) {
    for (const auto chosen : {0xabU, 0xcdU}) {
        stream.on_client(now, "GET / HTTP/1.1\r\nHost: rules.org\r\nCookie: auto=1; to2=2; to=ab\r\n\r\n", kConfig);
        EXPECT_EQ(stream.sticky(), 0xabU);
        stream.on_server_chosen(chosen);
        EXPECT_EQ(respond(kOk).contains(fmt::format("Set-Cookie: to={:x};", chosen)), chosen != 0xab);
        stream.begin_next(now, kConfig);
    }
}

TEST_F(HttpSession, refuses_a_head_that_its_own_fields_make_too_large_for_http2) {
    Route route{{"", ""}, false, {{kServer, 1}}};
    route.settings.server_protocol = model::ServerProtocol::http2;
    const ServiceConfig config(Mode::http, std::vector<Route>{route});
    const std::string start = "GET / HTTP/1.1\r\nHost: b.org\r\n";
    const auto added = "X-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: http\r\n"s;
    auto most_fields = start;
    for (std::size_t fields = 3; fields < http::kMaxFields; ++fields)  // Host and the added ones are 3
        most_fields += "A: 1\r\n";
    const auto most_bytes = start + "A: " + std::string(http::kMaxHead - start.size() - added.size() - 7, 'a') + "\r\n";
    for (const auto& head : {most_fields, most_bytes}) {
        Stream fits(config, kClient, false, now);
        fits.on_client(now, head + "\r\n", config);
        ASSERT_TRUE(fits.needs_server());
        H2ClientCodec upstream;
        upstream.on_request(fits.to_server.rest());
        EXPECT_FALSE(upstream.has_ended());

        Stream too_large(config, kClient, false, now);
        too_large.on_client(now, head + "B: 1\r\n\r\n", config);
        EXPECT_FALSE(too_large.needs_server());
        EXPECT_THAT(take(too_large.to_client), StartsWith("HTTP/1.1 431 "));
    }
    EXPECT_THAT(request(most_fields + "B: 1\r\n\r\n"), HasSubstr("B: 1")) << "a server with HTTP/1.1 decides itself";
}

TEST_F(HttpSession, counts_the_chunks_of_a_body_against_the_limit) {
    EXPECT_THAT(request("PUT / HTTP/1.1\r\nHost: rules.org\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nabcd\r\n"),
                HasSubstr("abcd"));
    EXPECT_EQ(stream.due(), now + 5s);
    EXPECT_EQ(request("1\r\ne\r\n0\r\n\r\n"), "");
    EXPECT_THAT(take(stream.to_client), StartsWith("HTTP/1.1 413 "));
    EXPECT_EQ(stream.server(), Use::spent);
}

TEST_F(HttpSession, takes_bytes_one_by_one) {
    const std::string post =
        "POST /v1/x HTTP/1.1\r\nHost: api.org\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n";
    std::string got;
    for (const char c : post + kGet)
        got += request({&c, 1});
    EXPECT_EQ(stream.route(), 2U);
    EXPECT_THAT(got, testing::EndsWith("X-Forwarded-Proto: http\r\n\r\n3\r\nabc\r\n0\r\n\r\n"));
    std::string answer;
    for (const char c : "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n"s)
        answer += respond({&c, 1});
    EXPECT_EQ(answer, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n");
    EXPECT_EQ(stream.server(), Use::free);
    stream.begin_next(now, kConfig);
    EXPECT_THAT(serve(), StartsWith("GET /a ")) << "the request that came early";
}

TEST_F(HttpSession, keeps_fields_of_the_connection_to_itself) {
    const auto got = request(
        "GET / HTTP/1.1\r\nHost: B.org:80\r\nConnection: x-secret, keep-alive\r\nX-Secret: 1\r\nKeep-Alive: 5\r\nTE: "
        "trailers\r\n"
        "Upgrade: h2c\r\nX-Forwarded-For: 1.1.1.1\r\nx-forwarded-for: 2.2.2.2\r\nX-Forwarded-Proto: https\r\nAccept: "
        "a\r\n\r\n");
    EXPECT_EQ(got,
              "GET / HTTP/1.1\r\nHost: B.org:80\r\nAccept: a\r\nX-Forwarded-For: 1.1.1.1, 2.2.2.2, "
              "192.0.2.7\r\nX-Forwarded-Proto: http\r\n\r\n");
    EXPECT_EQ(respond("HTTP/1.1 204 No Content\r\nConnection: close\r\nA: b\r\n\r\n"),
              "HTTP/1.1 204 No Content\r\nA: b\r\n\r\n");
    EXPECT_EQ(stream.server(), Use::spent) << "the server closes; the client's connection goes on";
    stream.begin_next(now, kConfig);
    EXPECT_FALSE(stream.is_over());
}

TEST_F(HttpSession, redirects_to_https) {
    EXPECT_EQ(request("GET /x?y HTTP/1.1\r\nHost: Old.org.:80\r\n\r\n"), "");
    const auto answer = take(stream.to_client);
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 301 Moved Permanently\r\n"));
    EXPECT_THAT(answer, HasSubstr("\r\nLocation: https://old.org/x?y\r\n"));
    EXPECT_THAT(answer, Not(HasSubstr("Connection: close")));
    stream.begin_next(now, kConfig);
    EXPECT_THAT(request(kGet), StartsWith("GET /a ")) << "the connection goes on";
}

TEST_F(HttpSession, refuses_a_bad_request_and_closes) {
    EXPECT_EQ(
        request("GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + kGet),
        "");
    const auto answer = take(stream.to_client);
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 400 Bad Request\r\n"));
    EXPECT_THAT(answer, HasSubstr("Connection: close\r\n"));
    stream.begin_next(now, kConfig);
    EXPECT_EQ(serve(), "");
    EXPECT_TRUE(stream.is_over());
    EXPECT_TRUE(stream.lingers());
    EXPECT_EQ(stream.due(), now + 2s);
}

TEST_F(HttpSession, answers_when_no_server_is_left) {
    stream.on_client(now, kGet, kConfig);
    ASSERT_TRUE(stream.needs_server());
    stream.on_no_server(now);
    EXPECT_THAT(take(stream.to_client), StartsWith("HTTP/1.1 503 "));
    stream.begin_next(now, kConfig);
    EXPECT_THAT(request(kGet), StartsWith("GET /a "));
}

TEST_F(HttpSession, repeats_a_request_that_no_server_answered) {
    const auto first = request(kGet);
    ASSERT_TRUE(stream.can_retry());
    stream.retry();
    EXPECT_TRUE(stream.needs_server());
    EXPECT_EQ(serve(), first);
    respond("HTTP/1.1 ");
    EXPECT_FALSE(stream.can_retry()) << "the answer has begun";
}

TEST_F(HttpSession, repeats_no_request_that_may_have_had_an_effect) {
    stream.on_client(now, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n", kConfig);
    EXPECT_TRUE(stream.can_retry()) << "nothing was sent";
    serve();
    EXPECT_FALSE(stream.can_retry());
    stream.on_server_lost(now);
    EXPECT_THAT(take(stream.to_client), StartsWith("HTTP/1.1 502 "));
}

TEST_F(HttpSession, repeats_no_request_with_a_body) {
    EXPECT_THAT(request("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc"), testing::EndsWith("abc"));
    EXPECT_TRUE(stream.to_server.is_empty());
    EXPECT_FALSE(stream.can_retry()) << "its bytes are gone";
    stream.on_server_end(now);
    EXPECT_THAT(take(stream.to_client), StartsWith("HTTP/1.1 502 "));
    stream.begin_next(now, kConfig);
    stream.on_client(now, kGet, kConfig);
    EXPECT_TRUE(stream.can_retry()) << "the next request has not begun";
}

TEST_F(HttpSession, ends_an_answer_without_length_with_the_connection) {
    request(kGet);
    EXPECT_EQ(respond("HTTP/1.1 200 OK\r\n\r\nabc"), "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\nabc");
    EXPECT_EQ(stream.server(), Use::busy);
    stream.on_server_end(now);
    EXPECT_TRUE(stream.is_over());
}

TEST_F(HttpSession, never_reuses_a_server_that_sent_too_much) {
    request(kGet);
    EXPECT_EQ(respond(kOk + "HTTP/1.1 200 OK\r\n\r\n"), kOk) << "the rest belongs to nobody";
    EXPECT_EQ(stream.server(), Use::spent);
}

TEST_F(HttpSession, cuts_a_cut_answer) {
    request(kGet);
    respond("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc");
    stream.on_server_end(now);
    EXPECT_TRUE(stream.is_over());
    EXPECT_EQ(take(stream.to_client), "");
}

TEST_F(HttpSession, knows_that_a_reset_has_cut_an_answer_without_length) {
    request(kGet);
    respond("HTTP/1.1 200 OK\r\n\r\nabc");
    stream.on_server_lost(now);
    EXPECT_TRUE(stream.is_over());
    EXPECT_TRUE(stream.is_truncated());
}

TEST_F(HttpSession, knows_that_a_timeout_has_cut_an_answer_without_length) {
    request(kGet);
    respond("HTTP/1.1 200 OK\r\n\r\nabc");
    stream.on_time(now + 60s);
    EXPECT_TRUE(stream.is_over());
    EXPECT_TRUE(stream.is_truncated());
}

TEST_F(HttpSession, knows_that_a_large_body_has_cut_an_answer_without_length) {
    request("PUT / HTTP/1.1\r\nHost: rules.org\r\nTransfer-Encoding: chunked\r\n\r\n");
    respond("HTTP/1.1 200 OK\r\n\r\nabc");
    request("5\r\nabcde\r\n");
    EXPECT_TRUE(stream.is_over());
    EXPECT_TRUE(stream.is_truncated());
}

TEST_F(HttpSession, forgets_the_incomplete_head_of_a_failed_server) {
    request(kGet);
    respond("HTTP/1.1 404 Not Found\r\nServer: ");
    stream.on_server_end(now);
    EXPECT_THAT(take(stream.to_client), StartsWith("HTTP/1.1 502 "));
    stream.begin_next(now, kConfig);
    request(kGet);
    EXPECT_EQ(respond(kOk), kOk);
}

TEST_F(HttpSession, passes_interim_answers_on) {
    EXPECT_THAT(request("POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n"),
                HasSubstr("Expect: 100-continue\r\n"));
    EXPECT_EQ(respond("HTTP/1.1 100 Continue\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    EXPECT_EQ(request("abc"), "abc");
    EXPECT_EQ(respond("HTTP/1.1 103 Early Hints\r\n\r\n" + kOk), "HTTP/1.1 103 Early Hints\r\n\r\n" + kOk);
    EXPECT_EQ(stream.server(), Use::free);
}

TEST_F(HttpSession, closes_after_an_answer_that_came_before_the_request_ended) {
    request("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 300\r\n\r\nabc");
    EXPECT_THAT(respond(kOk), HasSubstr("Connection: close\r\n"));
    EXPECT_EQ(stream.server(), Use::spent);
    EXPECT_TRUE(stream.is_over());
    EXPECT_TRUE(stream.lingers()) << "closing at once could cost the client its answer";
}

TEST_F(HttpSession, does_not_reuse_a_server_that_got_only_a_part_of_the_body) {
    request("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\nabc");
    stream.on_client(now, "def", kConfig);
    EXPECT_EQ(respond(kOk), kOk);
    EXPECT_EQ(stream.server(), Use::spent);
}

TEST_F(HttpSession, becomes_a_tunnel_for_a_websocket) {
    const auto got = request(
        "GET /ws HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: x\r\n\r\n");
    EXPECT_THAT(got, HasSubstr("\r\nSec-WebSocket-Key: x\r\n"));
    EXPECT_THAT(got, HasSubstr("\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"));
    const std::string answer = "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n";
    EXPECT_EQ(respond(answer + "\x81\x01z"), answer + "\x81\x01z");
    now += 30min;
    stream.on_time(now);
    EXPECT_FALSE(stream.is_over()) << "silent since the upgrade";
    EXPECT_EQ(request("\x81\x01y"), "\x81\x01y");
    now += 30min;
    stream.on_time(now);
    EXPECT_FALSE(stream.is_over());
    stream.on_server_end(now);
    EXPECT_TRUE(stream.ends_client());
    EXPECT_FALSE(stream.is_over());
    stream.on_client_end(now);
    EXPECT_TRUE(stream.is_over());
}

TEST_F(HttpSession, tells_the_server_that_the_client_left_before_the_upgrade) {
    request("GET /ws HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
    stream.on_client_end(now);
    respond("HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n");
    EXPECT_TRUE(stream.ends_server());
    stream.on_server_end(now);
    EXPECT_TRUE(stream.is_over());
}

TEST_F(HttpSession, upgrades_to_no_other_http) {
    for (const auto* name : {"h2c", "websocket, H2C"}) {
        const auto asked = fmt::format("GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: {}\r\n\r\n", name);
        EXPECT_THAT(request(asked), testing::AllOf(StartsWith("GET / "), Not(HasSubstr("pgrade"))));
        respond(kOk);
        stream.begin_next(now, kConfig);
    }
}

TEST_F(HttpSession, refuses_an_upgrade_nobody_asked_for) {
    request(kGet);
    EXPECT_THAT(respond("HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n"),
                StartsWith("HTTP/1.1 502 "));
}

TEST_F(HttpSession, serves_a_client_of_version_1_0) {
    EXPECT_THAT(request("GET / HTTP/1.0\r\n\r\n"), StartsWith("GET / HTTP/1.0\r\nHost: \r\n"));
    EXPECT_THAT(respond(kOk), HasSubstr("Connection: close\r\n"));
    EXPECT_TRUE(stream.is_over());
}

// A client that sends a byte a second has as much time for its head as any other.
TEST_F(HttpSession, ends_a_slow_head) {
    for (const char c : kGet.substr(0, 29)) {
        stream.on_client(now, {&c, 1}, kConfig);
        now += 1s;
        stream.on_time(now);
        EXPECT_FALSE(stream.is_over());
    }
    now += 1s;
    stream.on_time(now);
    EXPECT_THAT(take(stream.to_client), StartsWith("HTTP/1.1 408 "));
    EXPECT_TRUE(stream.is_over());
}

TEST_F(HttpSession, does_not_wait_for_ever) {
    request(kGet);
    now += 60s;
    stream.on_time(now);
    EXPECT_THAT(take(stream.to_client), StartsWith("HTTP/1.1 504 "));
    EXPECT_EQ(stream.server(), Use::spent);
    stream.begin_next(now, kConfig);
    now += 60s;
    stream.on_time(now);
    EXPECT_TRUE(stream.is_over());
    EXPECT_EQ(take(stream.to_client), "") << "an idle connection ends without a word";
}

TEST_F(HttpSession, lets_a_slow_client_read_its_answer) {
    request(kGet);
    stream.on_server(now, "HTTP/1.1 200 OK\r\nContent-Length: 300\r\n\r\n" + std::string(300, 'x'));
    stream.begin_next(now, kConfig);
    for (int i = 0; i < 5; ++i) {
        now += 50s;
        stream.on_time(now);
        stream.on_client_took(now, 50);
    }
    EXPECT_FALSE(stream.is_over());
    now += 60s;
    stream.on_time(now);
    EXPECT_TRUE(stream.is_over()) << "it has stopped";
}

TEST_F(HttpSession, stops_reading_when_the_other_side_does_not) {
    stream.on_client(now, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000\r\n\r\n", kConfig);
    stream.on_server_chosen();
    int chunks = 0;
    for (; stream.wants_client() && chunks < 100; ++chunks)
        stream.on_client(now, std::string(65536, 'a'), kConfig);
    EXPECT_LT(chunks, 6);
    take(stream.to_server);
    EXPECT_TRUE(stream.wants_client());
}

// ---- TLS passed through -------------------------------------------------------------------------------------

TEST(TlsSession, passes_every_byte_on) {
    const ServiceConfig config(Mode::tls, {{{"www.example.org", ""}, false, {{kServer, 1}}}});
    const auto hello = "\x16\x03\x01\x00\x47\x01\x00\x00\x43\x03\x03"s + std::string(32, 'r') +
                       "\x00\x00\x02\x13\x01\x01\x00"s + "\x00\x18\x00\x00\x00\x14\x00\x12\x00\x00\x0f"s +
                       "www.example.org";
    Time now{};
    Stream stream(config, kClient, false, now);
    stream.on_client(now, hello.substr(0, 60), config);
    EXPECT_FALSE(stream.needs_server());
    stream.on_client(now, hello.substr(60) + "more", config);
    ASSERT_TRUE(stream.needs_server());
    EXPECT_TRUE(stream.can_retry());
    stream.on_client(now, ", early data", config);
    stream.on_server_chosen();
    EXPECT_EQ(take(stream.to_server), hello + "more, early data");
    stream.on_server(now, "GET / HTTP/1.1\r\n\r\n");
    EXPECT_EQ(take(stream.to_client), "GET / HTTP/1.1\r\n\r\n");
    stream.on_client_end(now);
    EXPECT_TRUE(stream.ends_server());
    stream.on_server(now, "last");
    stream.on_server_end(now);
    EXPECT_FALSE(stream.is_over()) << "bytes are left";
    EXPECT_EQ(take(stream.to_client), "last");
    EXPECT_TRUE(stream.is_over());

    Stream other(config, kClient, false, now);
    auto unknown = hello;
    unknown[unknown.size() - 1] = 'x';
    other.on_client(now, unknown, config);
    EXPECT_FALSE(other.needs_server());
    EXPECT_EQ(take(other.to_client), "\x15\x03\x03\x00\x02\x02\x70"s) << "unrecognized_name";
    EXPECT_TRUE(other.is_over());

    Stream plain(config, kClient, false, now);
    plain.on_client(now, kGet, config);
    EXPECT_TRUE(plain.is_over());
    EXPECT_EQ(take(plain.to_client), "");
}

}  // namespace
}  // namespace lvs::proxy
