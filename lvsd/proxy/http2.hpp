// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP/2 of one client (RFC 9113), by nghttp2. It turns each stream into the bytes of one HTTP/1.1 request, and the bytes of
// the answer back into frames. The driver gives each stream a Session of its own, so both versions have one parser, one
// router and one log. Pure.
//
// Limits:
//   - kMaxStreams at a time. A head has at most http::kMaxHead bytes.
//   - The client may send more of a body only when its Session has taken the earlier part.
//   - A client that resets kMaxUnanswered more streams than it lets the servers answer loses the connection.
//   - So does a client without any request or body for `patience`. PING does not count.
//
// Trailers of answers pass; those of requests are dropped. CONNECT is refused, so browsers open WebSockets with HTTP/1.1.
#pragma once

#include <map>
#include <utility>

#include "lvsd/proxy/session.hpp"

struct nghttp2_session;

namespace lvs::proxy {

class Http2 {
public:
    using Id = std::int32_t;
    static constexpr std::uint32_t kMaxStreams = 100, kMaxUnanswered = 1000;

    Http2(Time now, Duration patience);
    ~Http2();
    Http2(const Http2&) = delete;
    Http2& operator=(const Http2&) = delete;

    // ---- the connection
    void on_client(Time now, std::string_view bytes);
    void on_time(Time now);  // only while no stream has a Session, which has its own timeouts
    void take_no_more();     // sends GOAWAY; the open streams go on
    bool write(Time now);    // fills `to_client`; false: there was nothing to write, or no room
    Output to_client;
    [[nodiscard]] bool wants_client() const;
    [[nodiscard]] bool is_over() const;
    [[nodiscard]] Time due() const { return due_; }

    // ---- the streams; all but the first two need one that is open
    [[nodiscard]] std::vector<Id> take_opened() { return std::exchange(opened_, {}); }
    [[nodiscard]] bool is_open(Id id) const { return streams_.contains(id); }
    [[nodiscard]] std::string take_request(Id id);  // its next bytes
    [[nodiscard]] bool wants_answer(Id id) const { return streams_.at(id).content.is_empty(); }
    void on_answer(Id id, std::string_view bytes);  // as a Session writes it: heads are whole
    void refuse(Id id);                             // the client may ask again
    void on_answer_end(Id id);                      // resets the stream if the answer is not complete

private:
    struct Stream {
        std::string method, path, authority, cookies;
        std::string request;
        std::size_t head_size = 0;
        std::size_t owed = 0;  // bytes of the body in `request`, for flow control
        bool has_length = false, is_chunked = false;
        std::optional<http::Body> body;  // of the answer; absent: its head has not come
        Output content;
        std::string trailers;
        bool has_ended = false;  // `content` is the rest of the answer
    };
    struct Callbacks;

    [[nodiscard]] Stream* find(Id id);
    void end_head(Id id, Stream& stream, bool has_body);
    void answer(Id id, Stream& stream, const http::Response& response);

    nghttp2_session* session_ = nullptr;
    std::map<Id, Stream> streams_;
    std::vector<Id> opened_;
    std::uint32_t unanswered_ = 0;
    bool has_failed_ = false, is_late_ = false, is_closing_ = false;
    Duration patience_;
    Time now_, due_;
};

}  // namespace lvs::proxy
