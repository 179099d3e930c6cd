// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/h2_client_codec.hpp"

#include <fmt/core.h>

#include "lvsd/proxy/http/h2_frames.hpp"

namespace lvs::proxy {

// nghttp2 has checked the characters of fields, the status, and the body against its Content-Length.
struct H2ClientCodec::Callbacks {
    static H2ClientCodec& of(void* self) { return *static_cast<H2ClientCodec*>(self); }

    static int on_field(nghttp2_session* /*session*/, const nghttp2_frame* frame, const std::uint8_t* name_bytes,
                        std::size_t name_size, const std::uint8_t* value_bytes, std::size_t value_size,
                        std::uint8_t /*flags*/, void* self) {
        constexpr std::size_t kMaxUnpacked = 1U << 20U;  // per read; HPACK can expand a few bytes greatly
        auto& call = of(self).call_;
        const auto name = as_text(name_bytes, name_size), value = as_text(value_bytes, value_size);
        if (frame->hd.type != NGHTTP2_HEADERS || call.fields.size() > http::kMaxHead ||
            of(self).response_.size() > kMaxUnpacked)
            return NGHTTP2_ERR_CALLBACK_FAILURE;
        call.is_grpc |= name == "content-type" && value.starts_with("application/grpc");
        if (name == ":status")
            call.status = value;
        else if (name == "content-length")
            call.length = value;
        else
            call.fields.append(name).append(": ").append(value).append("\r\n");
        return 0;
    }

    static int on_frame(nghttp2_session* /*session*/, const nghttp2_frame* frame, void* self) {
        auto& call = of(self).call_;
        if (frame->hd.stream_id != call.id) return 0;
        if (frame->hd.type == NGHTTP2_HEADERS && !call.has_head) of(self).end_head(!ends_stream(frame));
        if (!ends_stream(frame)) return 0;
        call.is_answered = true;
        if (call.is_chunked) of(self).response_.append("0\r\n").append(call.fields).append("\r\n");
        of(self).has_ended_ |= call.is_http10;
        return 0;
    }

    static int on_data(nghttp2_session* /*session*/, std::uint8_t /*flags*/, std::int32_t /*id*/,
                       const std::uint8_t* bytes, std::size_t size, void* self) {
        const bool is_chunk = of(self).call_.is_chunked && size != 0;
        if (is_chunk) of(self).response_ += fmt::format("{:x}\r\n", size);
        of(self).response_.append(as_text(bytes, size)).append(is_chunk ? "\r\n" : "");
        return 0;
    }

    static int on_close(nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint32_t /*error*/, void* self) {
        of(self).call_.is_closed = true;
        of(self).has_ended_ |= !of(self).call_.is_answered;
        return 0;
    }

    static ssize_t read_content(nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint8_t* to, std::size_t room,
                                std::uint32_t* flags, nghttp2_data_source* /*source*/, void* self) {
        return give_content(of(self).call_.content, of(self).call_.body.is_done(), to, room, flags);
    }
};

H2ClientCodec::H2ClientCodec() {
    nghttp2_session_callbacks* callbacks = nullptr;
    LVS_ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_field);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_close);
    LVS_ASSERT(nghttp2_session_client_new(&session_, callbacks, this) == 0);
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kConnectionWindow}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindow);
}

H2ClientCodec::~H2ClientCodec() {
    nghttp2_session_del(session_);
}

void H2ClientCodec::on_request(std::string_view bytes) {
    static thread_local http::Request request;
    if (call_.id == 0) {
        has_ended_ |= http::read_request(bytes, request) != 200;
        if (has_ended_) return;
        std::vector fields{as_field(":method", request.method), as_field(":scheme", "http"),
                           as_field(":path", request.target), as_field(":authority", request.authority),
                           as_field("te", "trailers")};
        add_fields(fields, request);
        call_.body = http::Body(request);
        call_.is_http10 = request.minor == 0;
        call_.is_head = request.method == "HEAD";
        const nghttp2_data_provider content{.source = {}, .read_callback = Callbacks::read_content};
        call_.id = nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(),
                                          call_.body.is_done() ? nullptr : &content, nullptr);
        has_ended_ = call_.id < 0;
        bytes.remove_prefix(request.size);
    }
    call_.body.take(bytes, &call_.content.bytes);
    nghttp2_session_resume_data(session_, call_.id);
}

void H2ClientCodec::write(Output& to_server) {
    if (!has_ended_ && (!write_frames(session_, to_server) || nghttp2_session_want_read(session_) == 0))
        has_ended_ = true;
}

std::string H2ClientCodec::on_server(std::string_view bytes) {
    if (!has_ended_ &&
        nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()) < 0)
        has_ended_ = true;
    return std::exchange(response_, {});
}

// A gRPC response is chunked even if it has a length, because gRPC needs trailers and only chunks can carry them.
void H2ClientCodec::end_head(bool has_body) {
    call_.has_head = !call_.status.starts_with('1');
    const bool needs_end = call_.has_head && !call_.is_head && call_.status != "204" && call_.status != "304";
    const auto length = std::exchange(call_.length, {});
    call_.is_chunked = needs_end && has_body && !call_.is_http10 && (length.empty() || call_.is_grpc);
    response_ += fmt::format("HTTP/1.1 {} \r\n{}", call_.status, std::exchange(call_.fields, {}));
    if (call_.is_chunked)
        response_ += "Transfer-Encoding: chunked\r\n";
    else if (!length.empty() || (needs_end && !has_body))
        response_ += fmt::format("Content-Length: {}\r\n", length.empty() ? "0" : length);
    response_ += "\r\n";
}

bool H2ClientCodec::begin_next() {
    if (has_ended_ || (call_.id != 0 && !call_.is_closed)) return false;
    call_ = {};
    return nghttp2_session_check_request_allowed(session_) != 0;
}

}  // namespace lvs::proxy
