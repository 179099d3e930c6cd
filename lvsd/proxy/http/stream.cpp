// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/http/status.hpp>
#include <utility>

namespace lvs::proxy {
namespace {

using http::ErrorCode;

constexpr std::size_t kMaxRetained = 64 * 1024;  // bytes of a body
constexpr std::uint8_t kMaxRepeats = 3;          // for a request whose server has not failed
constexpr std::uint8_t kMaxRefusals = 100;
constexpr std::size_t kMaxSharedTrailers = 4096;  // bytes; larger ones could end a connection that clients share
// Servers close idle connections after 2 seconds or more. A younger one closes only if its server reloads or stops.
constexpr Duration kYoung = std::chrono::seconds(1);
constexpr Duration kForever = std::chrono::years(100);

std::string_view reason_of(int status) {
    if (status == 413) return "Content Too Large";  // RFC 9110 has renamed it
    const auto known = boost::beast::http::int_to_status(static_cast<unsigned>(status));
    return known == boost::beast::http::status::unknown ? "Status" : boost::beast::http::obsolete_reason(known);
}

}  // namespace

Stream::Stream(std::shared_ptr<ServiceConfig> config, const Origin& origin, SharedMemory& memory, Side client,
               Start start)
    : config_(std::move(config)),
      origin_(&origin),
      memory_(&memory),
      client_(client),
      client_address_(origin.source.address),
      number_(start.number),
      is_first_(start.is_first),
      is_https_(origin.is_encrypted),
      active_(start.now) {
    access_.since = start.now;
}

bool Stream::is_flushing() const {
    if (!has_ended() || server_.codec == nullptr) return false;
    return server_.codec->has_unsent(server_.id) || (is_tunnel_ && client_.codec->has_unsent(client_.id));
}

// ---- the request --------------------------------------------------------------------------------------------

void Stream::on_request(Time now, http::Message&& message) {
    active_ = now;
    if (auto* head = std::get_if<std::unique_ptr<http::Head>>(&message)) {
        head_ = std::move(*head);
        return begin();
    }
    if (!head_) head_ = std::make_unique<http::Head>();  // the request was invalid
    if (const auto* reset = std::get_if<http::Reset>(&message))
        return reset->status != 0 ? fail(*reset) : on_client_lost();
    if (request_ != Phase::body) return;
    if (const auto* data = std::get_if<http::Data>(&message)) return on_request_data(*data);
    auto* trailers = std::get_if<http::Trailers>(&message);
    if (trailers == nullptr) return on_request_end();
    const auto size = trailers->fields.bytes() + 32 * trailers->fields.size();  // RFC 9113 6.5.2
    if (route().settings.server_protocol == model::ServerProtocol::http2 && size > kMaxSharedTrailers)
        return fail(http::invalid(431, "the trailers are too large"));
    route().request.remove(trailers->fields);
    trailers_ = std::move(*trailers);
}

void Stream::on_request_data(const http::Data& data) {
    request_size_ += data.size();
    awaits_continue_ = false;
    if (!is_upload_tunnel_) {
        if (head_->length && request_size_ > *head_->length)
            return abort({ErrorCode::protocol, 0, "the request is longer than its Content-Length"});
        const auto most = route().settings.max_body;
        if (most != 0 && request_size_ > most) return fail(http::invalid(413, "the request exceeds max_body"));
    }
    if (is_connected_ && (data.piped != 0 || request_size_ > kMaxRetained)) release_request();
    if (is_retained_) body_.append(data.bytes);
    if (server_.codec != nullptr) server_.send(data);
}

void Stream::on_request_end() {
    if (!is_upload_tunnel_ && head_->length && request_size_ != *head_->length)
        return abort({ErrorCode::protocol, 0, "the request is shorter than its Content-Length"});
    request_ = Phase::done;
    if (server_.codec == nullptr) return;
    if (trailers_.fields.size() != 0) server_.send(trailers_);
    server_.send(http::End{});
    begin_upload_tunnel();
}

void Stream::begin_upload_tunnel() {
    if (is_tunnel_ && request_ == Phase::done && !std::exchange(is_upload_tunnel_, true)) request_ = Phase::body;
}

void Stream::release_request() {
    if (!std::exchange(is_retained_, false)) return;
    static_cast<void>(std::exchange(head_->fields, {}));
    std::string().swap(body_);
}

// ---- the server ---------------------------------------------------------------------------------------------

// A client does not repeat the first request of a connection, so that one must not fail for the sake of reuse.
bool Stream::may_reuse(Duration idle) const {
    return !has_lost_idle_ && (is_idempotent_ || (!is_first_ && idle < kYoung));
}

void Stream::attach(Side server, const Endpoint& address, std::uint16_t port) {
    server_ = server;
    address_ = address;
    blames_server_ = false;
    access_.server = {address.address, port};
    server_.send(*head_);
    if (!body_.empty()) server_.send(http::Data{body_});
    if (request_ != Phase::done) return;
    if (trailers_.fields.size() != 0) server_.send(trailers_);
    server_.send(http::End{});
}

void Stream::on_connected() {
    is_connected_ = true;
    access_.reason = {};
    if (!is_tunnel_) return;
    response_ = Phase::body;
    release_request();
}

void Stream::on_server_lost(const Loss& loss) {
    server_ = {};
    is_connected_ = false;
    blames_server_ = !loss.was_idle;
    const bool is_unread = loss.read == Loss::Read::nothing;
    if ((is_retained_ && is_unread) || is_repeatable()) {
        access_.reason = loss.reason;
        has_lost_idle_ |= loss.was_idle;
        if (!is_unread) failure_status_ = 502;
        if (!loss.was_idle || ++repeats_ >= kMaxRepeats) failed_.push_back(address_);
    } else if (loss.was_idle && !is_first_ && response_ == Phase::head) {
        abort({loss.read == Loss::Read::perhaps_all ? ErrorCode::internal : ErrorCode::refused_stream, 0, loss.reason});
    } else {
        fail({ErrorCode::internal, 502, loss.reason});
    }
}

void Stream::on_no_server(std::string_view reason) {
    const auto& page = config_->settings.maintenance_page;
    if (failed_.empty()) access_.reason = reason;
    failure_status_ == 503 && !page.empty() && page_for(503) == nullptr ? respond(503, "text/html; charset=utf-8", page)
                                                                        : respond(failure_status_);
}

std::string Stream::file() const {
    const auto* webroot = std::get_if<model::Webroot>(&route().action);
    return webroot == nullptr ? "" : webroot->directory + std::string(head_->path());
}

void Stream::on_file(const std::string* text) {
    text != nullptr ? respond(200, "text/plain", *text) : respond(404);
}

// ---- the response -------------------------------------------------------------------------------------------

void Stream::on_response(Time now, http::Message&& message) {
    active_ = now;
    if (const auto* reset = std::get_if<http::Reset>(&message)) return on_response_reset(*reset);
    if (auto* head = http::head_of(message)) return on_response_head(*head);
    if (response_ != Phase::body) return;
    if (const auto* data = std::get_if<http::Data>(&message)) {
        if (response_length_ == 0U) return;  // the response must not have a body
        access_.bytes += data->size();
        if (response_length_ && access_.bytes > *response_length_)
            return abort({ErrorCode::internal, 0, "the response is longer than its Content-Length"});
        client_.send(*data);
    } else if (auto* trailers = std::get_if<http::Trailers>(&message)) {
        route().response.remove(trailers->fields);
        client_.send(*trailers);
    } else {
        on_response_end();
    }
}

void Stream::on_response_head(http::Head& head) {
    release_request();
    awaits_continue_ = false;
    if (head.status < 200 || head.status == 204) head.length.reset();  // RFC 9110 8.6
    route().response.remove(head.fields);
    if (head.status < 200 && head.status != 101) return client_.send(head);
    response_ = Phase::body;
    access_.status = head.status;
    is_tunnel_ = head.status == 101;
    if (!is_tunnel_) response_length_ = head.has_body ? head.length : 0;
    wants_upload_ = head.status < 300 && !head.closes;
    head.closes = request_ != Phase::done && !wants_upload_;
    rewrite_response(head);
    client_.send(head);
    begin_upload_tunnel();
}

void Stream::on_response_end() {
    if (response_length_ && access_.bytes != *response_length_)
        return abort({ErrorCode::internal, 0, "the response is shorter than its Content-Length"});
    response_ = Phase::done;
    client_.send(http::End{});
    if (!wants_upload_ && (request_ != Phase::done || is_flushing())) abort({});
}

void Stream::on_response_reset(const http::Reset& reset) {
    if (reset.code == ErrorCode::refused_stream && is_retained_) {  // RFC 9113 8.7
        // A server that ends each connection after a few streams refuses the others again and again.
        const bool was_first = server_.id == 1;
        server_ = {};
        is_connected_ = false;
        access_.reason = "the server refused the stream";
        if (++refusals_ >= kMaxRefusals || (was_first && ++repeats_ >= kMaxRepeats)) failed_.push_back(address_);
    } else if (reset.status == 0 && reset.code != ErrorCode::no_error && client_.codec->is_multiplexed()) {
        blames_server_ = true;
        abort(reset);
    } else {
        blames_server_ = true;
        fail({ErrorCode::internal, 502, reset.reason});
    }
}

// ---- failures, and responses of the proxy itself -------------------------------------------------------------

Duration Stream::timeout() const {
    // After one side of a TCP connection has ended, the answer to its last words may take long.
    const bool is_open = request_ != Phase::done && response_ == Phase::body;
    if (!is_tunnel_ || (!is_open && config_->mode != Mode::tcp)) return route().settings.timeout;
    return config_->settings.stream_timeout == Duration{} ? kForever : config_->settings.stream_timeout;
}

void Stream::on_time(Time now) {
    if (now - active_ < timeout()) return;
    const bool awaits_client =
        request_ != Phase::done && !awaits_continue_ && is_connected_ && server_.codec->has_room(server_.id);
    blames_server_ = !awaits_client;
    if (awaits_client || response_ != Phase::head)
        fail({ErrorCode::internal, 408, "both sides were silent for too long"});
    else
        fail({ErrorCode::internal, 504, "the server did not respond in time"});
}

void Stream::on_client_lost() {
    drop_server();
    request_ = response_ = Phase::done;
}

void Stream::drop_server() {
    if (server_.codec != nullptr) std::exchange(server_, {}).send(http::Reset{ErrorCode::cancel});
}

// Responds with the status, unless a response has begun.
void Stream::fail(const http::Reset& reset) {
    if (response_ != Phase::head) return abort({ErrorCode::internal, 0, reset.reason});
    access_.reason = reset.reason;
    respond(reset.status);
}

// A client that has its whole response only learns that the rest of its request is not needed.
void Stream::abort(const http::Reset& reset) {
    if (response_ != Phase::done || is_tunnel_) {
        access_.reason = reset.reason;
        client_.send(reset);
    } else if (request_ != Phase::done) {
        client_.send(http::Reset{ErrorCode::no_error});
    }
    on_client_lost();
}

const model::ErrorPage* Stream::page_for(int status) const {
    for (const auto* rules : {route_ ? &route().rules : nullptr, &config_->settings.rules}) {
        if (rules == nullptr) continue;
        const auto found = std::ranges::find(rules->pages, status, &model::ErrorPage::error);
        if (found != rules->pages.end()) return &*found;
    }
    return nullptr;
}

// Gives the head the fields of the page for its status, and returns the body.
std::string Stream::describe(http::Head& head) const {
    const auto* page = page_for(head.status);
    if (page == nullptr) {
        head.fields.add_valid({"Content-Type", "text/plain"});
        return fmt::format("{} {}\n", head.status, reason_of(head.status));
    }
    head.status = page->status;
    for (const std::string_view line : page->headers)
        http::add_leniently(head.fields, line.substr(0, line.find(':')), line.substr(line.find(':') + 1));
    return page->body;
}

void Stream::respond(int status) {
    if (config_->mode != Mode::http) return abort({ErrorCode::internal, status, access_.reason});
    http::Head head;
    head.status = status;
    const auto body = describe(head);
    if (retry_after_ != Duration{})
        head.fields.add_valid(
            {"Retry-After", std::to_string(std::chrono::ceil<std::chrono::seconds>(retry_after_).count())});
    send_own(head, body);
}

void Stream::respond(int status, std::string_view type, std::string_view text) {
    if (config_->mode != Mode::http) return respond(status);
    http::Head head;
    head.status = status;
    head.fields.add_valid({"Content-Type", type});
    send_own(head, text);
}

void Stream::answer(int status, std::string_view location, std::string body) {
    http::Head head;
    head.status = status;
    if (!body.empty())
        head.fields.add_valid({"Content-Type", "text/plain"});
    else if (status >= 400 || !location.empty())
        body = describe(head);
    if (!location.empty()) head.fields.add_valid({"Location", location});
    route().response.remove(head.fields);
    rewrite_response(head);
    send_own(head, body);
}

void Stream::send_own(http::Head& head, std::string_view text) {
    access_.status = head.status;
    head.reason = reason_of(head.status);
    if (http::may_have_body(head.status, false)) head.length = text.size();
    head.has_body = head_->method != "HEAD" && !text.empty();
    head.closes = request_ != Phase::done;
    client_.send(head);
    if (head.has_body) client_.send(http::Data{text});
    client_.send(http::End{});
    access_.bytes = head.has_body ? text.size() : 0;
    response_ = Phase::done;
    abort({});
}

}  // namespace lvs::proxy
