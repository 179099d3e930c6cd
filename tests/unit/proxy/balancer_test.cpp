// SPDX-License-Identifier: GPL-2.0-or-later
//
// Connections of clients and servers with HTTP/1.1, and tunnels: byte by byte and at any time.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;
using Ending = Connection::Ending;

const Endpoint kServer{IpAddress::from_v4(0x0a000001), 80}, kSecondServer{IpAddress::from_v4(0x0a000002), 80};
const std::vector<TestRoute> kRoutes{
    {.servers = {{kServer, 1}}},
    {.match = {.hosts = {"old.org"}}, .action = model::Redirect{"https"}},
    {.match = {.hosts = {"two.org"}}, .servers = {{kServer, 1}, {kSecondServer, 1}}},
    {.match = {.hosts = {"rules.org"}},
     .servers = {{kServer, 1}},
     .action = model::ToPool{.sticky_cookie = "to"},
     .rules = {.request = {{"Host: in", "X-Forwarded-Proto: https"}, {"A: 2"}, {"x-forwarded-for"}},
               .response = {{"B: 2"}, {}, {"Server"}}},
     .settings = {.timeout = 5s, .max_body = 4}}};
const std::string kGet = "GET /a HTTP/1.1\r\nHost: b.org\r\n\r\n";
const std::string kPost = "POST /a HTTP/1.1\r\nHost: b.org\r\nContent-Length: 2\r\n\r\nab";
const std::string kOk = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
const std::string kUpgrade = "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n";
const std::string kSwitch = "HTTP/1.1 101 Switching Protocols\r\n" + kUpgrade;

struct Http1Proxy : testing::Test, Rig {
    Http1Proxy() : Rig(config_with(Mode::http, kRoutes)) {}
    // Returns what a server has got, which becomes `server`.
    std::string served() {
        for (auto* each : servers)
            if (!each->received.empty()) return (server = each)->take();
        return "";
    }
    std::string request(std::string_view text) {
        EXPECT_TRUE(send(*client, text));
        return served();
    }
    // Returns what the client gets.
    std::string respond(std::string_view text) {
        EXPECT_TRUE(send(*server, text));
        return client->take();
    }
    void exchange() {
        request(kGet);
        EXPECT_EQ(respond(kOk), kOk);
    }
    Peer* client = &connect();
    Peer* server = nullptr;
};

TEST_F(Http1Proxy, passes_requests_and_responses_on_over_one_connection) {
    for (int i = 0; i < 3; ++i) {
        EXPECT_EQ(request(kGet),
                  "GET /a HTTP/1.1\r\nHost: b.org\r\nX-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: http\r\n\r\n");
        EXPECT_EQ(respond(kOk), kOk);
    }
    EXPECT_EQ(servers.size(), 1U);
    pass(4s);
    EXPECT_EQ(server->ending, Ending::close);
}

TEST_F(Http1Proxy, only_a_request_that_can_be_repeated_leaves_a_server_that_acknowledges_nothing) {
    const auto stay_unacknowledged = [&](Duration time, Duration silence) {
        pass(time);
        balancer.on_unacknowledged(static_cast<ServerConnection&>(*server->connection), silence);
        run();
        return served();
    };
    request("GET /a HTTP/1.1\r\nHost: two.org\r\n\r\n");
    const auto* first = server;
    EXPECT_EQ(stay_unacknowledged(2s, 1min), "");
    EXPECT_EQ(stay_unacknowledged(1s, 2s), "");
    EXPECT_THAT(stay_unacknowledged(0s, 3s), StartsWith("GET /a"));
    EXPECT_EQ(first->ending, Ending::reset);
    EXPECT_EQ(respond(kOk), kOk);
    request("POST /a HTTP/1.1\r\nHost: two.org\r\nContent-Length: 2\r\n\r\nab");
    EXPECT_EQ(stay_unacknowledged(10s, 10s), "");
    EXPECT_EQ(respond(kOk), kOk);
}

