// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/h2_server_codec.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/proxy/http/h2_frames.hpp"

namespace lvs::proxy {
namespace {

bool is_request(const nghttp2_frame* frame) {
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

}  // namespace

// nghttp2 has checked the characters of fields, the pseudo-fields, and the body against its Content-Length.
struct H2ServerCodec::Callbacks {
    static H2ServerCodec& of(void* self) { return *static_cast<H2ServerCodec*>(self); }

    static int on_begin(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
        if (!is_request(frame)) return 0;
        if (++of(self).unanswered_ > kMaxUnanswered)
            return nghttp2_session_terminate_session(session, NGHTTP2_ENHANCE_YOUR_CALM);
        // The GOAWAY may still wait for room. It tells the client that no server has seen this request.
        if (!of(self).is_closing_) of(self).streams_[frame->hd.stream_id];
        return 0;
    }

    static int on_field(nghttp2_session* /*session*/, const nghttp2_frame* frame, const std::uint8_t* name_bytes,
                        std::size_t name_size, const std::uint8_t* value_bytes, std::size_t value_size,
                        std::uint8_t /*flags*/, void* self) {
        auto* stream = of(self).find(frame->hd.stream_id);
        if (stream == nullptr || !is_request(frame)) return 0;
        const auto name = as_text(name_bytes, name_size), value = as_text(value_bytes, value_size);
        // The Stream answers a head that is a little too long with 431.
        if ((stream->head_size += name_size + value_size + 4) > 2 * http::kMaxHead)
            return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        stream->has_length |= name == "content-length";
        if (name == ":method")
            stream->method = value;
        else if (name == ":path")
            stream->path = value;
        else if (name == ":authority" || (name == "host" && (stream->authority.empty() || stream->authority == value)))
            stream->authority = value;
        else if (name == "cookie")  // RFC 9113 8.2.3
            stream->cookies.append(stream->cookies.empty() ? "" : "; ").append(value);
        else if (!name.starts_with(':'))
            stream->request.append(name).append(": ").append(value).append("\r\n");
        return 0;
    }

    static int on_frame(nghttp2_session* /*session*/, const nghttp2_frame* frame, void* self) {
        auto* stream = of(self).find(frame->hd.stream_id);
        if (stream == nullptr) return 0;
        if (is_request(frame)) of(self).end_head(frame->hd.stream_id, *stream, !ends_stream(frame));
        if (stream->is_chunked && ends_stream(frame)) stream->request += "0\r\n\r\n";
        return 0;
    }

    static int on_data(nghttp2_session* session, std::uint8_t /*flags*/, Id id, const std::uint8_t* bytes,
                       std::size_t size, void* self) {
        auto* stream = of(self).find(id);
        if (stream == nullptr || size == 0) return nghttp2_session_consume_connection(session, size);
        if (stream->is_chunked) stream->request += fmt::format("{:x}\r\n", size);
        stream->request.append(as_text(bytes, size)).append(stream->is_chunked ? "\r\n" : "");
        stream->owed += size;
        of(self).due_ = of(self).now_ + of(self).timeout_;
        return 0;
    }

    // RFC 9113 8.1: after the whole answer, the rest of the request is not needed.
    static int on_sent(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
        const auto id = frame->hd.stream_id;
        if (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA)
            of(self).due_ = of(self).now_ + of(self).timeout_;
        if (!ends_stream(frame) || nghttp2_session_get_stream_remote_close(session, id) != 0) return 0;
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    }

    static int on_close(nghttp2_session* session, Id id, std::uint32_t /*error*/, void* self) {
        const auto stream = of(self).streams_.extract(id);
        return stream ? nghttp2_session_consume_connection(session, stream.mapped().owed) : 0;
    }

    static ssize_t read_content(nghttp2_session* session, Id id, std::uint8_t* to, std::size_t room,
                                std::uint32_t* flags, nghttp2_data_source* /*source*/, void* self) {
        auto& stream = of(self).streams_.at(id);
        const auto size = give_content(stream.content, stream.has_ended, to, room, flags);
        if ((*flags & NGHTTP2_DATA_FLAG_EOF) == 0 || stream.trailers.size() <= 2) return size;
        static thread_local http::Response parsed;
        const auto as_head = "HTTP/1.1 200\r\n" + stream.trailers;
        if (http::read_response(as_head, "", parsed) != 200) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        std::vector<nghttp2_nv> fields;
        add_fields(fields, parsed);
        if (nghttp2_submit_trailer(session, id, fields.data(), fields.size()) == 0)
            *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        return size;
    }
};

// ---- the connection -----------------------------------------------------------------------------------------

H2ServerCodec::H2ServerCodec(Time now, Duration timeout) : timeout_(timeout), now_(now), due_(now + timeout) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* options = nullptr;
    LVS_ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, Callbacks::on_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_field);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, Callbacks::on_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_close);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    LVS_ASSERT(nghttp2_session_server_new2(&session_, callbacks, this, options) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kMaxStreams},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindow}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindow);
}

