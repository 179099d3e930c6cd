// SPDX-License-Identifier: GPL-2.0-or-later
//
// One HTTP request on a new connection, and the beginning of its response. http.cpp and grpc.cpp judge the result.
//
// The response passes through the same parser as those that lvsd-proxy forwards (lvsd/net/http). So a check fails on
// exactly the responses that the proxy would refuse, or, with Tolerance::end_user, on fewer.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "checkers/checkers.hpp"
#include "lvsd/net/http/http1_parser.hpp"
#include "lvsd/net/http/http2_codec.hpp"

namespace lvs::checkers {

using HeaderFields = std::vector<std::pair<std::string, std::string>>;

enum class HttpVersion : std::uint8_t { v1_0, v1_1, v2 };

struct HttpRequest {
    HttpVersion version = HttpVersion::v1_1;
    bool is_encrypted = false;
    std::string method = "GET";
    std::string path = "/";
    HeaderFields fields{};  // they are sent after the standard ones
    std::string body{};
    http::Tolerance tolerance = http::Tolerance::end_user;
};

class HttpExchange {
public:
    static constexpr std::size_t kMaxBody = std::size_t{64} * 1024;  // bytes; the rest is not kept

    // `host` is the value of Host or :authority. HTTP/1 sends no such field if it is empty. Without `stores_body` the
    // exchange is complete after the head of the response.
    HttpExchange(const HttpRequest& request, std::string_view host, bool stores_body);

    // Returns the bytes to send now. The first call returns the request. Empty: there is nothing to send.
    [[nodiscard]] std::string take_output();

    // Takes bytes from the server. Returns false if the response is invalid; error() then says why.
    bool feed(std::span<const std::uint8_t> bytes);

    // Call it when the server has closed the connection. Returns is_complete(), and does not set error().
    bool finish();

    // Returns the last bytes for Probe::goodbye(): GOAWAY with HTTP/2, and none with HTTP/1.
    [[nodiscard]] Goodbye goodbye();

    // Returns whether the head of the final response has come. Interim responses are skipped.
    [[nodiscard]] bool has_header() const { return status_ != 0; }

    // Returns true if no more of the response is needed: it has ended, or its stored part is whole.
    [[nodiscard]] bool is_complete() const;

    // Returns the status code of the final response, or 0 before its head has come.
    [[nodiscard]] int status() const { return status_; }

    // Returns the body so far, at most kMaxBody bytes. It stays empty without `stores_body`.
    [[nodiscard]] const std::string& body() const { return body_; }

    // Returns why feed() has refused the response. Empty: it has not.
    [[nodiscard]] const std::string& error() const { return error_; }

    // Returns the last value of this field in the trailers or the head. It is empty if there is none.
    [[nodiscard]] std::string_view field(std::string_view name) const;

private:
    void send_http2(const HttpRequest& request, std::string_view host);
    void feed_http1(std::string_view bytes);
    void feed_http2(std::string_view bytes);
    void on_message(http::Message& message);

    std::optional<http::Http1Parser> http1_;  // exactly one of these two is set
    std::unique_ptr<http::Http2Codec> http2_;
    std::string request_;    // HTTP/1: the bytes that are still to be sent
    std::string beginning_;  // HTTP/1: the first letters of the response
    bool stores_body_;

    int status_ = 0;
    http::Fields fields_;
    http::Fields trailers_;
    std::string body_;
    bool has_ended_ = false;
    std::string error_;
};

}  // namespace lvs::checkers
