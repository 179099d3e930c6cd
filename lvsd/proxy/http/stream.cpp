// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

namespace lvs::proxy {
namespace {

using http::ErrorCode;
using http::Known;

constexpr std::size_t kMaxRetained = 64 * 1024;  // bytes of a body
constexpr std::uint8_t kMaxRepeats = 3;          // for a request whose server has not failed
constexpr std::uint8_t kMaxRefusals = 100;
constexpr std::size_t kMaxSharedTrailers = 4096;  // bytes; larger ones could end a connection that clients share
// Servers close idle connections after 2 seconds or more. A younger one closes only if its server reloads or stops.
constexpr Duration kYoung = std::chrono::seconds(1);
constexpr Duration kForever = std::chrono::years(100);

std::string_view reason_of(int status) {
    static constexpr std::pair<int, std::string_view> kReasons[] = {
        {200, "OK"},
        {301, "Moved Permanently"},
        {308, "Permanent Redirect"},
        {400, "Bad Request"},
        {404, "Not Found"},
        {408, "Request Timeout"},
        {413, "Content Too Large"},
        {414, "URI Too Long"},
        {431, "Request Header Fields Too Large"},
        {501, "Not Implemented"},
        {502, "Bad Gateway"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {505, "HTTP Version Not Supported"},
    };
    for (const auto& [number, text] : kReasons)
        if (number == status) return text;
    return "Error";
}

// RFC 9110 9.2.2
bool is_idempotent(std::string_view method) {
    static constexpr std::array<std::string_view, 6> kMethods{"GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"};
    return std::ranges::find(kMethods, method) != kMethods.end();
}

}  // namespace

Stream::Stream(std::shared_ptr<ServiceConfig> config, const Origin& origin, Side client, bool is_first, Time now)
    : config_(std::move(config)), origin_(&origin), client_(client), is_first_(is_first), active_(now) {
    access_.since = now;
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

void Stream::begin() {
    request_ = head_->has_body ? Phase::body : Phase::done;
    const auto path = head_->path();
    if (const auto found = config_->challenges.find(path); found != config_->challenges.end())
        return respond(200, "application/octet-stream", found->second);
    route_ = config_->mode == Mode::tcp ? std::optional(0U) : config_->route_table.find(head_->host, path);
    if (!route_) return respond(404);
    access_.route = route().part;
    if (config_->mode != Mode::http) {
        is_tunnel_ = is_upload_tunnel_ = true;
        return;
    }
    if (route().redirects) {
        if (head_->host.empty()) return respond(400);
        const bool is_get = head_->method == "GET" || head_->method == "HEAD";
        return respond(is_get ? 301 : 308, {}, {},
                       fmt::format("https://{}{}", head_->host, head_->target == "*" ? "/" : head_->target));
    }
    const auto& settings = route().settings;
    if (settings.max_body != 0 && head_->length.value_or(0) > settings.max_body) return respond(413);
    if (!settings.sticky_cookie.empty()) {
        const auto value = http::cookie_of(head_->fields, settings.sticky_cookie);
        std::from_chars(value.begin(), value.end(), sticky_, 16);
    }
    is_idempotent_ = !head_->has_body && is_idempotent(head_->method);
    const auto is_expect = [](const http::Field& field) { return http::is_same(field.name, "expect"); };
    awaits_continue_ = head_->has_body && std::ranges::any_of(head_->fields.all(), is_expect);
    rewrite_request();
}

void Stream::rewrite_request() {
    const auto& rules = route().request;
    auto& fields = head_->fields;
    if (head_->authority.empty()) head_->authority = to_string(origin_->destination);
    logs_in_ = http::authenticates_connection(fields) || rules.logs_in();
    rules.remove(fields);
    std::string chain;  // the addresses that the client itself has sent
    fields.erase_known_if([&chain](const http::Field& field) {
        if (field.known == Known::x_forwarded_for) http::append(chain, {field.value, ", "});
        return field.known == Known::x_forwarded_for || field.known == Known::x_forwarded_proto;
    });
    const std::string_view scheme = origin_->is_encrypted ? "https" : "http";
    const auto& client = origin_->address;
    if (!rules.sets("x-forwarded-for")) fields.add_valid({"X-Forwarded-For", chain.append(client)});
    if (!rules.sets("x-forwarded-proto")) fields.add_valid({"X-Forwarded-Proto", scheme});
    if (config_->settings.forwarded && !rules.sets("forwarded"))
        fields.add_valid({"Forwarded", fmt::format("for={};host=\"{}\";proto={}",
                                                   client.contains(':') ? "\"[" + client + "]\"" : client,
                                                   head_->authority, scheme)});
    rules.add(*head_);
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
    const bool is_unread = loss.read == Loss::Read::nothing;
    if (is_retained_ && (is_unread || is_idempotent_)) {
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
    failure_status_ == 503 && !page.empty() ? respond(503, "text/html; charset=utf-8", page) : respond(failure_status_);
}

std::string Stream::file() const {
    const auto& webroot = route().settings.webroot;
    return webroot.empty() ? "" : webroot + std::string(head_->path());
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

void Stream::rewrite_response(http::Head& head) const {
    route().response.add(head);
    const auto& name = route().settings.sticky_cookie;
    if (name.empty() || stats_key(address_) == sticky_) return;
    head.fields.add_valid({"Set-Cookie", fmt::format("{}={:x}; Path=/; HttpOnly{}", name, stats_key(address_),
                                                     origin_->is_encrypted ? "; Secure" : "")});
    head.fields.add_valid({"Cache-Control", "private"});  // a shared cache must not give this cookie to everybody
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
        abort(reset);
    } else {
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

void Stream::respond(int status, std::string_view type, std::string_view text, std::string_view location) {
    if (config_->mode != Mode::http) return abort({ErrorCode::internal, status, access_.reason});
    http::Head head;
    head.status = access_.status = status;
    head.reason = reason_of(status);
    const auto plain = type.empty() ? fmt::format("{} {}\n", status, head.reason) : "";
    if (type.empty()) text = plain;
    head.fields.add_valid({"Content-Type", type.empty() ? "text/plain" : type});
    if (!location.empty()) head.fields.add_valid({"Location", location});
    head.length = text.size();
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
