// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/http/http2_codec.hpp"

#include <fmt/format.h>
#include <nghttp2/nghttp2.h>
#include <sys/auxv.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>
#include <span>
#include <utility>

#include "lvsd/base/base.hpp"

// nghttp2 has it from 1.57 on, and some distributions have added it to older versions.
extern "C" [[gnu::weak]] void nghttp2_option_set_stream_reset_rate_limit(nghttp2_option*, std::uint64_t, std::uint64_t);
// It has this one from 1.61 on.
extern "C" [[gnu::weak]] void nghttp2_option_set_max_continuations(nghttp2_option*, std::size_t);

namespace lvs::http {
namespace {

// All sizes are bytes.
constexpr std::size_t kFrameHeader = 9, kFrameData = 16 * 1024;  // RFC 9113 4.1 and 4.2
constexpr std::size_t kMaxOutput = 128 * 1024;
constexpr std::size_t kMaxContent = 16 * 1024;  // for each stream; a full buffer takes one more read
constexpr std::size_t kUploadWindow = 65535, kMaxUploadWindow = 4 << 20U, kUploadBudget = 6 << 20U;
constexpr std::size_t kDownloadWindow = 128 * 1024;
constexpr std::int32_t kConnectionWindow = 16 << 20U;
constexpr std::size_t kMaxWaitingFrames = 400;
constexpr std::size_t kMaxContinuations = 8;  // frames after one HEADERS; the default of nghttp2
constexpr std::uint32_t kMaxServerStreams = 1000;

std::string_view as_text(const std::uint8_t* bytes, std::size_t size) {
    return {reinterpret_cast<const char*>(bytes), size};
}

// nghttp2 copies the name and the value, and converts the name to lower case.
nghttp2_nv as_field(std::string_view name, std::string_view value) {
    const auto bytes = [](std::string_view text) {
        return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
    };
    return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::vector<nghttp2_nv> as_fields(std::initializer_list<nghttp2_nv> first, const Fields& rest) {
    std::vector<nghttp2_nv> out;
    out.reserve(first.size() + rest.size() + 1);
    out.assign(first);
    for (const auto& field : rest.all())
        out.push_back(as_field(field.name, field.value));
    return out;
}

bool ends_stream(const nghttp2_frame* frame) {
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

std::int32_t wire_id(StreamId stream) {
    return static_cast<std::int32_t>(stream);
}

// nghttp2 allocates 16 KiB for the frames of each connection, and writes only the beginning. Memory that others have
// used before would stay resident, so its whole pages go back to the kernel.
void* reallocate(void* old, std::size_t size, void* /*data*/) {
    static const std::size_t page = ::getauxval(AT_PAGESZ);
    void* const out = std::realloc(old, size);
    if (void* pages = out; old == nullptr && size > 4 * page && out != nullptr && std::align(page, 0, pages, size))
        ::madvise(pages, size / page * page, MADV_DONTNEED);
    return out;
}

nghttp2_mem allocator{.mem_user_data = nullptr,
                      .malloc = [](std::size_t size, void*) { return std::malloc(size); },
                      .free = [](void* memory, void*) { std::free(memory); },
                      .calloc = [](std::size_t count, std::size_t size, void*) { return std::calloc(count, size); },
                      .realloc = reallocate};

bool is_grpc(const Fields& fields) {
    return std::ranges::any_of(fields.all(), [](const Field& field) {
        return field.name == "content-type" && field.value.starts_with("application/grpc");
    });
}

}  // namespace

std::string_view name_of(ErrorCode code) {
    return nghttp2_http2_strerror(std::to_underlying(code));
}

struct Http2Codec::Block {
    std::unique_ptr<Head> head = std::make_unique<Head>();
    std::string scheme, status;
    std::string cookies;  // RFC 9113 8.2.3
    std::size_t size = 0;
    bool is_too_large = false, is_malformed = false;
    bool has_pseudo_fields = false, has_other_fields = false;
};

struct Http2Codec::Callbacks {
    static Http2Codec& of(void* self) { return *static_cast<Http2Codec*>(self); }

    static int on_begin(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
        auto& codec = of(self);
        if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
            if (++codec.unanswered_ > codec.max_unanswered_) {
                codec.is_draining_ = true;
                nghttp2_session_terminate_session(session, NGHTTP2_ENHANCE_YOUR_CALM);
            }
            // The GOAWAY may still wait for room. It tells the client that no server has seen this request.
            if (!codec.is_draining_) codec.streams_[frame->hd.stream_id].window = kUploadWindow;
        }

        codec.block_ = codec.find(frame->hd.stream_id) == nullptr ? nullptr : std::make_unique<Block>();
        if (codec.block_) codec.block_->head->fields.reserve(1000);
        return 0;
    }

    static int on_field(nghttp2_session* /*session*/, const nghttp2_frame* /*frame*/, const std::uint8_t* name,
                        std::size_t name_size, const std::uint8_t* value, std::size_t value_size,
                        std::uint8_t /*flags*/, void* self) {
        if (of(self).block_) of(self).add_field(as_text(name, name_size), as_text(value, value_size));
        return 0;
    }

    static int on_frame(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
        auto& codec = of(self);
        const StreamId stream = frame->hd.stream_id;
        if (frame->hd.type == NGHTTP2_SETTINGS) {
            const auto limit = nghttp2_session_get_remote_settings(session, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
            codec.stream_limit_ = std::min(limit, kMaxServerStreams);
            codec.is_draining_ |= limit == 0 && !codec.is_server_;
        }
        if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR)
            codec.on_connection_error(fmt::format("the {} sent GOAWAY, {}", codec.is_server_ ? "client" : "server",
                                                  name_of(ErrorCode{frame->goaway.error_code})));

        auto* state = codec.find(stream);
        if (state == nullptr) return 0;

        if (frame->hd.type == NGHTTP2_RST_STREAM) {
            // A server that refuses a stream gets its repetition on another connection.
            codec.is_draining_ |= !codec.is_server_ && frame->rst_stream.error_code == NGHTTP2_REFUSED_STREAM;
        } else if (frame->hd.type == NGHTTP2_HEADERS && codec.block_) {
            if (!state->has_head) state->first_event = codec.events_.size();
            auto message = codec.end_block(*state, ends_stream(frame));
            codec.block_.reset();
            if (!message) return malformed(codec, stream);
            codec.events_.emplace_back(stream, *std::move(message));
        }

        if (!ends_stream(frame)) return 0;
        if (!state->has_head) return malformed(codec, stream);
        state->has_input_ended = true;
        codec.events_.emplace_back(stream, End{});
        return 0;
    }

    static int on_error(nghttp2_session* /*session*/, int code, const char* /*text*/, std::size_t /*size*/,
                        void* self) {
        if (code == NGHTTP2_ERR_SETTINGS_EXPECTED) of(self).on_connection_error("it does not begin with SETTINGS");
        return 0;
    }

    static int malformed(Http2Codec& codec, StreamId stream) {
        codec.on_reset(stream, {ErrorCode::protocol, codec.is_server_ ? 0 : 502, "the HTTP/2 message is malformed"});
        codec.submit_reset(stream, ErrorCode::protocol);
        return 0;
    }

    static int on_data(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t stream, const std::uint8_t* bytes,
                       std::size_t size, void* self) {
        nghttp2_session_consume_connection(session, size);
        auto* state = of(self).find(stream);
        if (state == nullptr) return 0;
        if (!state->has_head) return malformed(of(self), stream);
        state->owed += size;
        of(self).events_.emplace_back(stream, Data{as_text(bytes, size)});
        return 0;
    }

    static int on_close(nghttp2_session* /*session*/, std::int32_t stream, std::uint32_t code, void* self) {
        const auto* state = of(self).find(stream);
        if (state == nullptr) return 0;
        if (!state->has_input_ended || !state->is_end_sent)
            of(self).on_reset(stream, {ErrorCode{code}, 0, "the HTTP/2 stream was reset"});
        of(self).forget(stream);
        return 0;
    }

    static int on_sent(nghttp2_session* /*session*/, const nghttp2_frame* frame, void* self) {
        auto* state = ends_stream(frame) ? of(self).find(frame->hd.stream_id) : nullptr;
        if (state == nullptr) return 0;
        state->is_end_sent = true;
        if (state->is_unwanted) of(self).late_resets_.push_back(frame->hd.stream_id);
        return 0;
    }

    // Only says how much the next DATA frame has. write_data() takes the bytes.
    static ssize_t read_data(nghttp2_session* session, std::int32_t stream, std::uint8_t* /*to*/, std::size_t room,
                             std::uint32_t* flags, nghttp2_data_source* /*source*/, void* self) {
        const auto* state = of(self).find(stream);
        if (state == nullptr || (state->unframed().empty() && !state->has_output_ended)) return NGHTTP2_ERR_DEFERRED;

        *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
        const auto size = state->unframed().size();
        if (size > room || !state->has_output_ended) return static_cast<ssize_t>(std::min(room, size));

        *flags |= NGHTTP2_DATA_FLAG_EOF;
        if (state->trailers.size() != 0) {
            const auto fields = as_fields({}, state->trailers);
            if (nghttp2_submit_trailer(session, stream, fields.data(), fields.size()) == 0)
                *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        }
        return static_cast<ssize_t>(size);
    }

    static int write_data(nghttp2_session* /*session*/, nghttp2_frame* frame, const std::uint8_t* header,
                          std::size_t size, nghttp2_data_source* /*source*/, void* self) {
        auto& codec = of(self);
        auto& state = codec.streams_.at(frame->hd.stream_id);

        // A large body fills the output, which would be copied each time that it grows.
        if (size == kFrameData && state.unframed().size() > 2 * kFrameData)
            codec.output.bytes.reserve(kMaxOutput + kFrameHeader + kFrameData);
        append(codec.output.bytes, {as_text(header, kFrameHeader), state.unframed().substr(0, size)});

        if (state.borrowed.empty())
            state.content.on_sent(size);
        else
            state.borrowed.remove_prefix(size);
        codec.progress_ += size;
        return codec.output.size() < kMaxOutput ? 0 : NGHTTP2_ERR_PAUSE;
    }
};

// ---- the connection -----------------------------------------------------------------------------------------

Http2Codec::Http2Codec(Role role, HeadLimits limits, std::uint32_t streams, bool is_encrypted)
    : limits_(limits),
      stream_limit_(streams),
      max_unanswered_(std::max(kMaxUnanswered, 2 * streams)),
      is_server_(role == Role::server),
      is_encrypted_(is_encrypted) {
    is_multiplexed_ = true;

    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* options = nullptr;
    LVS_ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0);

    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, Callbacks::on_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_field);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, Callbacks::on_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_close);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, Callbacks::write_data);
    nghttp2_session_callbacks_set_error_callback2(callbacks, Callbacks::on_error);

    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    nghttp2_option_set_no_http_messaging(options, 1);
    nghttp2_option_set_max_send_header_block_length(options, 4 * kResponseLimits.size);
    // Its limit would also count expired deadlines. `unanswered_` replaces it.
    if (nghttp2_option_set_stream_reset_rate_limit != nullptr)
        nghttp2_option_set_stream_reset_rate_limit(options, UINT32_MAX, UINT32_MAX);
    // It counts each read that has a part of such a frame's header (findings/nghttp2-split-continuation.sh).
    if (nghttp2_option_set_max_continuations != nullptr)
        nghttp2_option_set_max_continuations(options, kMaxContinuations * kFrameHeader);

    if (streams == 0) streams = kDefaultStreams;
    const auto create = is_server_ ? nghttp2_session_server_new3 : nghttp2_session_client_new3;
    LVS_ASSERT(create(&session_, callbacks, this, options, &allocator) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);

    using Settings = std::vector<nghttp2_settings_entry>;
    const auto settings = is_server_ ? Settings{{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, streams}}
                                     : Settings{{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                                {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kDownloadWindow}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindow);
}

