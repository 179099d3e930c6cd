// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP/2 (RFC 9113): sends one request on a new connection. nghttp2 reads and writes the frames but does no I/O, and
// only http2.cpp includes it. Server push is off, and the table of headers has 4 KiB. The server cannot make lvsd
// send more than it sends itself: replies to its SETTINGS and PING frames are no larger than these frames.
#pragma once

#include "checkers/http/http_exchange.hpp"

struct nghttp2_session;

namespace lvs::checkers {

class Http2Exchange final : public HttpExchange {
public:
    // `scheme` is "http" or "https".
    Http2Exchange(const HttpRequest& request, std::string_view authority, std::string_view scheme, bool stores_body);
    ~Http2Exchange() override;

    [[nodiscard]] std::string take_output() override;
    bool feed(std::span<const std::uint8_t> bytes) override;
    bool finish() override { return complete_; }
    [[nodiscard]] Goodbye goodbye() override;
    [[nodiscard]] bool has_header() const override { return has_header_; }
    [[nodiscard]] bool is_complete() const override { return complete_ || body_.size() == kMaxBody; }
    [[nodiscard]] unsigned status() const override { return status_; }
    [[nodiscard]] const std::string& body() const override { return body_; }
    // Fields of the header or trailer: "grpc-status", "grpc-message". Empty if the server did not send them.
    [[nodiscard]] const std::string& grpc_status() const { return grpc_status_; }
    [[nodiscard]] const std::string& grpc_message() const { return grpc_message_; }

private:
    struct Callbacks;
    void submit(const HttpRequest& request, std::string_view authority, std::string_view scheme);
    bool take_field(std::string_view name, std::string_view value);
    bool take_end_of_header();
    bool receive(std::span<const std::uint8_t> bytes);
    void collect_output();
    void explain(std::string_view text);

    nghttp2_session* session_ = nullptr;
    std::vector<std::uint8_t> head_;  // the part of the next frame's header that has arrived
    std::size_t payload_left_ = 0;    // bytes of the current frame that are still to come
    std::string output_;
    std::string request_body_;
    std::size_t request_sent_ = 0;
    bool stores_body_;
    bool has_header_ = false;
    bool complete_ = false;
    unsigned status_ = 0;
    unsigned interim_ = 0;
    std::size_t header_size_ = 0;
    std::string body_;
    std::string grpc_status_;
    std::string grpc_message_;
    std::string failure_;  // the first error that nghttp2 or the server reported
};

}  // namespace lvs::checkers