TEST_F(Http1Proxy, shares_only_server_connections_that_carry_nothing_of_a_client) {
    const auto asks = [](std::string_view method, std::string_view rest) {
        return fmt::format("{} /a HTTP/1.1\r\nHost: b.org\r\n{}", method, rest);
    };
    const auto answers = [](int status, std::string_view fields = "") {
        return fmt::format("HTTP/1.1 {} \r\n{}Content-Length: 0\r\n\r\n", status, fields);
    };
    const std::tuple<std::string, std::string, bool> cases[] = {
        {asks("GET", "Authorization: NTLM abc\r\n\r\n"), kOk, false},
        {kGet, kOk, true},
        {asks("GET", "AUTHORIZATION:\tnegotiate abc\r\n\r\n"), kOk, false},
        {asks("GET", "Authorization: Basic abc\r\nProxy-Authorization: Kerberos abc\r\n\r\n"), kOk, false},
        {kGet, answers(401, "WWW-Authenticate: Basic realm=\"a\", Nego2\r\n"), false},
        {kGet, answers(407, "Proxy-Authenticate: NTLM\r\n"), false},
        {asks("GET", "Authorization: Bearer ntlm\r\n\r\n"), answers(401, "WWW-Authenticate: Basic\r\n"), true},
        {kPost, kOk, true},
        {kGet, answers(304), true},
        {kPost, answers(302), false},
        {asks("GET", "Content-Length: 2\r\n\r\nab"), kOk, false},
        {asks("HEAD", "\r\n"), answers(200), false},
        {kGet, "HTTP/1.1 204 \r\nContent-Length: 2\r\n\r\n", false},
        {asks("GET", kUpgrade), kOk, false},
    };
    for (const auto& [sent, answer, is_shared] : cases) {
        pass(10s);
        auto* first = client = &connect();
        request(sent);
        respond(answer);
        const auto* used = server;
        client = &connect();
        exchange();
        EXPECT_EQ(server == used, is_shared) << sent << answer;
        client = first;
        exchange();
        EXPECT_EQ(server, used) << sent << answer;
        close(*client);
        EXPECT_EQ(used->connection != nullptr, is_shared) << sent << answer;
    }
}

TEST_F(Http1Proxy, rewrites_headers) {
    EXPECT_EQ(
        request("GET / HTTP/1.1\r\nHost: rules.org\r\nA: 1\r\nX-Forwarded-For: 10.9.9.9\r\n\r\n"),
        "GET / HTTP/1.1\r\nHost: in\r\nA: 1\r\nX-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: https\r\nA: 2\r\n\r\n");
    const auto cookie = fmt::format("to={:x}", stats_key(kServer));
    EXPECT_EQ(respond("HTTP/1.1 204 No\r\nb: 1\r\nSERVER: x\r\nC: 1\r\n\r\n"),
              "HTTP/1.1 204 No\r\nC: 1\r\nB: 2\r\nSet-Cookie: " + cookie +
                  "; Path=/; HttpOnly\r\nCache-Control: private\r\n\r\n");
    request("GET / HTTP/1.1\r\nHost: rules.org\r\nCookie: auto=1; to2=2; " + cookie + "\r\n\r\n");
    EXPECT_THAT(respond(kOk), Not(HasSubstr("Set-Cookie")));
}

TEST_F(Http1Proxy, counts_the_chunks_of_a_body_against_the_limit) {
    EXPECT_THAT(request("PUT / HTTP/1.1\r\nHost: rules.org\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nabcd\r\n"),
                HasSubstr("abcd"));
    EXPECT_EQ(request("1\r\ne\r\n0\r\n\r\n"), "");
    EXPECT_THAT(client->take(), StartsWith("HTTP/1.1 413 "));
    EXPECT_EQ(server->ending, Ending::close);
    pass(20s);
    EXPECT_TRUE(send(*client, "more")) << "the client may send all before it reads";
    pass(60s);
    EXPECT_EQ(client->ending, Ending::close);
}

TEST_F(Http1Proxy, takes_bytes_one_by_one) {
    const std::string chunked = "Transfer-Encoding: chunked\r\n\r\n";
    std::string got;
    for (const char c : "POST / HTTP/1.1\r\nHost: a\r\n" + chunked + "2;x=y\r\nab\r\n0\r\nA: 1\r\nHost: b\r\n\r\n")
        got += request({&c, 1});
    EXPECT_THAT(got, EndsWith(chunked + "1\r\na\r\n1\r\nb\r\n0\r\nA: 1\r\n\r\n"));
    const auto response = "HTTP/1.1 200 OK\r\n" + chunked + "1\r\nx\r\n0\r\nB: 2\r\n\r\n";
    got.clear();
    for (const char c : response)
        got += respond({&c, 1});
    EXPECT_EQ(got, response);
}