Http2Codec::~Http2Codec() {
    nghttp2_session_del(session_);
}

std::optional<Event> Http2Codec::decode(std::string_view& bytes, bool is_last) {
    while (true) {
        while (next_event_ < events_.size())
            if (auto& event = events_[next_event_++]; event.stream != 0) return std::move(event);
        std::vector<Event>().swap(events_);
        next_event_ = 0;

        const auto input = std::exchange(bytes, {});
        if (input.empty() || state_ != State::open) break;
        events_.reserve(4);
        const auto result =
            nghttp2_session_mem_recv(session_, reinterpret_cast<const std::uint8_t*>(input.data()), input.size());
        if (result < 0) {
            on_connection_error(nghttp2_strerror(static_cast<int>(result)));
            state_ = State::closed;
        }
    }

    if (is_last) state_ = State::closed;
    return std::nullopt;
}

// Later errors are mostly the consequences of the first.
void Http2Codec::on_connection_error(std::string_view text) {
    if (connection_error_.empty()) connection_error_ = text;
}

bool Http2Codec::wants_input() const {
    return state_ != State::open || nghttp2_session_get_outbound_queue_size(session_) < kMaxWaitingFrames;
}

void Http2Codec::flush() {
    if (state_ != State::open) return;

    // curl 7.88 loses a response if the reset is in the same TLS record.
    if (output.is_empty())
        for (const auto stream : std::exchange(late_resets_, {}))
            if (find(stream) != nullptr) submit_reset(stream, ErrorCode::no_error);

    for (ssize_t size = 1; size > 0 && output.size() < kMaxOutput;) {
        const std::uint8_t* bytes = nullptr;
        size = nghttp2_session_mem_send(session_, &bytes);
        if (size > 0) output.bytes.append(as_text(bytes, static_cast<std::size_t>(size)));
        if (size < 0) state_ = State::closed;
    }

    // A client sends frames while it reads the last response. A closed socket would answer them with a TCP reset.
    if (state_ == State::open && nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0)
        state_ = is_server_ ? State::lingering : State::closed;
}

