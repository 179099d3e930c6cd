// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP/2 to a server, without TLS (RFC 9113 3.3), as gRPC needs it. It takes the HTTP/1.1 request that a Stream writes, and
// gives the answer back as HTTP/1.1, with its trailers. Both bodies can flow at the same time.
//
// A connection carries one request at a time, like one with HTTP/1.1. So a slow client delays nobody else, and TCP is the
// only flow control that the answer needs. Pure.
#pragma once

#include <utility>

#include "lvsd/proxy/http/stream.hpp"

struct nghttp2_session;

namespace lvs::proxy {

class H2ClientCodec {
public:
    H2ClientCodec();
    ~H2ClientCodec();
    H2ClientCodec(const H2ClientCodec&) = delete;
    H2ClientCodec& operator=(const H2ClientCodec&) = delete;

    [[nodiscard]] bool wants_request() const { return call_.content.is_empty(); }
    void on_request(std::string_view bytes);  // the first call has the whole head
    void write(Output& to_server);
    [[nodiscard]] std::string on_server(std::string_view bytes);  // returns the next bytes of the answer
    // Nothing more will come: the server has reset the stream or broken the protocol, or the answer ends with the connection.
    [[nodiscard]] bool has_ended() const { return has_ended_; }
    // Gets ready for another request. False: this connection cannot take one.
    [[nodiscard]] bool begin_next();

private:
    struct Call {
        std::int32_t id = 0;  // 0: no request yet
        http::Body body;      // the request body
        Output content;
        std::string status, length, fields;  // from the current header block
        bool is_http10 = false, is_head = false, is_grpc = false;
        bool has_head = false, is_chunked = false, is_answered = false, is_closed = false;
    };
    struct Callbacks;
    void end_head(bool has_body);

    nghttp2_session* session_ = nullptr;
    Call call_;
    std::string response_;
    bool has_ended_ = false;
};

}  // namespace lvs::proxy