TEST_F(Http1Proxy, answers_pipelined_requests_after_a_half_close) {
    request(kGet + kGet + kGet);
    for (int i = 0; i < 2; ++i) {
        EXPECT_EQ(respond(kOk), kOk);
        EXPECT_THAT(served(), StartsWith("GET /a "));
    }
    close(*client);
    EXPECT_EQ(respond(kOk), kOk);
    EXPECT_EQ(client->ending, Ending::close);
}

TEST_F(Http1Proxy, ends_a_silent_response_only_if_its_client_has_closed_since_its_last_bytes) {
    const std::vector<std::string> parts{"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n", "a"};
    for (std::size_t before_close = 0; before_close <= parts.size(); ++before_close) {
        client = &connect();
        request(kGet);
        for (std::size_t i = 0; i < before_close; ++i)
            respond(parts[i]);
        pass(2s);
        close(*client);
        pass(before_close == 0 ? 2s : 0s);
        for (std::size_t i = before_close; i < parts.size(); ++i)
            respond(parts[i]);

        pass(2s);
        EXPECT_EQ(server->connection == nullptr, before_close == parts.size()) << before_close;
    }
}

TEST_F(Http1Proxy, keeps_fields_of_the_connection_to_itself) {
    EXPECT_EQ(request("GET / HTTP/1.1\r\nHost: B.org:80\r\nConnection: x-secret, keep-alive\r\nX-Secret: 1\r\n"
                      "Keep-Alive: 5\r\nTE: gzip, trailers\r\nUpgrade: h2c\r\nX-Forwarded-For: 1.1.1.1\r\n"
                      "x-forwarded-for: 2.2.2.2\r\nX-Forwarded-Proto: https\r\nAccept: a\r\n\r\n"),
              "GET / HTTP/1.1\r\nHost: B.org:80\r\nAccept: a\r\nX-Forwarded-For: 192.0.2.7\r\n"
              "X-Forwarded-Proto: http\r\nTE: trailers\r\nConnection: TE\r\n\r\n");
    EXPECT_EQ(respond("HTTP/1.1 204 No Content\r\nConnection: close\r\nContent-Length: 0\r\nA: b\r\n\r\n"),
              "HTTP/1.1 204 No Content\r\nA: b\r\n\r\n");
    EXPECT_EQ(server->ending, Ending::close);
    EXPECT_EQ(client->ending, Ending::none);
}

TEST_F(Http1Proxy, redirects_to_https) {
    EXPECT_EQ(request("GET /x?y HTTP/1.1\r\nHost: Old.org.:80\r\n\r\nOPTIONS * HTTP/1.1\r\nHost: old.org\r\n\r\n"), "");
    const auto answers = client->take();
    EXPECT_THAT(answers, StartsWith("HTTP/1.1 301 Moved Permanently\r\n"));
    EXPECT_THAT(answers, HasSubstr("\r\nLocation: https://old.org/x?y\r\n"));
    EXPECT_THAT(answers, HasSubstr("\r\nLocation: https://old.org/\r\n"));
    exchange();
}

