// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP/1.1 (RFC 9112) to a client and to a server. A connection has one stream at a time; pipelined requests wait in
// turn. After status 101, each direction becomes a tunnel when its message has ended: more Data follows, and a second
// End.
#pragma once

#include "lvsd/net/http/codec.hpp"
#include "lvsd/net/http/http1_parser.hpp"

namespace lvs::http {

// The part that both sides share: the phases of the two directions, the framing of bodies, and tunnels.
class Http1Codec : public Codec {
public:
    using Codec::send;

    // Appends the Data to `output`, as a chunk if the body is chunked. It ignores empty Data, and a stream that has
    // ended.
    void send(StreamId stream, const Data& data) override;

    // Writes the last chunk and the trailers. It drops them silently unless the body is chunked and the stream is
    // current.
    void send(StreamId stream, const Trailers& trailers) override;

    // Ends the outgoing message, or this direction of a tunnel. It ignores a stream that has ended.
    void send(StreamId stream, End end) override;

    [[nodiscard]] std::uint64_t raw_bytes() const override;
    void skip(std::size_t size) override { parser_.skip(size); }
    [[nodiscard]] bool sends_raw() const override { return out_ != Phase::head && !sends_chunks_; }

protected:
    enum class Phase : std::uint8_t { head, body, done, tunnel, tunnel_done };

    Http1Codec(Http1Parser::Reads reads, HeadLimits limits) : parser_(reads, limits) {}
    [[nodiscard]] bool is_current(StreamId stream) const { return stream == stream_ && state_ < State::lingering; }
    [[nodiscard]] std::optional<Event> parse(std::string_view& bytes, bool is_last);
    void write_fields(const Head& head, bool can_chunk);
    void upgrade();
    virtual void on_end() = 0;  // a direction has become `done`

    Http1Parser parser_;
    StreamId stream_ = 0;
    Phase in_ = Phase::head, out_ = Phase::head;
    bool sends_chunks_ = false, has_last_chunk_ = false;
    bool is_upgraded_ = false;
    bool is_persistent_ = true;  // another request may follow

private:
    void end_direction(Phase& phase);
};

// The proxy is the server: it reads requests and writes responses.
class Http1ServerCodec final : public Http1Codec {
public:
    explicit Http1ServerCodec(HeadLimits limits) : Http1Codec(Http1Parser::Reads::requests, limits) {}
    using Http1Codec::send;
    [[nodiscard]] std::optional<Event> decode(std::string_view& bytes, bool is_last) override;
    void send(StreamId stream, const Head& head) override;
    void send(StreamId stream, const Reset& reset) override;
    void set_limits(HeadLimits limits) override { parser_.set_limits(limits); }

    // Makes the next final response say `Connection: close`. The connection ends after that one.
    void drain() override { is_persistent_ = false; }

    [[nodiscard]] bool is_in_head() const override { return state_ == State::open && parser_.is_in_head(); }

    // Closes the connection. But if a part of a head has come, the next decode() returns a Reset with status 408
    // instead.
    void time_out() override;

private:
    void on_end() override;
    void begin_stream(const Head* request);
    bool is_head_ = false;        // the method is HEAD
    bool client_closes_ = false;  // the client has said that this request is its last
    bool is_late_ = false;        // header_timeout has passed
    bool says_close_ = false;     // the response has `Connection: close`
    bool ends_by_close_ = false;
};

// The proxy is the client: it writes requests and reads responses.
class Http1ClientCodec final : public Http1Codec {
public:
    Http1ClientCodec() : Http1Codec(Http1Parser::Reads::responses, kResponseLimits) {
        in_ = Phase::done;
        out_ = Phase::done;
    }
    using Http1Codec::send;
    [[nodiscard]] std::optional<Event> decode(std::string_view& bytes, bool is_last) override;
    void send(StreamId stream, const Head& head) override;
    void send(StreamId stream, const Reset& reset) override;
    [[nodiscard]] StreamId open_stream() override { return ++stream_; }

    // Returns `none` unless the connection is idle and reusable. Then it returns `client` if the server may have left
    // bytes or a challenge, and otherwise `any`.
    [[nodiscard]] Capacity capacity() const override;

private:
    void on_end() override {}
    void on_response(const Head& head);
    bool asks_upgrade_ = false, has_request_body_ = false;
    bool may_have_leftovers_ = false;
};

}  // namespace lvs::http