void Http2Codec::announce_drain() {
    if (!is_draining_) nghttp2_submit_shutdown_notice(session_);
}

void Http2Codec::drain() {
    if (is_draining_) return;
    is_draining_ = true;
    if (!is_server_) return;

    nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session_),
                          NGHTTP2_NO_ERROR, nullptr, 0);
}

void Http2Codec::time_out() {
    nghttp2_session_terminate_session(session_, NGHTTP2_NO_ERROR);
    flush();
    state_ = State::lingering;  // the end of a download may still wait in the socket
}

StreamId Http2Codec::open_stream() {
    const StreamId stream = nghttp2_session_get_next_stream_id(session_);
    streams_[stream].window = kDownloadWindow;
    return stream;
}

Codec::Capacity Http2Codec::capacity() const {
    if (state_ != State::open || is_draining_ || nghttp2_session_check_request_allowed(session_) == 0)
        return Capacity::none;
    if (stream_limit_ == 0) return streams_.empty() ? Capacity::none : Capacity::unknown;
    if (nghttp2_session_get_remote_window_size(session_) == 0) return Capacity::none;  // uploads that it does not read
    return streams_.size() < stream_limit_ ? Capacity::any : Capacity::none;
}

// ---- from the peer ------------------------------------------------------------------------------------------

