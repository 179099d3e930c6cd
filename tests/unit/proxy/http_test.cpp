// SPDX-License-Identifier: GPL-2.0-or-later
//
// Heads and bodies of HTTP/1.1, and the requests that other parsers read in two ways.
#include "lvsd/net/http/http1_parser.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::http {
namespace {

constexpr std::size_t kMaxHead = 16384;
using Reads = Http1Parser::Reads;

// Returns 0 if the head is incomplete, 200 if `out` holds it, and otherwise the status of the error.
int read_head(Reads reads, std::string_view text, Head& out, bool answers_head = false) {
    Http1Parser parser(reads, {kMaxHead, 100});
    parser.set_answers_head(answers_head);
    auto message = parser.next(text);
    if (!message) return 0;
    if (const auto* reset = std::get_if<Reset>(&*message)) return reset->status;
    out = *head_of(*message);
    return 200;
}

int read_request(std::string_view text, Head& out) {
    return read_head(Reads::requests, text, out);
}

int status_of(std::string_view text) {
    Head request;
    return read_request(text, request);
}

std::string lines_in(const Fields& fields) {
    std::string out;
    fields.append_lines(out);
    return out;
}

// A request with these lines after `Host`.
std::string with(std::string_view lines) {
    return fmt::format("POST / HTTP/1.1\r\nHost: a\r\n{}\r\n", lines);
}

TEST(Http, reads_a_request) {
    const std::string text =
        "GET /a/b?c=/d HTTP/1.1\r\nHost: WWW.Example.org:8080\r\nAccept:  text/html \r\nEmpty:\r\nConnection: "
        "keep-alive, X-One\r\nx-one: 1\r\n\r\nrest";
    Head request;
    ASSERT_EQ(read_request(text, request), 200);
    EXPECT_EQ(request.method, "GET");
    EXPECT_EQ(request.target, "/a/b?c=/d");
    EXPECT_EQ(request.path(), "/a/b");
    EXPECT_EQ(request.host, "www.example.org");
    EXPECT_EQ(request.authority, "WWW.Example.org:8080");
    EXPECT_FALSE(request.has_body || request.closes);
    EXPECT_EQ(lines_in(request.fields), "Accept: text/html\r\nEmpty: \r\n");
    for (std::size_t size = 0; size < text.size() - 4; ++size)
        ASSERT_EQ(status_of(std::string_view(text).substr(0, size)), 0) << size;
}

TEST(Http, reads_other_forms_of_the_target) {
    Head request;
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
        Head request;
        EXPECT_EQ(read_request(fmt::format("GET / {}\r\nHost: a\r\n{}\r\n", line, field), request), 200);
        return !request.closes;
    };
    EXPECT_TRUE(is_keep_alive("HTTP/1.1", ""));
    EXPECT_FALSE(is_keep_alive("HTTP/1.1", "Connection: Close\r\n"));
    EXPECT_FALSE(is_keep_alive("HTTP/1.1", "Connection: close, keep-alive\r\n"));
    EXPECT_FALSE(is_keep_alive("HTTP/1.0", ""));
    EXPECT_TRUE(is_keep_alive("HTTP/1.0", "Connection: keep-alive\r\n"));
}