TEST_F(Http1Proxy, refuses_a_bad_request_and_lingers) {
    EXPECT_EQ(
        request("GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + kGet),
        "");
    EXPECT_THAT(client->take(), AllOf(StartsWith("HTTP/1.1 400 Bad Request\r\n"), HasSubstr("Connection: close\r\n")));
    EXPECT_EQ(client->ending, Ending::shut_down);
    EXPECT_EQ(request(kGet), "");
}

// ---- servers that fail --------------------------------------------------------------------------------------

TEST_F(Http1Proxy, says_why_no_server_is_left) {
    refuses = true;
    request(kPost);
    pass_outage();
    EXPECT_THAT(client->take(), StartsWith("HTTP/1.1 503 "));
    refuses = false;
    request("GET /a?secret HTTP/1.1\r\nHost: b.org\r\n\r\n");
    close(*server);
    EXPECT_THAT(client->take(), StartsWith("HTTP/1.1 502 "));
    std::string log;
    for (const auto& record : balancer.take_records())
        log += access_line(AccessLog::text, "s", record.client, record.access, now);
    EXPECT_EQ(
        log,
        "s: 192.0.2.7 \"POST b.org/a\" 503 24 bytes in 5000.0 ms from 10.0.0.1:80: refused\n"
        "s: 192.0.2.7 \"GET b.org/a\" 502 16 bytes in 0.0 ms from 10.0.0.1:80: the server closed the connection\n");
}

TEST_F(Http1Proxy, repeats_an_idempotent_request_until_a_response_begins) {
    const auto first = request("GET / HTTP/1.1\r\nHost: two.org\r\n\r\n");
    close(*server);
    EXPECT_EQ(served(), first);
    EXPECT_EQ(static_cast<ServerConnection*>(server->connection)->to, kSecondServer);
    respond("HTTP/1.1 103 Early Hints\r\n\r\n");
    close(*server);
    EXPECT_THAT(client->take(), StartsWith("HTTP/1.1 502 "));
}

TEST_F(Http1Proxy, repeats_no_request_that_may_have_had_an_effect) {
    for (const auto* text : {"POST / HTTP/1.1\r\nHost: two.org\r\n\r\n",
                             "PUT / HTTP/1.1\r\nHost: two.org\r\nContent-Length: 1\r\n\r\na"}) {
        request(text);
        reset(*server);
        EXPECT_EQ(served(), "");
        EXPECT_THAT(client->take(), StartsWith("HTTP/1.1 502 "));
    }
}

TEST_F(Http1Proxy, gives_the_first_post_of_a_client_a_new_connection) {
    exchange();
    const auto* idle = server;
    client = &connect();
    request(kPost);
    EXPECT_NE(server, idle);
    EXPECT_EQ(idle->ending, Ending::reset) << "the pool does not grow";
    respond(kOk);
    request(kPost);
    EXPECT_EQ(servers.size(), 2U);
    respond(kOk);
    pass(1s);
    request(kPost);
    EXPECT_EQ(servers.size(), 3U) << "the server may be about to close an older one";
}

TEST_F(Http1Proxy, repeats_a_post_that_came_after_the_server_had_closed) {
    exchange();
    const auto sent = request(kPost);
    close(*server, sent.size());
    EXPECT_EQ(served(), sent);
    EXPECT_EQ(respond(kOk), kOk);
}

TEST_F(Http1Proxy, closes_as_the_server_did_if_a_later_post_may_have_been_read) {
    exchange();
    request(kPost);
    close(*server, 1);
    EXPECT_EQ(served(), "");
    EXPECT_EQ(client->take(), "");
    EXPECT_EQ(client->ending, Ending::shut_down);
}

TEST_F(Http1Proxy, never_reuses_a_server_that_sent_too_much) {
    request(kGet + kGet);
    const auto* first = server;
    EXPECT_EQ(respond(kOk + "HTTP/1.1 200 OK\r\n\r\n"), kOk) << "the rest belongs to nobody";
    EXPECT_EQ(first->ending, Ending::close);
}

TEST_F(Http1Proxy, cleans_a_sloppy_response_and_does_not_reuse_its_connection) {
    request(kGet);
    EXPECT_EQ(respond("HTTP/1.1  999 X\nA : 1\n 2\nContent-Length: 2\nContent-Length: 2\n\nok"),
              "HTTP/1.1 999 X\r\nA: 1 2\r\nContent-Length: 2\r\n\r\nok");
    EXPECT_EQ(server->ending, Ending::close);
}

TEST_F(Http1Proxy, shows_whether_a_response_without_length_is_complete) {
    const std::string begun = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n";
    request(kGet);
    EXPECT_EQ(respond("HTTP/1.1 200 OK\r\n\r\nabc"), begun);
    close(*server);
    EXPECT_EQ(client->take(), "0\r\n\r\n");
    request(kGet);
    EXPECT_EQ(respond("HTTP/1.1 200 OK\r\n\r\nabc"), begun);
    reset(*server);
    EXPECT_EQ(client->take(), "");
    EXPECT_EQ(client->ending, Ending::shut_down);
}

TEST_F(Http1Proxy, serves_a_client_of_version_1_0) {
    for (const bool is_cut : {false, true}) {
        client = &connect();
        EXPECT_THAT(request("GET / HTTP/1.0\r\n\r\n"), StartsWith("GET / HTTP/1.1\r\nHost: 192.0.2.10:80\r\n"));
        EXPECT_EQ(respond("HTTP/1.1 100 \r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n"),
                  "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\na");
        is_cut ? pass(60s) : static_cast<void>(respond("0\r\n\r\n"));
        EXPECT_EQ(client->ending, is_cut ? Ending::reset : Ending::close);
    }
}

// ---- early responses ----------------------------------------------------------------------------------------

TEST_F(Http1Proxy, passes_interim_responses_on) {
    EXPECT_THAT(request("POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n"),
                HasSubstr("Expect: 100-continue\r\n"));
    EXPECT_EQ(respond("HTTP/1.1 100 Continue\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    EXPECT_EQ(request("abc"), "abc");
    EXPECT_EQ(respond("HTTP/1.1 103 Early Hints\r\n\r\n" + kOk), "HTTP/1.1 103 Early Hints\r\n\r\n" + kOk);
}

TEST_F(Http1Proxy, goes_on_with_an_upload_after_a_success) {
    request("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\nabc");
    EXPECT_EQ(respond(kOk), kOk);
    auto* first = server;
    first->is_stalled = true;
    EXPECT_EQ(request("def" + kGet), "");
    first->is_stalled = false;
    balancer.wake(*first->connection);
    run();
    EXPECT_EQ(first->take(), "def");
    EXPECT_EQ(first->ending, Ending::close);
    EXPECT_THAT(served(), StartsWith("GET /a "));
}

TEST_F(Http1Proxy, ends_an_upload_after_an_error) {
    request("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 300\r\n\r\nabc");
    EXPECT_THAT(respond("HTTP/1.1 401 \r\nContent-Length: 0\r\n\r\n"), HasSubstr("Connection: close\r\n"));
    EXPECT_EQ(server->ending, Ending::close);
    EXPECT_EQ(client->ending, Ending::shut_down) << "closing at once could cost the client its response";
}

// ---- upgrades -----------------------------------------------------------------------------------------------

TEST_F(Http1Proxy, becomes_a_tunnel_for_a_websocket) {
    EXPECT_THAT(request("GET /ws HTTP/1.1\r\nHost: a\r\n" + kUpgrade + "early"), EndsWith(kUpgrade));
    EXPECT_EQ(respond(kSwitch + "\x81\x01z"), kSwitch + "\x81\x01z");
    EXPECT_EQ(served(), "early");
    pass(59min);
    EXPECT_EQ(request("\x81\x01y"), "\x81\x01y");
    pass(59min);
    close(*server);
    EXPECT_EQ(client->ending, Ending::shut_down);
    EXPECT_EQ(request("last"), "last");
    close(*client);
    EXPECT_TRUE(balancer.connections().empty());
}

TEST_F(Http1Proxy, begins_the_tunnel_after_the_body) {
    request("POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n" + kUpgrade + "1\r\na\r\n");
    EXPECT_EQ(respond(kSwitch + "out"), kSwitch + "out");
    EXPECT_EQ(request("0\r\n\r\nin"), "0\r\n\r\nin");
}

TEST_F(Http1Proxy, tells_the_server_that_the_client_left_before_the_upgrade) {
    request("GET /ws HTTP/1.1\r\nHost: a\r\n" + kUpgrade);
    close(*client);
    respond(kSwitch);
    EXPECT_EQ(server->ending, Ending::shut_down);
    close(*server);
    EXPECT_TRUE(balancer.connections().empty());
}

TEST_F(Http1Proxy, upgrades_to_no_other_http) {
    for (const auto* name : {"h2c", "websocket, H2C"}) {
        const auto asked = fmt::format("GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: {}\r\n\r\n", name);
        EXPECT_THAT(request(asked), AllOf(StartsWith("GET / "), Not(HasSubstr("pgrade"))));
        EXPECT_THAT(respond(kSwitch), StartsWith("HTTP/1.1 502 "));
    }
}

// ---- time and room ------------------------------------------------------------------------------------------

// A client that sends a byte a second has as much time for its head as any other.
TEST_F(Http1Proxy, ends_a_slow_head) {
    exchange();
    pass(50s);
    for (const char c : kGet.substr(0, 29)) {
        request({&c, 1});
        pass(1s);
    }
    EXPECT_EQ(client->take(), "");
    pass(1s);
    EXPECT_THAT(client->take(), StartsWith("HTTP/1.1 408 "));
}

TEST_F(Http1Proxy, does_not_wait_for_ever) {
    request(kGet);
    pass(60s);
    EXPECT_THAT(client->take(), StartsWith("HTTP/1.1 504 "));
    EXPECT_EQ(server->ending, Ending::close);
    pass(1s);
    pass(60s);
    EXPECT_EQ(client->ending, Ending::close);
    EXPECT_EQ(client->take(), "") << "an idle connection ends without a word";
}

TEST_F(Http1Proxy, blames_the_side_whose_turn_it_is) {
    for (const std::string expect : {"", "Expect: 100-continue\r\n"}) {
        client = &connect();
        request("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n" + expect + "\r\n");
        pass(60s);
        EXPECT_THAT(client->take(), StartsWith(expect.empty() ? "HTTP/1.1 408 " : "HTTP/1.1 504 "));
    }
}

TEST_F(Http1Proxy, lets_a_slow_client_read_its_response) {
    request(kGet);
    client->is_stalled = true;
    respond("HTTP/1.1 200 OK\r\nContent-Length: 300\r\n\r\n" + std::string(300, 'x'));
    for (int i = 0; i < 5; ++i) {
        balancer.on_sent(*client->connection, 50);
        pass(50s);
        ASSERT_EQ(client->ending, Ending::none);
    }
    pass(60s);
    EXPECT_EQ(client->ending, Ending::close) << "it has stopped";
}

TEST_F(Http1Proxy, stops_reading_when_the_other_side_does_not) {
    request("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000\r\n\r\n");
    server->is_stalled = true;
    const std::string part(65536, 'a');
    EXPECT_TRUE(send(*client, part));
    EXPECT_FALSE(send(*client, part));
    balancer.on_sent(*server->connection, part.size());
    EXPECT_TRUE(client->connection->is_ready);
    EXPECT_TRUE(send(*client, part));
}

TEST_F(Http1Proxy, closes_the_connections_of_a_removed_address_when_they_are_idle) {
    auto& idle = connect();
    request(kGet);
    service->addresses.clear();
    pass(1s);
    EXPECT_EQ(idle.ending, Ending::close);
    EXPECT_THAT(respond(kOk), EndsWith("Connection: close\r\n\r\nok"));
}

// ---- tunnels ------------------------------------------------------------------------------------------------

TEST(TlsTunnel, passes_every_byte_on) {
    Rig rig(config_with(Mode::tls, {{{.hosts = {"www.example.org"}}, {{kServer, 1}}}}));
    const auto hello = "\x16\x03\x01\x00\x47\x01\x00\x00\x43\x03\x03"s + std::string(32, 'r') +
                       "\x00\x00\x02\x13\x01\x01\x00"s + "\x00\x18\x00\x00\x00\x14\x00\x12\x00\x00\x0f"s +
                       "www.example.org";
    auto& client = rig.connect();
    rig.send(client, hello.substr(0, 60));
    EXPECT_TRUE(rig.servers.empty());
    rig.send(client, hello.substr(60) + "more");
    auto& server = *rig.servers.at(0);
    rig.send(server, "GET / HTTP/1.1\r\n\r\n");
    rig.close(client);
    EXPECT_EQ(server.take(), hello + "more");
    EXPECT_EQ(server.ending, Ending::shut_down);
    rig.send(server, "last");
    rig.close(server);
    EXPECT_EQ(client.take(), "GET / HTTP/1.1\r\n\r\nlast");
    EXPECT_TRUE(rig.balancer.connections().empty());

    auto &other = rig.connect(), &plain = rig.connect();
    rig.send(other, hello.substr(0, hello.size() - 1) + "x");
    EXPECT_EQ(other.take(), "\x15\x03\x03\x00\x02\x02\x70"s) << "unrecognized_name";
    rig.send(plain, kGet);
    EXPECT_EQ(plain.take(), "");
    EXPECT_TRUE(rig.balancer.connections().empty());
}

TEST(TcpTunnel, waits_as_long_as_its_ends_do) {
    model::ProxySettings settings;
    settings.stream_timeout = {};
    settings.access_log = AccessLog::text;
    Rig rig(config_with(Mode::tcp, {{{}, {{kServer, 1, 0, {1}}}}}, settings));
    rig.memory->slots[1].deadline = Time::max();
    auto& client = rig.connect();
    auto& server = *rig.servers.at(0);
    std::uint64_t size = 0;
    ASSERT_EQ(Balancer::splice_target(*server.connection, size), client.connection);
    rig.balancer.on_spliced(*server.connection, 100'000);
    EXPECT_FALSE(rig.send(server, "waits"));
    EXPECT_TRUE(rig.send(client, "early")) << "a client may write before it reads";
    rig.balancer.on_sent(*client.connection, 100'000);
    rig.close(client);
    rig.pass(24h * 400);
    EXPECT_EQ(server.take(), "early");
    EXPECT_EQ(server.ending, Ending::shut_down);
    rig.send(server, "error");
    rig.reset(server);
    EXPECT_EQ(client.take(), "error");
    EXPECT_EQ(client.ending, Ending::reset);
    EXPECT_EQ(rig.balancer.take_records().at(0).access.bytes, 100'005U);
}

}  // namespace
}  // namespace lvs::proxy