void Http2Codec::add_field(std::string_view name, std::string_view value) {
    auto& block = *block_;
    auto& fields = block.head->fields;
    block.size += name.size() + value.size() + 4;
    block.is_too_large |= block.size > limits_.size || fields.size() > limits_.fields;
    if (block.is_too_large) return;

    if (name.starts_with(':')) {
        add_pseudo_field(name, value);
        return;
    }

    block.has_other_fields = true;
    if (!is_server_) {
        add_leniently(fields, name, value);
        return;
    }

    block.is_malformed |= trimmed(value).size() != value.size();
    if (name == "cookie") {
        append(block.cookies, {block.cookies.empty() ? "" : "; ", value});
    } else if (fields.add(name, value, Fields::Case::lower)) {
        const auto known = fields.all().back().known;
        block.is_malformed |= known >= Known::connection || (known == Known::te && !is_same(value, "trailers"));
    } else {
        block.is_malformed = true;
    }
}

// RFC 9113 8.3
void Http2Codec::add_pseudo_field(std::string_view name, std::string_view value) {
    auto& block = *block_;
    std::string* member = nullptr;
    if (is_server_) {
        if (name == ":method")
            member = &block.head->method;
        else if (name == ":path")
            member = &block.head->target;
        else if (name == ":authority")
            member = &block.head->authority;
        else if (name == ":scheme")
            member = &block.scheme;
    } else if (name == ":status") {
        member = &block.status;
    }

    block.has_pseudo_fields = true;
    block.is_malformed |= member == nullptr || !member->empty() || value.empty() || block.has_other_fields;
    if (member != nullptr) *member = value;
}

