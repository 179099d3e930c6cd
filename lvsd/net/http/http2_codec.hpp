// SPDX-License-Identifier: GPL-2.0-or-later
//
// HTTP/2 (RFC 9113) to a client or to a server. nghttp2 reads and writes the frames; message.hpp validates the fields.
//
// Each stream has its own flow control, and the window of the connection is given back at once. So a stream that waits
// delays no other. The memory of a connection is bounded:
//   - A client has a limited number of streams, and each has one head within its HeadLimits.
//   - A peer may send one window of Data beyond the Data that was passed on. The window of an upload grows while its
//     server keeps up, from a budget of the connection.
//   - The codec takes no input while many frames wait for the peer.
//   - The connection ends if the client's streams exceed the responses by kMaxUnanswered, or by twice their limit.
//     Those of allow_resets() do not count.
//
// CONNECT is refused, so browsers open WebSockets with HTTP/1.1.
#pragma once

#include <algorithm>
#include <map>
#include <memory>

#include "lvsd/net/http/codec.hpp"

struct nghttp2_session;

namespace lvs::http {

// Returns the name of the code in RFC 9113 7, such as "CANCEL".
// An unknown code gives "unknown".
[[nodiscard]] std::string_view name_of(ErrorCode code);

class Http2Codec final : public Codec {
public:
    static constexpr std::uint32_t kDefaultStreams = 100, kMaxUnanswered = 1000;
    enum class Role : std::uint8_t { server, client };  // the proxy's role

    // `streams` is the limit for a client; 0: kDefaultStreams. For a server it is the stream_limit() of an earlier
    // connection, until its settings arrive. `is_encrypted` gives requests their scheme.
    Http2Codec(Role role, HeadLimits limits, std::uint32_t streams = 0, bool is_encrypted = false);
    ~Http2Codec() override;

    [[nodiscard]] std::optional<Event> decode(std::string_view& bytes, bool is_last) override;
    [[nodiscard]] bool wants_input() const override;
    void grant(StreamId stream) override;
    void send(StreamId stream, const Head& head) override;
    void send(StreamId stream, const Data& data) override;
    void send(StreamId stream, const Trailers& trailers) override;
    void send(StreamId stream, End end) override;
    void send(StreamId stream, const Reset& reset) override;
    void flush() override;

    // Returns false while the output or the stream's own buffer is full. For an unknown stream only the output counts.
    [[nodiscard]] bool has_room(StreamId stream) const override;

    // Returns true until the stream's END_STREAM is in `output`, even if no Data waits. It is false for an unknown
    // stream.
    [[nodiscard]] bool has_unsent(StreamId stream) const override;

    // Returns the number of body bytes that were written to `output` as DATA frames. Other frames do not count.
    [[nodiscard]] std::uint64_t progress() const override { return progress_; }

    void set_limits(HeadLimits limits) override { limits_ = limits; }
    void allow_resets(std::uint32_t count) override { unanswered_ -= std::min(unanswered_, count); }

    // Queues a GOAWAY that refuses no stream yet. It does nothing after drain().
    void announce_drain() override;

    // Takes no more streams, and lets the open ones finish. A client gets a GOAWAY; for a server capacity() becomes
    // `none`.
    void drain() override;

    // Writes a GOAWAY without an error, and sets the state to `lingering`. Open streams are lost.
    void time_out() override;

    [[nodiscard]] StreamId open_stream() override;

    // Returns `any` while a further stream fits, and never `client`. While the server's limit is not known, it returns
    // `unknown` if a stream is open, and otherwise `none`.
    [[nodiscard]] Capacity capacity() const override;

    [[nodiscard]] std::uint32_t stream_limit() const override { return stream_limit_; }

    // Returns the first error of the whole connection. It is empty if there was none.
    [[nodiscard]] std::string_view connection_error() const { return connection_error_; }

private:
    struct StreamState {
        [[nodiscard]] std::string_view unframed() const { return borrowed.empty() ? content.rest() : borrowed; }
        Output content;             // waits for the peer's window
        std::string_view borrowed;  // only during send(), and in place of `content`: the caller's Data
        Fields trailers;
        std::size_t owed = 0;     // received Data that is not granted yet
        std::size_t granted = 0;  // since the window has grown
        std::size_t window = 0;   // bytes
        std::size_t first_event = 0;
        bool is_head = false;   // the method is HEAD
        bool has_head = false;  // the peer's final head has come
        bool has_input_ended = false, has_output_ended = false;
        bool is_end_sent = false;  // END_STREAM is in the output
        bool is_unwanted = false;  // the rest of the request is not needed
    };
    struct Block;  // a field block while it is read
    struct Callbacks;

    [[nodiscard]] StreamState* find(StreamId stream);
    void add_field(std::string_view name, std::string_view value);
    void add_pseudo_field(std::string_view name, std::string_view value);
    [[nodiscard]] std::optional<Message> end_block(StreamState& state, bool ends_stream);
    void on_reset(StreamId stream, const Reset& reset);
    void on_connection_error(std::string_view text);
    void forget(StreamId stream);
    void submit_reset(StreamId stream, ErrorCode code);

    nghttp2_session* session_ = nullptr;
    std::map<StreamId, StreamState> streams_;
    std::unique_ptr<Block> block_;
    std::vector<Event> events_;
    std::size_t next_event_ = 0;
    std::vector<StreamId> late_resets_;
    std::string connection_error_;
    HeadLimits limits_;
    std::uint64_t progress_ = 0;
    std::size_t grown_ = 0;  // the sum by which the windows have grown
    std::uint32_t unanswered_ = 0;
    std::uint32_t stream_limit_;
    std::uint32_t max_unanswered_;
    bool is_server_, is_encrypted_;
    bool is_draining_ = false;  // no more streams
};

}  // namespace lvs::http
