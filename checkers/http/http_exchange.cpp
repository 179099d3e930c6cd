// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/http/http_exchange.hpp"

#include <fmt/format.h>

#include "checkers/http/http_request.hpp"
#include "checkers/kind.hpp"

namespace lvs::checkers {
namespace {

// The proxy's codec always speaks HTTP/1.1 and names a host, but a check must be able to ask as HAProxy's does.
std::string http1_request(const HttpRequest& request, std::string_view host) {
    const bool is_bare = request.version == HttpVersion::v1_0;
    auto text = fmt::format("{} {} HTTP/1.{}\r\n", request.method, request.path, is_bare ? 0 : 1);

    if (!host.empty()) text += fmt::format("Host: {}\r\n", host);
    if (!is_bare && !has_field(request.fields, "user-agent")) text += "User-Agent: lvsd\r\n";
    if (!is_bare && !has_field(request.fields, "accept")) text += "Accept: */*\r\n";
    for (const auto& [name, value] : request.fields)
        text.append(name).append(": ").append(value).append("\r\n");

    const bool may_have_body =
        request.method == "POST" || request.method == "PUT" || (request.method == "OPTIONS" && !is_bare);
    if (may_have_body || !request.body.empty()) text += fmt::format("Content-Length: {}\r\n", request.body.size());
    if (!is_bare) text += "Connection: close\r\n";

    return text + "\r\n" + request.body;
}

// An end user sets no limit on the number of fields.
http::HeadLimits limits_for(http::Tolerance tolerance) {
    auto limits = http::kResponseLimits;
    if (tolerance == http::Tolerance::end_user) limits.fields = limits.size;
    return limits;
}

}  // namespace

HttpExchange::HttpExchange(const HttpRequest& request, std::string_view host, bool stores_body)
    : stores_body_(stores_body) {
    if (request.version == HttpVersion::v2) {
        send_http2(request, host);
        return;
    }

    http1_.emplace(http::Http1Parser::Reads::responses, limits_for(request.tolerance), request.tolerance);
    http1_->set_answers_head(request.method == "HEAD");
    request_ = http1_request(request, host);
}

void HttpExchange::send_http2(const HttpRequest& request, std::string_view host) {
    http::Head head;
    head.method = request.method;
    head.target = request.path;
    head.authority = host;
    head.has_body = !request.body.empty();
    if (head.has_body) head.length = request.body.size();

    if (!has_field(request.fields, "user-agent")) head.fields.add_valid({"user-agent", "lvsd"});
    for (const auto& [name, value] : request.fields)
        head.fields.add_valid({name, value});

    http2_ = std::make_unique<http::Http2Codec>(http::Http2Codec::Role::client, limits_for(request.tolerance), 0,
                                                request.is_encrypted);
    const http::Channel stream{http2_.get(), http2_->open_stream()};
    stream.send(head);
    if (head.has_body) stream.send(http::Data{request.body});
    stream.send(http::End{});
}

std::string HttpExchange::take_output() {
    if (http1_) return std::exchange(request_, {});

    http2_->flush();
    std::string bytes(http2_->output.rest());
    http2_->output.on_sent(bytes.size());
    return bytes;
}

bool HttpExchange::feed(std::span<const std::uint8_t> bytes) {
    if (http1_)
        feed_http1(as_text(bytes));
    else
        feed_http2(as_text(bytes));
    return error_.empty();
}

void HttpExchange::feed_http1(std::string_view bytes) {
    // The parser would wait for the end of the line, and a server of another protocol may never send one.
    constexpr std::string_view kProtocol = "HTTP/1.";
    for (std::size_t i = 0; i < bytes.size() && beginning_.size() < kProtocol.size(); ++i)
        if (!std::string_view(" \t\r\n").contains(bytes[i])) beginning_ += bytes[i];
    if (!http::is_same(beginning_, kProtocol.substr(0, beginning_.size()))) error_ = "it does not begin with HTTP/1";

    while (error_.empty() && !is_complete()) {
        auto message = http1_->next(bytes);
        if (!message) return;
        on_message(*message);
    }
}

void HttpExchange::feed_http2(std::string_view bytes) {
    while (error_.empty() && !has_ended_) {
        auto event = http2_->decode(bytes, false);
        if (!event) break;
        on_message(event->message);
    }

    // nghttp2 ends a failed session only after it has sent GOAWAY.
    http2_->flush();

    // A response can still follow the server's GOAWAY (RFC 9113 6.8), so that only explains a failure.
    const bool may_go_on = error_.empty() && http2_->state() == http::Codec::State::open;
    if (has_ended_ || may_go_on) return;

    if (!http2_->connection_error().empty())
        error_ = http2_->connection_error();
    else if (error_.empty())
        error_ = "the connection ended before the response was complete";
}

void HttpExchange::on_message(http::Message& message) {
    if (auto* head = http::head_of(message)) {
        const bool is_interim = head->status < 200 && head->status != 101;
        if (is_interim) return;
        status_ = head->status;
        fields_ = std::move(head->fields);
    } else if (const auto* data = std::get_if<http::Data>(&message)) {
        if (stores_body_) body_ += data->bytes.substr(0, kMaxBody - body_.size());
    } else if (auto* trailers = std::get_if<http::Trailers>(&message)) {
        trailers_ = std::move(trailers->fields);
    } else if (const auto* reset = std::get_if<http::Reset>(&message)) {
        const bool is_invalid = reset->status != 0;
        error_ = is_invalid ? std::string(reset->reason) : fmt::format("stream reset, {}", http::name_of(reset->code));
    } else {
        has_ended_ = true;
    }
}

bool HttpExchange::is_complete() const {
    return has_header() && (has_ended_ || !stores_body_ || body_.size() == kMaxBody);
}

bool HttpExchange::finish() {
    if (http1_ && http1_->on_close()) has_ended_ = true;
    return is_complete();
}

// A request of HTTP/1 has asked the server to close the connection. RFC 9113 6.8 asks for GOAWAY before the end of one.
Goodbye HttpExchange::goodbye() {
    if (http1_) return {.server_closes = has_header()};

    http2_->time_out();
    return {.request = take_output()};
}

std::string_view HttpExchange::field(std::string_view name) const {
    std::string_view value;
    for (const auto* section : {&fields_, &trailers_})
        for (const auto& each : section->all())
            if (http::is_same(each.name, name)) value = each.value;
    return value;
}

}  // namespace lvs::checkers