// Without a result the block is malformed.
std::optional<Message> Http2Codec::end_block(StreamState& state, bool ends_stream) {
    auto& block = *block_;
    auto& head = *block.head;
    const bool is_trailers = std::exchange(state.has_head, true);
    if (block.is_malformed || (!block.cookies.empty() && !head.fields.add("cookie", block.cookies)))
        return std::nullopt;
    if (block.is_too_large || head.fields.size() > limits_.fields)
        return invalid(is_server_ ? 431 : 502, "the headers are too large");

    if (is_trailers) {
        if (!ends_stream || block.has_pseudo_fields) return std::nullopt;
        finish_trailers(head.fields);
        return Trailers{std::move(head.fields)};
    }

    HopByHop hop;
    if (is_server_) {
        const bool has_path = head.target.starts_with('/') || head.target == "*";
        if (head.method.empty() || (head.method != "CONNECT" && (block.scheme.empty() || !has_path)))
            return std::nullopt;
        if (const auto reset = finish_request(head, hop)) return *reset;
        if (head.authority.empty()) return std::nullopt;
        head.has_default_port = head.authority.ends_with(block.scheme == "https" ? ":443" : ":80");
        head.has_body = !ends_stream;
    } else {
        head.status = static_cast<int>(block.status.size() == 3 ? parse_number(block.status).value_or(0) : 0);
        if (const auto reset = finish_response(head, hop)) return *reset;
        if (head.status == 101) return std::nullopt;
        state.has_head = head.status >= 200;
        head.closes = false;
        head.has_body = !ends_stream && may_have_body(head.status, state.is_head);
        // gRPC needs trailers, and in HTTP/1.1 only a body without a length can have them.
        if (head.has_body && head.length && is_grpc(head.fields)) head.length.reset();
    }

    const bool promises_body =
        head.length.value_or(0) != 0 && (is_server_ || may_have_body(head.status, state.is_head));
    if (promises_body && ends_stream) return std::nullopt;
    return std::move(block.head);
}

// A request that is reset before it was returned is never returned.
void Http2Codec::on_reset(StreamId stream, const Reset& reset) {
    const auto first = streams_.at(stream).first_event;
    const bool is_unseen = is_server_ && first >= next_event_ && first < events_.size() &&
                           events_[first].stream == stream && head_of(events_[first].message) != nullptr;
    if (!is_unseen) {
        events_.push_back({stream, reset});
        return;
    }

    for (auto& event : std::span(events_).subspan(first))
        if (event.stream == stream) event = {0, End{}};
}

void Http2Codec::grant(StreamId stream) {
    auto* state = find(stream);
    if (state == nullptr || state->owed == 0 || state->has_input_ended) return;

    state->granted += state->owed;
    nghttp2_session_consume_stream(session_, wire_id(stream), std::exchange(state->owed, 0));

    // The window of an upload grows when half of it has been passed on.
    if (!is_server_ || state->granted < state->window / 2) return;
    const auto more = std::min({3 * state->window, kMaxUploadWindow - state->window, kUploadBudget - grown_});
    state->granted = 0;
    state->window += more;
    grown_ += more;
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, wire_id(stream),
                                          static_cast<std::int32_t>(state->window));
}

