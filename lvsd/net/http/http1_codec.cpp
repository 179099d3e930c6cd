// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/http/http1_codec.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvs::http {

// ---- both sides ---------------------------------------------------------------------------------------------

std::optional<Event> Http1Codec::parse(std::string_view& bytes, bool is_last) {
    if (in_ == Phase::tunnel_done) return std::nullopt;
    auto message = parser_.next(bytes);
    if (!message && is_last) {
        if (parser_.on_close())
            message = End{};
        else
            state_ = State::closed;
    }
    if (!message) return std::nullopt;

    if (std::holds_alternative<End>(*message)) end_direction(in_);
    return Event{stream_, *std::move(message)};
}

void Http1Codec::end_direction(Phase& phase) {
    phase = phase == Phase::tunnel ? Phase::tunnel_done : Phase::done;
    if (out_ == Phase::tunnel_done) state_ = in_ == Phase::tunnel_done ? State::closed : State::half_closed;

    if (is_upgraded_)
        upgrade();
    else
        on_end();
}

void Http1Codec::upgrade() {
    is_upgraded_ = true;
    if (in_ == Phase::done) {
        in_ = Phase::tunnel;
        parser_.begin_tunnel();
    }
    if (out_ == Phase::done) {
        out_ = Phase::tunnel;
        sends_chunks_ = false;
    }
}

std::uint64_t Http1Codec::raw_bytes() const {
    return state_ < State::lingering && (in_ == Phase::body || in_ == Phase::tunnel) ? parser_.raw_bytes() : 0;
}

void Http1Codec::write_fields(const Head& head, bool can_chunk) {
    head.fields.append_lines(output.bytes);
    sends_chunks_ = head.has_body && !head.length && can_chunk;
    has_last_chunk_ = false;
    if (sends_chunks_) output.bytes += "Transfer-Encoding: chunked\r\n";
    if (head.length) append(output.bytes, {"Content-Length: ", fmt::format_int(*head.length).c_str(), "\r\n"});
    if (!head.upgrade.empty()) append(output.bytes, {"Connection: upgrade\r\nUpgrade: ", head.upgrade, "\r\n"});
}

void Http1Codec::send(StreamId stream, const Data& data) {
    if (!is_current(stream) || data.size() == 0) return;
    output.piped += data.piped;
    if (sends_chunks_)
        append(output.bytes, {fmt::format("{:x}\r\n", data.size()), data.bytes, "\r\n"});
    else
        output.bytes.append(data.bytes);
}

void Http1Codec::send(StreamId stream, const Trailers& trailers) {
    if (!is_current(stream) || !sends_chunks_) return;
    output.bytes += "0\r\n";
    has_last_chunk_ = true;
    trailers.fields.append_lines(output.bytes);
}

void Http1Codec::send(StreamId stream, End /*end*/) {
    if (!is_current(stream)) return;
    if (sends_chunks_) output.bytes += has_last_chunk_ ? "\r\n" : "0\r\n\r\n";
    end_direction(out_);
}

// ---- to a client --------------------------------------------------------------------------------------------

std::optional<Event> Http1ServerCodec::decode(std::string_view& bytes, bool is_last) {
    if (state_ >= State::lingering) {
        bytes = {};
        if (is_last && state_ == State::lingering) state_ = State::closed;
        return std::nullopt;
    }

    // The second condition stops a client that pipelines many requests and reads no response.
    if (in_ == Phase::done || (in_ == Phase::head && !has_room(stream_))) return std::nullopt;

    auto event = is_late_ ? Event{stream_, invalid(408, "the headers came too slowly")} : parse(bytes, is_last);
    is_late_ = false;
    if (!event) return event;

    if (const auto* head = head_of(event->message)) begin_stream(head);
    if (std::holds_alternative<Reset>(event->message) && in_ == Phase::head) begin_stream(nullptr);
    event->stream = stream_;
    return event;
}

// `request` is null if it was invalid.
void Http1ServerCodec::begin_stream(const Head* request) {
    ++stream_;
    in_ = Phase::body;
    is_head_ = request != nullptr && request->method == "HEAD";
    client_closes_ = request != nullptr && request->closes;
}

void Http1ServerCodec::time_out() {
    is_late_ = is_in_head();
    if (!is_late_) state_ = State::closed;
}

