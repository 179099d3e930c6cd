// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP/2 of one client (RFC 9113), by nghttp2. It turns each stream into the bytes of one HTTP/1.1 request, and the bytes of
// the answer back into frames. The driver gives each HTTP/2 stream a Stream of its own, so both versions have one parser, one
// router and one log. Pure.
//
// Limits:
//   - kMaxStreams at a time. A head has at most http::kMaxHead bytes.
//   - Flow control lets the client send more of a body only after its Stream has taken the earlier part.
//   - The connection ends if the client's stream resets exceed the successful responses by kMaxUnanswered.
//   - It also ends after `timeout` without headers or body data. PING does not count.
//
// Response trailers are forwarded; request trailers are dropped. CONNECT is refused, so browsers open WebSockets with
// HTTP/1.1.
#pragma once

#include <map>
#include <utility>

#include "lvsd/proxy/http/stream.hpp"

struct nghttp2_session;

namespace lvs::proxy {

class H2ServerCodec {
public:
    using Id = std::int32_t;
    static constexpr std::uint32_t kMaxStreams = 100, kMaxUnanswered = 1000;

    H2ServerCodec(Time now, Duration timeout);
    ~H2ServerCodec();
    H2ServerCodec(const H2ServerCodec&) = delete;
    H2ServerCodec& operator=(const H2ServerCodec&) = delete;

    // ---- the connection
    void on_client(Time now, std::string_view bytes);
    void on_time(Time now);  // call it only while no Stream exists; a Stream has its own timeouts
    void drain();            // sends GOAWAY; the open streams go on
    bool write(Time now);    // fills `to_client`; false: there was nothing to write, or no room
    Output to_client;
    [[nodiscard]] bool wants_client() const;
    [[nodiscard]] bool is_over() const;
    // If is_over(): the driver waits for the client to close, or until due(). A client sends frames while it reads the
    // last answer. A closed socket would reply with a TCP reset and drop its unsent bytes.
    [[nodiscard]] bool lingers() const { return !has_failed_ && !is_late_ && streams_.empty(); }
    [[nodiscard]] Time due() const { return due_; }

    // ---- the streams; except for the first two functions, the stream must be open
    [[nodiscard]] std::vector<Id> take_opened() { return std::exchange(opened_, {}); }
    [[nodiscard]] bool is_open(Id id) const { return streams_.contains(id); }
    [[nodiscard]] std::string take_request(Id id);  // the next bytes of the request
    [[nodiscard]] bool wants_response(Id id) const { return streams_.at(id).content.is_empty(); }
    void on_response(Id id, std::string_view bytes);         // the output of a Stream; a head is never split
    void refuse(Id id);                                      // sends REFUSED_STREAM, so the client may retry
    void on_response_end(Id id, bool is_truncated = false);  // resets the stream if the answer is not complete

private:
    struct StreamState {
        std::string method, path, authority, cookies;
        std::string request;
        std::size_t head_size = 0;
        std::size_t owed = 0;  // bytes of the body in `request`, for flow control
        bool has_length = false, is_chunked = false;
        std::optional<http::Body> body;  // the response body; absent until the response head arrives
        Output content;
        std::string trailers;
        bool has_ended = false;  // `content` is the rest of the answer
    };
    struct Callbacks;

    [[nodiscard]] StreamState* find(Id id);
    void end_head(Id id, StreamState& stream, bool has_body);
    void submit_response(Id id, StreamState& stream, const http::Response& response);

    nghttp2_session* session_ = nullptr;
    std::map<Id, StreamState> streams_;
    std::vector<Id> opened_;
    std::uint32_t unanswered_ = 0;
    bool has_failed_ = false, is_late_ = false, is_closing_ = false;
    Duration timeout_;
    Time now_, due_;
};

}  // namespace lvs::proxy