// ---- to the peer --------------------------------------------------------------------------------------------

void Http2Codec::send(StreamId stream, const Head& head) {
    auto* state = find(stream);
    if (state == nullptr) return;

    const fmt::format_int status(head.status), length(head.length.value_or(0));
    auto fields =
        is_server_ ? as_fields({as_field(":status", status.c_str())}, head.fields)
                   : as_fields({as_field(":method", head.method), as_field(":scheme", is_encrypted_ ? "https" : "http"),
                                as_field(":path", head.target), as_field(":authority", head.authority),
                                as_field("te", "trailers")},
                               head.fields);
    if (head.length) fields.push_back(as_field("content-length", length.c_str()));

    const nghttp2_data_provider provider{.source = {}, .read_callback = Callbacks::read_data};
    const auto* body = head.has_body ? &provider : nullptr;
    if (!is_server_) {
        state->is_head = head.method == "HEAD";
        if (nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), body, nullptr) != stream)
            state_ = State::closed;
    } else if (head.status >= 200) {
        // Each successful response allows the client one more reset. An error does not: it may involve no server.
        unanswered_ -= std::min(unanswered_, head.status < 400 ? 2U : 1U);
        nghttp2_submit_response(session_, wire_id(stream), fields.data(), fields.size(), body);
    } else if (nghttp2_session_get_outbound_queue_size(session_) < kDefaultStreams) {  // a server can flood us with 1xx
        nghttp2_submit_headers(session_, NGHTTP2_FLAG_NONE, wire_id(stream), nullptr, fields.data(), fields.size(),
                               nullptr);
    }
}

void Http2Codec::send(StreamId stream, const Data& data) {
    auto* state = find(stream);
    if (state == nullptr) return;
    nghttp2_session_resume_data(session_, wire_id(stream));

    auto rest = data.bytes;
    // Whole frames go straight to the output. A small body waits, because it may share its frame with the End.
    if (state->content.is_empty() && rest.size() >= kFrameData) {
        state->borrowed = rest;
        flush();
        state = find(stream);
        if (state == nullptr) return;
        rest = std::exchange(state->borrowed, {});
    }
    state->content.bytes.append(rest);
}

void Http2Codec::send(StreamId stream, const Trailers& trailers) {
    if (auto* state = find(stream)) state->trailers = trailers.fields;
}

void Http2Codec::send(StreamId stream, End /*end*/) {
    auto* state = find(stream);
    if (state == nullptr) return;
    state->has_output_ended = true;
    nghttp2_session_resume_data(session_, wire_id(stream));
}

void Http2Codec::send(StreamId stream, const Reset& reset) {
    auto* state = find(stream);
    if (state == nullptr) return;

    if (is_server_ && state->has_output_ended && reset.code == ErrorCode::no_error) {
        state->is_unwanted = true;
        if (state->is_end_sent) late_resets_.push_back(stream);
        return;
    }

    if (is_server_) flush();  // nghttp2 would drop the part of the response that came before the reset
    if (find(stream) != nullptr) submit_reset(stream, reset.code);
}

void Http2Codec::submit_reset(StreamId stream, ErrorCode code) {
    forget(stream);
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, wire_id(stream), std::to_underlying(code));
}

bool Http2Codec::has_room(StreamId stream) const {
    const auto found = streams_.find(stream);
    return output.size() < kMaxOutput && (found == streams_.end() || found->second.content.size() < kMaxContent);
}

bool Http2Codec::has_unsent(StreamId stream) const {
    const auto found = streams_.find(stream);
    return found != streams_.end() && !found->second.is_end_sent;
}

Http2Codec::StreamState* Http2Codec::find(StreamId stream) {
    const auto found = streams_.find(stream);
    return found == streams_.end() ? nullptr : &found->second;
}

void Http2Codec::forget(StreamId stream) {
    const auto node = streams_.extract(stream);
    if (node && is_server_) grown_ -= node.mapped().window - kUploadWindow;
}

}  // namespace lvs::http