void Http1ServerCodec::send(StreamId stream, const Head& head) {
    const bool is_http10 = parser_.is_http10();
    if (!is_current(stream) || (head.status < 200 && is_http10)) return;

    auto& out = output.bytes;
    if (out.empty()) out.reserve(head.fields.bytes() + 128 + std::min<std::uint64_t>(head.length.value_or(0), 16384));
    append(out, {"HTTP/1.1 ", fmt::format_int(head.status).c_str(), " ", head.reason, "\r\n"});
    write_fields(head, !is_http10);

    if (head.status >= 200) {
        out_ = Phase::body;
        ends_by_close_ = head.has_body && !head.length && is_http10;
        says_close_ = !is_persistent_ || client_closes_ || head.closes || ends_by_close_;
        if (!head.has_body && !head.length && may_have_body(head.status, is_head_)) out += "Content-Length: 0\r\n";
        if (says_close_ || is_http10) out += says_close_ ? "Connection: close\r\n" : "Connection: keep-alive\r\n";
    }
    out += "\r\n";

    if (head.status != 101) return;
    out_ = Phase::done;
    upgrade();
}

// A client that has not announced its last request may be sending another one. Closing would answer that with a TCP
// reset, which can destroy the response (RFC 9112 9.6).
void Http1ServerCodec::on_end() {
    if (out_ != Phase::done) return;
    if (in_ != Phase::done) {
        if (ends_by_close_) state_ = State::half_closed;
    } else if (says_close_) {
        state_ = client_closes_ ? State::closed : State::lingering;
    } else {
        in_ = Phase::head;
        out_ = Phase::head;
    }
}

// Only a TCP reset can show that a body without framing is incomplete.
void Http1ServerCodec::send(StreamId stream, const Reset& /*reset*/) {
    if (!is_current(stream)) return;
    state_ = is_upgraded_ || (out_ == Phase::body && ends_by_close_) ? State::aborted : State::lingering;
}

// ---- to a server --------------------------------------------------------------------------------------------

void Http1ClientCodec::send(StreamId /*stream*/, const Head& head) {
    auto& out = output.bytes;
    out.reserve(out.size() + head.fields.bytes() + head.target.size() + 160);
    append(out, {head.method, " ", head.target, " HTTP/1.1\r\nHost: ", head.authority, "\r\n"});
    write_fields(head, true);
    if (head.accepts_trailers) out += "TE: trailers\r\nConnection: TE\r\n";
    out += "\r\n";

    in_ = Phase::head;
    out_ = Phase::body;
    parser_.set_answers_head(head.method == "HEAD");
    asks_upgrade_ = !head.upgrade.empty();
    has_request_body_ = head.has_body;

    // Many servers do not read the body of these methods, and take it for the beginning of the next request.
    const auto bodiless = {"GET", "HEAD", "OPTIONS", "DELETE", "TRACE"};
    may_have_leftovers_ |= asks_upgrade_ || (head.has_body && std::ranges::count(bodiless, head.method) != 0);
}

std::optional<Event> Http1ClientCodec::decode(std::string_view& bytes, bool is_last) {
    if (in_ == Phase::done && (is_last || !bytes.empty())) state_ = std::max(state_, State::closed);
    if (in_ == Phase::done || state_ >= State::lingering) {
        bytes = {};
        return std::nullopt;
    }

    auto event = parse(bytes, is_last);
    if (!event) return event;

    if (const auto* head = head_of(event->message)) {
        if (head->status == 101 && !asks_upgrade_)
            event->message = invalid(502, "the server switched protocols unasked");
        else
            on_response(*head);
    }
    if (std::holds_alternative<Reset>(event->message)) state_ = State::closed;
    if (in_ == Phase::done && !bytes.empty()) is_persistent_ = false;  // these bytes belong to no request
    return event;
}

void Http1ClientCodec::on_response(const Head& head) {
    if (head.status == 101) {
        in_ = Phase::done;
        upgrade();
        return;
    }
    if (head.status < 200) return;

    in_ = Phase::body;
    // After an early response nobody knows whether the server reads the rest of the request.
    is_persistent_ = is_persistent_ && !head.closes && out_ == Phase::done && output.is_empty();

    // A careless server sends the omitted body all the same, or redirects and refuses without reading the request's.
    may_have_leftovers_ |=
        parser_.omits_body() || (head.status >= 300 && has_request_body_) || authenticates_connection(head.fields);
}

void Http1ClientCodec::send(StreamId stream, const Reset& /*reset*/) {
    if (is_current(stream)) state_ = is_upgraded_ ? State::aborted : State::closed;
}

Codec::Capacity Http1ClientCodec::capacity() const {
    const bool is_idle = state_ == State::open && in_ == Phase::done && out_ == Phase::done;
    if (!is_idle || !is_persistent_ || parser_.is_doubtful()) return Capacity::none;
    return may_have_leftovers_ ? Capacity::client : Capacity::any;
}

}  // namespace lvs::http