H2ServerCodec::~H2ServerCodec() {
    nghttp2_session_del(session_);
}

void H2ServerCodec::on_client(Time now, std::string_view bytes) {
    now_ = now;
    has_failed_ = has_failed_ || nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                                          bytes.size()) < 0;
}

// The first call after the timeout sends GOAWAY. The next call drops a client that has not read the GOAWAY.
void H2ServerCodec::on_time(Time now) {
    if (now < due_ || has_failed_) return;
    has_failed_ = std::exchange(is_late_, true);
    nghttp2_session_terminate_session(session_, NGHTTP2_NO_ERROR);
}

void H2ServerCodec::drain() {
    if (std::exchange(is_closing_, true)) return;
    nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
                          NGHTTP2_NO_ERROR, nullptr, 0);
}

bool H2ServerCodec::write(Time now) {
    now_ = now;
    const auto before = to_client.bytes.size();
    has_failed_ = has_failed_ || !write_frames(session_, to_client);
    return to_client.bytes.size() != before;
}

bool H2ServerCodec::wants_client() const {
    return !has_failed_ && to_client.rest().size() < kMaxFrames;
}

bool H2ServerCodec::is_over() const {
    return has_failed_ || (to_client.is_empty() && nghttp2_session_want_read(session_) == 0 &&
                           nghttp2_session_want_write(session_) == 0);
}

// ---- the streams --------------------------------------------------------------------------------------------

H2ServerCodec::StreamState* H2ServerCodec::find(Id id) {
    const auto found = streams_.find(id);
    return found == streams_.end() ? nullptr : &found->second;
}

// `Connection: close` makes the Stream end after this request, whatever follows it.
void H2ServerCodec::end_head(Id id, StreamState& stream, bool has_body) {
    stream.is_chunked = has_body && !stream.has_length;
    if (!stream.cookies.empty()) stream.request += "cookie: " + std::exchange(stream.cookies, {}) + "\r\n";
    stream.request =
        fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n{}{}\r\n", stream.method, stream.path,
                    stream.authority, stream.request, stream.is_chunked ? "Transfer-Encoding: chunked\r\n" : "");
    opened_.push_back(id);
    due_ = now_ + timeout_;
}

std::string H2ServerCodec::take_request(Id id) {
    auto& stream = streams_.at(id);
    if (stream.owed != 0) nghttp2_session_consume(session_, id, std::exchange(stream.owed, 0));
    return std::exchange(stream.request, {});
}

void H2ServerCodec::on_response(Id id, std::string_view bytes) {
    static thread_local http::Response response;
    auto& stream = streams_.at(id);
    while (!stream.body && !bytes.empty()) {
        if (http::read_response(bytes, stream.method, response) != 200) return on_response_end(id);
        submit_response(id, stream, response);
        bytes.remove_prefix(response.size);
    }
    if (!stream.body) return;
    stream.body->take(bytes, &stream.content.bytes, &stream.trailers);
    stream.has_ended = stream.body->is_done();
    nghttp2_session_resume_data(session_, id);
}

void H2ServerCodec::submit_response(Id id, StreamState& stream, const http::Response& response) {
    const auto status = std::to_string(response.status);
    std::vector fields{as_field(":status", status)};
    add_fields(fields, response);
    if (response.status < 200) {
        if (nghttp2_session_get_outbound_queue_size(session_) < kMaxStreams)  // a server can flood us with 1xx
            nghttp2_submit_headers(session_, NGHTTP2_FLAG_NONE, id, nullptr, fields.data(), fields.size(), nullptr);
        return;
    }
    // Each successful response allows the client one more stream reset. An error does not: it may involve no server.
    unanswered_ -= std::min(unanswered_, response.status < 400 ? 2U : 1U);
    const nghttp2_data_provider content{.source = {}, .read_callback = Callbacks::read_content};
    nghttp2_submit_response(session_, id, fields.data(), fields.size(),
                            stream.body.emplace(response).is_done() ? nullptr : &content);
}

void H2ServerCodec::refuse(Id id) {
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_REFUSED_STREAM);
}

void H2ServerCodec::on_response_end(Id id, bool is_truncated) {
    auto& stream = streams_.at(id);
    stream.has_ended |= !is_truncated && stream.body && stream.body->ends_with_connection();
    if (stream.has_ended)
        nghttp2_session_resume_data(session_, id);
    else
        nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, NGHTTP2_INTERNAL_ERROR);
}

}  // namespace lvs::proxy
