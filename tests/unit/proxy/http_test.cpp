// SPDX-License-Identifier: GPL-2.0-or-later
//
// Heads and bodies of HTTP/1.1, and the requests that other parsers read in two ways.
#include "lvsd/proxy/http/http1.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::proxy::http {
namespace {

using namespace std::string_literals;

int status_of(std::string_view text) {
    Request request;
    return read_request(text, request);
}

// A request with these lines after `Host`.
std::string with(std::string_view lines) {
    return fmt::format("POST / HTTP/1.1\r\nHost: a\r\n{}\r\n", lines);
}

TEST(Http, reads_a_request) {
    const std::string text =
        "GET /a/b?c=/d HTTP/1.1\r\nHost: WWW.Example.org:8080\r\nAccept:  text/html \r\nEmpty:\r\nConnection: "
        "keep-alive, X-One\r\n\r\nrest";
    Request request;
    ASSERT_EQ(read_request(text, request), 200);
    EXPECT_EQ(request.method, "GET");
    EXPECT_EQ(request.target, "/a/b?c=/d");
    EXPECT_EQ(request.path(), "/a/b");
    EXPECT_EQ(request.host, "www.example.org");
    EXPECT_EQ(request.authority, "WWW.Example.org:8080");
    EXPECT_EQ(request.size, text.size() - 4);
    EXPECT_EQ(request.framing, Framing::none);
    EXPECT_TRUE(request.keep_alive);
    ASSERT_EQ(request.count, 4U);
    EXPECT_EQ(request.all[1].value, "text/html");
    EXPECT_EQ(request.all[2].value, "");
    EXPECT_TRUE(is_hop_by_hop(request, "x-one"));
    EXPECT_FALSE(is_hop_by_hop(request, "Accept"));
    for (std::size_t size = 0; size < request.size; ++size)
        ASSERT_EQ(status_of(std::string_view(text).substr(0, size)), 0) << size;
}

TEST(Http, reads_other_forms_of_the_target) {
    Request request;
    ASSERT_EQ(read_request("GET http://B.org?x HTTP/1.1\r\nHost: a\r\n\r\n", request), 400);
    ASSERT_EQ(read_request("GET http://B.org/x HTTP/1.1\r\nHost: a\r\n\r\n", request), 200);
    EXPECT_EQ(request.host, "b.org") << "the target counts, not the field";
    EXPECT_EQ(request.authority, "B.org");
    EXPECT_EQ(request.target, "/x");
    ASSERT_EQ(read_request("\r\nOPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n", request), 200);
    EXPECT_EQ(status_of("GET * HTTP/1.1\r\nHost: a\r\n\r\n"), 400);
    EXPECT_EQ(status_of("CONNECT a:443 HTTP/1.1\r\nHost: a\r\n\r\n"), 501);
    EXPECT_EQ(status_of("GET a HTTP/1.1\r\nHost: a\r\n\r\n"), 400);
    EXPECT_EQ(status_of("GET http:///x HTTP/1.1\r\nHost: a\r\n\r\n"), 400);
}

TEST(Http, knows_when_a_client_goes_on) {
    const auto is_keep_alive = [](std::string_view line, std::string_view field) {
        Request request;
        EXPECT_EQ(read_request(fmt::format("GET / {}\r\nHost: a\r\n{}\r\n", line, field), request), 200);
        return request.keep_alive;
    };
    EXPECT_TRUE(is_keep_alive("HTTP/1.1", ""));
    EXPECT_FALSE(is_keep_alive("HTTP/1.1", "Connection: Close\r\n"));
    EXPECT_FALSE(is_keep_alive("HTTP/1.1", "Connection: close, keep-alive\r\n"));
    EXPECT_FALSE(is_keep_alive("HTTP/1.0", ""));
    EXPECT_TRUE(is_keep_alive("HTTP/1.0", "Connection: keep-alive\r\n"));
}

TEST(Http, finds_the_length) {
    Request request;
    ASSERT_EQ(read_request(with("Content-Length: 12\r\n"), request), 200);
    EXPECT_EQ(request.framing, Framing::length);
    EXPECT_EQ(request.length, 12U);
    ASSERT_EQ(read_request(with("transfer-encoding: Chunked\r\n"), request), 200);
    EXPECT_EQ(request.framing, Framing::chunked);
}

// Each of these is read in two ways by programs in use.
TEST(Http, refuses_requests_that_can_smuggle_others) {
    for (const auto* lines : {
             "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
             "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n",
             "Content-Length: 5\r\nContent-Length: 6\r\n",
             "Content-Length: 5\r\nContent-Length: 5\r\n",
             "Content-Length: 5, 5\r\n",
             "Content-Length: +5\r\n",
             "Content-Length: -5\r\n",
             "Content-Length: 0x5\r\n",
             "Content-Length: 5 6\r\n",
             "Content-Length:\r\n",
             "Content-Length: 99999999999999999999\r\n",
             "Content-Length : 5\r\n",
             "Content-Length\t: 5\r\n",
             " Content-Length: 5\r\n",
             "X: a\r\n Content-Length: 5\r\n",
             "X: a\r\n\tb\r\n",
             "X: a\nContent-Length: 5\r\n",
             "X: a\rContent-Length: 5\r\n",
             "X: a\r\r\n",
             "X\r\n",
             ": a\r\n",
             "X Y: a\r\n",
             "X\"Y: a\r\n",
             "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n",
             "Host: b\r\n",
             "X: \x01\r\n",
             "X: \x7f\r\n",
         })
        EXPECT_EQ(status_of(with(lines)), 400) << lines;
    EXPECT_EQ(status_of(with("X: a\0b\r\n"s)), 400);
    for (const auto* coding :
         {"identity", "gzip, chunked", "chunked, identity", "xchunked", "chunked;q=1", "\"chunked\"", ""})
        EXPECT_EQ(status_of(with(fmt::format("Transfer-Encoding: {}\r\n", coding))), 501) << coding;
}

TEST(Http, refuses_bad_first_lines) {
    for (const auto* line :
         {"GET  / HTTP/1.1", "GET / HTTP/1.1 ", " GET / HTTP/1.1", "GET / http/1.1", "GET /a b HTTP/1.1", "GET /",
          "G(T / HTTP/1.1", "GET /#a HTTP/1.1", "GET /\xc3\xa4 HTTP/1.1", "GET\t/ HTTP/1.1", "/ HTTP/1.1"})
        EXPECT_EQ(status_of(fmt::format("{}\r\nHost: a\r\n\r\n", line)), 400) << line;
    EXPECT_EQ(status_of("GET / HTTP/2.0\r\nHost: a\r\n\r\n"), 505);
    EXPECT_EQ(status_of("GET / HTTP/1.1\nHost: a\n\n"), 400);
    EXPECT_EQ(status_of("GET / HTTP/1.1\r\n\r\n"), 400) << "no host";
    EXPECT_EQ(status_of("GET / HTTP/1.0\r\n\r\n"), 200);
    EXPECT_EQ(status_of("GET / HTTP/1.1\r\nHost: a b\r\n\r\n"), 400);
    EXPECT_EQ(status_of("POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n"), 400);
    EXPECT_EQ(status_of("\r\n\r\nGET / HTTP/1.1\r\nHost: a\r\n\r\n"), 400);
}

TEST(Http, limits_heads) {
    std::string many;
    for (int i = 0; i < 99; ++i)
        many += "X: 1\r\n";
    EXPECT_EQ(status_of(with(many)), 200);
    EXPECT_EQ(status_of(with(many + "X: 1\r\n")), 431);
    EXPECT_EQ(status_of(with("X: " + std::string(kMaxHead, 'a') + "\r\n")), 431);
    EXPECT_EQ(status_of(with("X: " + std::string(kMaxHead, 'a')).substr(0, kMaxHead)), 431);
    EXPECT_EQ(status_of("GET /" + std::string(kMaxHead, 'a')), 414);
}

TEST(Http, reads_responses) {
    Response response;
    const auto read = [&response](std::string_view text, std::string_view method = "GET") {
        return read_response(text, method, response);
    };
    ASSERT_EQ(read("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc"), 200);
    EXPECT_EQ(response.status, 200);
    EXPECT_EQ(response.reason, "OK");
    EXPECT_EQ(response.framing, Framing::length);
    ASSERT_EQ(read("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n", "HEAD"), 200);
    EXPECT_EQ(response.framing, Framing::none);
    ASSERT_EQ(read("HTTP/1.1 304 Not Modified\r\nContent-Length: 3\r\n\r\n"), 200);
    EXPECT_EQ(response.framing, Framing::none);
    ASSERT_EQ(read("HTTP/1.0 200\r\n\r\n"), 200);
    EXPECT_EQ(response.framing, Framing::until_close);
    EXPECT_FALSE(response.keep_alive);
    EXPECT_EQ(read("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n"), 0);
    for (const auto* bad :
         {"HTTP/1.1 20 OK\r\n\r\n", "HTTP/1.1 2000 OK\r\n\r\n", "HTTP/1.1 099 OK\r\n\r\n", "SSH-2.0-x\r\n",
          "HTTP/1.1 200 OK\n\n", "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n", "\r\n"})
        EXPECT_EQ(read(bad), 502) << bad;
}

// ---- bodies -------------------------------------------------------------------------------------------------

Body chunked() {
    Head head;
    head.framing = Framing::chunked;
    return Body(head);
}

TEST(Body, ends_after_the_last_chunk) {
    const std::string text = "5\r\nabcde\r\n00A;x=\"y\"\r\n0123456789\r\n0\r\nTrailer: 1\r\n\r\n";
    for (std::size_t step = 1; step <= text.size() + 4; ++step) {
        auto body = chunked();
        std::size_t taken = 0;
        const auto all = text + "GET ";
        for (std::size_t at = 0; at < all.size(); at += step)
            taken += body.take(std::string_view(all).substr(at, step));
        EXPECT_TRUE(body.is_done());
        EXPECT_EQ(taken, text.size()) << step;
    }
}

TEST(Body, refuses_chunks_that_can_smuggle_requests) {
    for (const auto* text : {"\r\n", "+5\r\n", "-5\r\n", "0x5\r\n", " 5\r\n", "5 \r\n", "5\n", "5\rX", "5;a\n",
                             "5;\x01\r\n", "00000000000000005\r\n", "1\r\nab", "1\r\na\n", "1\r\na\rX", "0\r\n\n",
                             "0\r\n X: 1\r\n", "0\r\nX: 1\n", "0\r\nX: 1\rX", "0\r\n\rX"}) {
        auto body = chunked();
        body.take(text);
        EXPECT_TRUE(body.is_bad()) << text;
        EXPECT_FALSE(body.is_done()) << text;
    }
    auto body = chunked();
    body.take("5;" + std::string(10000, 'a'));
    EXPECT_TRUE(body.is_bad());
}

TEST(Body, ends_after_its_length) {
    Head head;
    head.framing = Framing::length;
    head.length = 5;
    Body body(head);
    EXPECT_EQ(body.take("abc"), 3U);
    EXPECT_FALSE(body.is_done());
    EXPECT_EQ(body.take("defg"), 2U);
    EXPECT_TRUE(body.is_done());
}

}  // namespace
}  // namespace lvs::proxy::http