TEST(Http, finds_the_length) {
    Head request;
    ASSERT_EQ(read_request(with("Content-Length: 12\r\n"), request), 200);
    EXPECT_EQ(request.length, 12U);
    ASSERT_EQ(read_request(with("transfer-encoding: Chunked\r\n"), request), 200);
    EXPECT_TRUE(request.has_body && !request.length);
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
    for (std::size_t at = 0; at < 50; ++at) {
        const auto value = [at](char c) { return "X: a" + std::string(50, '\xe4').replace(at, 1, 1, c) + "a\r\n"; };
        EXPECT_EQ(status_of(with(value('\t'))), 200) << at;
        for (const char c : "\r\x1f\x7f")  // and NUL
            EXPECT_EQ(status_of(with(value(c))), 400) << at;
    }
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

// The messages as text: the fields of a head, Data, <trailers>, $ for End, and ! for a Reset.
std::string read_all(Reads reads, std::string_view text, std::size_t step = 100'000, bool* is_doubtful = nullptr) {
    Http1Parser parser(reads, {kMaxHead, 100});
    std::string out;
    for (std::size_t at = 0; at < text.size(); at += step)
        for (auto bytes = text.substr(at, step); const auto message = parser.next(bytes);) {
            if (const auto* head = head_of(*message)) out += lines_in(head->fields);
            if (const auto* data = std::get_if<Data>(&*message)) out += data->bytes;
            if (const auto* trailers = std::get_if<Trailers>(&*message)) out += "<" + lines_in(trailers->fields) + ">";
            if (std::holds_alternative<End>(*message)) out += "$";
            if (std::holds_alternative<Reset>(*message)) out += "!";
        }
    if (is_doubtful != nullptr) *is_doubtful = parser.is_doubtful();
    return parser.on_close() ? out + "$" : out;
}

TEST(Http, reads_responses) {
    Head response;
    ASSERT_EQ(read_head(Reads::responses, "HTTP/1.1 200 All OK\r\nContent-Length: 3\r\n\r\nabc", response), 200);
    EXPECT_EQ(response.status, 200);
    EXPECT_EQ(response.reason, "All OK");
    EXPECT_TRUE(response.has_body && response.length == 3U && !response.closes);
    ASSERT_EQ(read_head(Reads::responses, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n", response, true), 200);
    EXPECT_TRUE(!response.has_body && response.length == 3U);
    EXPECT_EQ(read_all(Reads::responses, "HTTP/1.1 304 Not Modified\r\nContent-Length: 3\r\n\r\n"), "$");
    EXPECT_EQ(read_all(Reads::responses, "HTTP/1.0 200\r\n\r\nabc"), "abc$");
    EXPECT_EQ(read_all(Reads::responses, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab"), "ab");
    for (const auto* bad : {"HTTP/1.1 20 OK\r\n\r\n", "HTTP/1.1 2000 OK\r\n\r\n", "HTTP/1.1 099 OK\r\n\r\n",
                            "SSH-2.0-x\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\n",
                            "HTTP/1.1 200 OK\r\nContent-Length: -3\r\n\r\n",
                            "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n"})
        EXPECT_EQ(read_head(Reads::responses, bad, response), 502) << bad;
}

TEST(Http, accepts_sloppy_responses_but_doubts_their_connection) {
    const std::string ok = "HTTP/1.1 200 OK\r\n", chunked = "Transfer-Encoding: chunked\r\n";
    const std::string chunks = "\r\n2\r\nok\r\n0\r\n\r\n", two = "Content-Length: 2\r\n";
    const std::pair<std::string, std::string> cases[] = {
        {"HTTP/1.1 200 OK\nA: 1\n\nok", "A: 1\r\nok$"},
        {ok + two + two + "\r\nok", "ok$"},
        {ok + "Content-Length: 2, 2\r\n\r\nok", "ok$"},
        {ok + "Content-Length: 7\r\n" + chunked + chunks, "ok$"},
        {ok + chunked + chunked + chunks, "ok$"},
        {"HTTP/1.0 200 OK\r\n" + chunked + chunks, "ok$"},
        {ok + chunked + "\r\n2 \r\nok\n0\r\n\r\n", "ok$"},
        {ok + "A : 1\r\n\t2\r\nB: \x01x\ry\r\nno colon\r\n(C): 3\r\n" + two + "\r\nok", "A: 1 2\r\nB: x y\r\nok$"},
    };
    for (const auto& [text, messages] : cases) {
        bool is_doubtful = false;
        EXPECT_EQ(read_all(Reads::responses, text, 3, &is_doubtful), messages) << text;
        EXPECT_TRUE(is_doubtful) << text;
    }
}

// ---- bodies -------------------------------------------------------------------------------------------------

const std::string kChunked = with("Transfer-Encoding: chunked\r\n");

TEST(Body, ends_after_the_last_chunk) {
    const auto text =
        kChunked + "5\r\nabcde\r\n00A;x=\"y\"\r\n0123456789\r\n0\r\nTrailer: 1\r\nContent-Length: 1\r\n\r\nGET ";
    for (std::size_t step = 1; step <= text.size(); ++step)
        EXPECT_EQ(read_all(Reads::requests, text, step), "abcde0123456789<Trailer: 1\r\n>$") << step;
}

TEST(Body, refuses_chunks_that_can_smuggle_requests) {
    for (const auto* text : {"\r\n",
                             "+5\r\n",
                             "-5\r\n",
                             "0x5\r\n",
                             " 5\r\n",
                             "5 \r\n",
                             "5\n",
                             "5\rX",
                             "5;a\n",
                             "5;\x01\r\n",
                             "00000000000000005\r\n",
                             "1\r\nab",
                             "1\r\na\n",
                             "1\r\na\rX",
                             "0\r\n\n",
                             "0\r\n X: 1\r\n",
                             "0\r\nX: 1\n",
                             "0\r\nX: 1\rX",
                             "0\r\n\rX",
                             "5;a\rb\r\n"})
        EXPECT_THAT(read_all(Reads::requests, kChunked + text + "\r\n0\r\n\r\n"), testing::AnyOf("!", "a!")) << text;
    EXPECT_EQ(read_all(Reads::requests, kChunked + "5;" + std::string(10000, 'a')), "!");
}

TEST(Body, ends_after_its_length) {
    EXPECT_EQ(read_all(Reads::requests, with("Content-Length: 5\r\n") + "abcdefg", 3), "abcde$");
}

}  // namespace
}  // namespace lvs::http
