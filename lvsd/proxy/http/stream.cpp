// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "lvsd/proxy/client_hello.hpp"

namespace lvs::proxy {
namespace {

using std::chrono::seconds;

constexpr Duration kLinger = seconds(2);  // lets a client that is still sending read an early response
constexpr std::size_t kSmall = 512;       // the largest buffer that an idle connection keeps
constexpr Duration kForever = std::chrono::years(100);

std::string_view reason_of(int status) {
    switch (status) {
        case 200:
            return "OK";
        case 301:
            return "Moved Permanently";
        case 308:
            return "Permanent Redirect";
        case 400:
            return "Bad Request";
        case 404:
            return "Not Found";
        case 408:
            return "Request Timeout";
        case 413:
            return "Content Too Large";
        case 414:
            return "URI Too Long";
        case 431:
            return "Request Header Fields Too Large";
        case 501:
            return "Not Implemented";
        case 502:
            return "Bad Gateway";
        case 503:
            return "Service Unavailable";
        case 504:
            return "Gateway Timeout";
        case 505:
            return "HTTP Version Not Supported";
        default:
            return "Error";
    }
}

void add(std::string& out, std::initializer_list<std::string_view> parts) {
    auto size = out.size();
    for (const auto part : parts)
        size += part.size();
    out.resize_and_overwrite(size, [parts, at = out.size()](char* to, std::size_t /*room*/) mutable {
        for (const auto part : parts)
            at += part.copy(to + at, part.size());
        return at;
    });
}

void add_framing(std::string& out, const http::Head& head) {
    if (head.framing == http::Framing::chunked) out += "Transfer-Encoding: chunked\r\n";
    if (head.framing == http::Framing::length)
        fmt::format_to(std::back_inserter(out), "Content-Length: {}\r\n", head.length);
}

// A fatal alert "unrecognized_name" (RFC 6066 3), in a record of TLS 1.2.
constexpr std::string_view kUnknownName("\x15\x03\x03\x00\x02\x02\x70", 7);

}  // namespace

void Output::release() {
    if (piped != 0) return;
    if (sent_ != bytes.size()) {
        if (sent_ < 65536) return;
        bytes.erase(0, sent_);
        sent_ = 0;
        return;
    }
    clear();
}

void Output::clear() {
    if (bytes.capacity() > kSmall)
        std::string().swap(bytes);
    else
        bytes.clear();
    sent_ = piped = 0;
}

Stream::Stream(const ServiceConfig& config, const IpAddress& client, bool is_encrypted, Time now)
    : mode_(config.mode),
      is_encrypted_(is_encrypted),
      client_(to_string(client)),
      config_(&config),
      due_(now + config.settings.header_timeout) {}

bool Stream::is_over() const {
    return phase_ == Phase::over && to_client.is_empty() && to_server.is_empty();
}

bool Stream::wants_client() const {
    if (client_ended_) return false;
    if (phase_ == Phase::over) return lingers_;
    if (server_ != Use::busy) return false;                   // begin_next() comes first
    if (phase_ == Phase::tunnel) return has_room(to_server);  // the client may write all before it reads
    return to_server.rest().size() < kMaxWaiting && to_client.rest().size() < kMaxWaiting && in_.size() < kMaxHello;
}

Duration Stream::tunnel_timeout() const {
    const auto timeout = config_->settings.stream_timeout;
    return timeout == Duration{} ? kForever : timeout;
}

void Stream::set_config(const ServiceConfig& config) {
    config_ = &config;
    if (phase_ != Phase::tunnel) return;
    due_ += tunnel_timeout() - silence_;
    silence_ = tunnel_timeout();
}

void Stream::end() {
    if (phase_ != Phase::tunnel) {  // a tunnel still delivers the client's last bytes to the server
        to_server.clear();
        server_ = Use::spent;
    }
    phase_ = Phase::over;
    ends_client_ = true;
}

// ---- the client ---------------------------------------------------------------------------------------------

void Stream::on_open(Time now) {
    access_.emplace().since = now;
    ask_for_tunnel(0, {});
    silence_ = tunnel_timeout();  // also after one side has ended: the answer to its last words may take long
    due_ = now + silence_;
}

void Stream::on_client(Time now, std::string_view bytes, const ServiceConfig& config) {
    config_ = &config;
    if (mode_ == Mode::tcp && phase_ == Phase::head) on_open(now);
    switch (phase_) {
        case Phase::head:
            if (in_.empty()) {
                const auto used = begin(now, bytes, config);
                in_.assign(bytes.substr(used));
            } else {
                in_.append(bytes);
                read_heads(now, config);
            }
            return;
        case Phase::asking:
        case Phase::busy: {
            const auto size = request_body_.take(bytes);
            to_server.bytes.append(bytes.substr(0, size));
            in_.append(bytes.substr(size));
            check_request_body();
            due_ = now + (phase_ == Phase::over ? kLinger : silence_);
            return;
        }
        case Phase::tunnel:
            to_server.bytes.append(bytes);
            due_ = now + tunnel_timeout();
            return;
        case Phase::over:
            return;
    }
}

void Stream::check_request_body() {
    const auto most = current().settings.max_body;
    if (!request_body_.is_bad() && (most == 0 || request_body_.size() <= most)) return;
    is_truncated_ = has_response_head_;
    has_response_head_ ? end() : respond(request_body_.is_bad() ? 400 : 413);
}

void Stream::take_route(std::uint32_t route) {
    route_ = route;
    silence_ = current().settings.timeout;
    access_->route = current().part;
}

void Stream::read_heads(Time now, const ServiceConfig& config) {
    const auto used = begin(now, in_, config);
    in_.erase(0, used);
    if (in_.empty() && in_.capacity() > kSmall) in_.shrink_to_fit();
}

// Returns the number of bytes consumed.
std::size_t Stream::begin(Time now, std::string_view bytes, const ServiceConfig& config) {
    if (bytes.empty()) return 0;
    if (!access_) access_.emplace().since = now;
    const auto used = mode_ == Mode::tls ? begin_tls(bytes, config) : begin_request(bytes, config);
    if (phase_ != Phase::head)
        due_ = now + (phase_ == Phase::over ? kLinger : silence_);
    else if (in_.empty() && used == 0)
        due_ = now + config.settings.header_timeout;  // the first bytes of a head
    return phase_ == Phase::over ? bytes.size() : used;
}

std::size_t Stream::begin_request(std::string_view bytes, const ServiceConfig& config) {
    static thread_local http::Request request;
    const int status = http::read_request(bytes, request);
    if (status == 0) return 0;
    keep_alive_ = false;
    is_head_ = false;
    if (status != 200) {
        respond(status);
        return bytes.size();
    }
    if (config.settings.access_log != AccessLog::off) {
        access_->method = request.method;
        access_->host = request.host;
        access_->target = request.target;
    }
    is_head_ = request.method == "HEAD";
    is_http10_ = request.minor == 0;
    keep_alive_ = request.keep_alive && !is_last_;
    request_body_ = http::Body(request);
    if (const auto found = config.challenges.find(request.path()); found != config.challenges.end()) {
        respond(200, {}, "application/octet-stream", found->second);
        return request.size;
    }
    const auto route = config.route_table.find(request.host, request.path());
    if (route) take_route(*route);
    if (!route || config.routes[*route].redirects) {
        keep_alive_ = keep_alive_ && request_body_.is_done();
        route ? redirect(request) : respond(404);
        return request.size;
    }
    const auto& settings = current().settings;
    file_.clear();
    if (!settings.webroot.empty()) file_.append(settings.webroot).append(request.path());
    sticky_ = 0;
    if (!settings.sticky_cookie.empty()) {
        const auto value = http::cookie_of(request, settings.sticky_cookie);
        std::from_chars(value.begin(), value.end(), sticky_, 16);
    }
    write_request(request);
    // Upstream parses this head again, with the fields that the proxy has added.
    if (settings.server_protocol == model::ServerProtocol::http2 && file_.empty() &&
        http::exceeds_limits(to_server.bytes)) {
        respond(431);
        return request.size;
    }
    const auto rest = bytes.substr(request.size);
    const auto size = request_body_.take(rest);
    to_server.bytes.append(rest.substr(0, size));
    phase_ = Phase::asking;
    phase_after_choice_ = Phase::busy;
    check_request_body();
    return request.size + size;
}

std::size_t Stream::begin_tls(std::string_view bytes, const ServiceConfig& config) {
    const auto hello = read_hello({reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()});
    if (hello.state == Hello::State::more) return 0;
    const auto route = hello.state == Hello::State::refused ? std::nullopt : config.route_table.find(hello.name, "");
    if (!route) {
        if (hello.state != Hello::State::refused) to_client.bytes.append(kUnknownName);
        end();
        return bytes.size();
    }
    access_->host = hello.name;
    ask_for_tunnel(*route, bytes);
    return bytes.size();
}

void Stream::ask_for_tunnel(std::uint32_t route, std::string_view bytes) {
    take_route(route);
    to_server.bytes.append(bytes);
    request_body_ = {};
    phase_ = Phase::asking;
    phase_after_choice_ = Phase::tunnel;
    is_retryable_ = false;
}

void Stream::write_request(const http::Request& request) {
    to_server.rewind();
    auto& out = to_server.bytes;
    const auto& rules = current().request;
    add(out, {request.method, " ", request.target, is_http10_ ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n"});
    if (!rules.sets("host")) add(out, {"Host: ", request.authority, "\r\n"});
    std::string chain;
    reuse_ = rules.logs_in() ? Reuse::login : Reuse::shared;
    for (const auto& field : request.fields()) {
        if (http::authenticates_connection(field)) reuse_ = Reuse::login;
        if (rules.drops(field.name)) continue;
        if (http::is_same(field.name, "x-forwarded-for")) {
            add(chain, {field.value, ", "});
            continue;
        }
        if (http::is_hop_by_hop(request, field.name) || http::is_same(field.name, "x-forwarded-proto")) continue;
        add(out, {field.name, ": ", field.value, "\r\n"});
    }
    add_framing(out, request);
    write_forwarded(request, chain);
    upgrades_ = request.upgrades && !is_http10_ && request_body_.is_done();
    if (upgrades_) add(out, {"Connection: upgrade\r\nUpgrade: ", request.upgrade, "\r\n"});
    add(out, {rules.lines(), "\r\n"});
    // Many servers do not read the body of these methods, and take it for the beginning of the next request.
    const auto bodiless = {"GET", "HEAD", "OPTIONS", "DELETE", "TRACE"};
    if (upgrades_ || (!request_body_.is_done() && std::ranges::find(bodiless, request.method) != bodiless.end()))
        restrict_reuse(Reuse::client);
    const auto safe = {"GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"};  // RFC 9110 9.2.2
    is_retryable_ = request_body_.is_done() && std::ranges::find(safe, request.method) != safe.end();
    to_server.retains = request_body_.is_done();
    has_response_ = has_response_head_ = false;
    server_in_.clear();  // the previous server may have failed in the middle of a head
    server_stays_ = true;
}

// `chain`: the addresses that the client itself has sent.
void Stream::write_forwarded(const http::Request& request, std::string_view chain) {
    auto& out = to_server.bytes;
    const auto& rules = current().request;
    const std::string_view scheme = is_encrypted_ ? "https" : "http";
    if (!rules.sets("x-forwarded-for")) add(out, {"X-Forwarded-For: ", chain, client_, "\r\n"});
    if (!rules.sets("x-forwarded-proto")) add(out, {"X-Forwarded-Proto: ", scheme, "\r\n"});
    if (!config_->settings.forwarded || rules.sets("forwarded")) return;
    const bool is_v6 = client_.contains(':');
    add(out, {"Forwarded: for=", is_v6 ? "\"[" : "", client_, is_v6 ? "]\"" : "", ";host=\"", request.authority,
              "\";proto=", scheme, "\r\n"});
}

void Stream::on_client_end(Time now) {
    client_ended_ = true;
    if (phase_ == Phase::tunnel || (phase_ == Phase::asking && phase_after_choice_ == Phase::tunnel)) {
        if (ends_client_) return end();
        ends_server_ = true;
        due_ = now + silence_;
        return;
    }
    keep_alive_ = false;
    if (phase_ == Phase::head || !request_body_.is_done()) end();
}

void Stream::on_client_took(Time now, std::size_t size) {
    to_client.on_sent(size);
    if (size != 0 && !to_client.is_empty()) due_ = std::max(due_, now + silence_);  // the client is slow but alive
}

// ---- the server ---------------------------------------------------------------------------------------------

void Stream::on_server_chosen(std::uint64_t part) {
    chosen_ = part;
    phase_ = phase_after_choice_;
    if (phase_ == Phase::tunnel) to_server.bytes.append(std::exchange(in_, {}));  // received while connecting
}

bool Stream::can_retry() const {
    if (mode_ == Mode::tcp) return phase_ == Phase::asking;
    if (has_response_ || phase_ == Phase::over) return false;
    return !to_server.has_begun() || (to_server.retains && is_retryable_);
}

void Stream::retry() {
    to_server.rewind();
    server_in_.clear();
    if (phase_ != Phase::asking) phase_after_choice_ = phase_;
    phase_ = Phase::asking;
}

void Stream::on_server(Time now, std::string_view bytes) {
    if (!std::exchange(has_response_, true)) {
        to_server.retains = false;
        to_server.release();
    }
    due_ = now + silence_;
    while (phase_ == Phase::busy && !has_response_head_ && !bytes.empty())
        if (!take_response_head(bytes)) return;
    if (phase_ == Phase::tunnel) {
        due_ = now + tunnel_timeout();
        to_client.bytes.append(bytes);
        if (access_) access_->bytes += bytes.size();
        return;
    }
    if (phase_ != Phase::busy) return;
    const auto size = response_body_.take(bytes);
    if (access_) access_->bytes += size;
    to_client.bytes.append(bytes.substr(0, size));
    if (response_body_.is_bad()) return end();
    if (has_response_head_ && response_body_.is_done()) end_exchange(size == bytes.size());
}

void Stream::on_spliced(Time now, Output& output, std::size_t size) {
    output.piped = size;
    due_ = now + tunnel_timeout();
    if (&output == &to_client && access_) access_->bytes += size;
}

// Consumes one response head from `bytes`. False: the head is incomplete or invalid.
bool Stream::take_response_head(std::string_view& bytes) {
    static thread_local http::Response response;
    const auto before = server_in_.size();
    std::string joined;
    std::string_view text = bytes;
    if (before != 0) {
        joined = std::exchange(server_in_, {});
        joined.append(bytes);
        text = joined;
    }
    const int status = http::read_response(text, is_head_ ? "HEAD" : "", response);
    if (status == 0) {
        server_in_ = text;
        return false;
    }
    if (status != 200 || (response.status == 101 && !upgrades_)) {
        respond(502);
        return false;
    }
    bytes.remove_prefix(std::min(bytes.size(), response.size - before));
    if (access_) access_->status = response.status;
    if (response.status >= 200) {
        has_response_head_ = true;
        response_body_ = http::Body(response);
        const bool is_open =
            response_body_.ends_with_connection() || (is_http10_ && response.framing == http::Framing::chunked);
        keep_alive_ = keep_alive_ && !is_open && request_body_.is_done();
        server_stays_ = response.keep_alive && !is_http10_;
        // A careless server sends the omitted body all the same, or redirects and refuses without reading the request's.
        if (response.omits_body || (response.status >= 300 && !is_retryable_)) restrict_reuse(Reuse::client);
    }
    if (response.status >= 200 || !is_http10_) write_response(response);
    if (response.status == 101) {
        phase_ = Phase::tunnel;
        ends_server_ = client_ended_;
        to_server.bytes.append(std::exchange(in_, {}));
    }
    return true;
}

void Stream::write_response(const http::Response& response) {
    auto& out = to_client.bytes;
    add(out, {"HTTP/1.1 ", fmt::format_int(response.status).c_str(), " ", response.reason, "\r\n"});
    for (const auto& field : response.fields()) {
        if (http::authenticates_connection(field)) restrict_reuse(Reuse::client);  // an offer is no login yet
        const bool is_length = http::is_same(field.name, "content-length");        // kept even in a response to HEAD
        if ((!is_length && http::is_hop_by_hop(response, field.name)) || current().response.drops(field.name)) continue;
        add(out, {field.name, ": ", field.value, "\r\n"});
    }
    if (response.status >= 200 || response.status == 101) {
        out += current().response.lines();
        // A shared cache must not give this cookie to everybody.
        if (const auto& name = current().settings.sticky_cookie; !name.empty() && chosen_ != sticky_)
            out += fmt::format("Set-Cookie: {}={:x}; Path=/; HttpOnly{}\r\nCache-Control: private\r\n", name, chosen_,
                               is_encrypted_ ? "; Secure" : "");
    }
    if (response.framing == http::Framing::chunked) out += "Transfer-Encoding: chunked\r\n";
    if (response.status == 101)
        add(out, {"Connection: upgrade\r\nUpgrade: ", response.upgrade, "\r\n"});
    else if (response.status >= 200 && !keep_alive_)
        out += "Connection: close\r\n";
    else if (response.status >= 200 && is_http10_)
        out += "Connection: keep-alive\r\n";
    out += "\r\n";
}

void Stream::on_server_lost(Time now) {
    to_server.clear();
    if (mode_ == Mode::tcp) {  // the client has some time to take the server's last bytes
        is_aborted_ = lingers_ = true;
        silence_ = model::RouteSettings{}.timeout;
        due_ = now + silence_;
        phase_ = Phase::over;
        return;
    }
    is_truncated_ = phase_ == Phase::busy && has_response_head_;
    phase_ == Phase::tunnel || is_truncated_ ? end() : on_server_end(now);
}

void Stream::on_server_end(Time now) {
    if (phase_ == Phase::tunnel) {
        ends_client_ = true;
        due_ = now + silence_;
        if (client_ended_) end();
        return;
    }
    if (phase_ != Phase::busy) return;
    if (has_response_head_ && response_body_.ends_with_connection()) return end_exchange(false);
    has_response_head_ ? end() : respond(502);
}

void Stream::end_exchange(bool server_can_go_on) {
    const bool is_whole = request_body_.is_done();
    server_ = server_stays_ && server_can_go_on && is_whole && to_server.is_empty() ? Use::free : Use::spent;
    to_server.clear();
    if (!keep_alive_ || !is_whole) {
        const auto use = server_;
        lingers_ = !is_whole;
        end();
        server_ = use;
        return;
    }
    phase_ = Phase::head;
}

void Stream::begin_next(Time now, const ServiceConfig& config) {
    config_ = &config;
    server_ = Use::busy;
    if (phase_ != Phase::head) return;
    due_ = now + config.settings.idle_timeout;
    if (!in_.empty()) read_heads(now, config);
}

// ---- answers of the proxy itself ----------------------------------------------------------------------------

void Stream::on_no_server(Time now) {
    due_ = now + silence_;
    is_aborted_ = mode_ == Mode::tcp;
    if (mode_ != Mode::http) return end();
    const auto& page = config_->settings.maintenance_page;
    page.empty() ? respond(503) : respond(503, {}, "text/html; charset=utf-8", page);
}

void Stream::on_file(const std::string* text) {
    text != nullptr ? respond(200, {}, "text/plain", *text) : respond(404);
}

void Stream::respond(int status, std::string_view extra) {
    respond(status, extra, "text/plain", fmt::format("{} {}\n", status, reason_of(status)));
}

// If the connection stays open after this response, the stream returns to the phase `head`.
void Stream::respond(int status, std::string_view extra, std::string_view type, std::string_view text) {
    if (access_) {
        access_->status = status;
        access_->bytes = is_head_ ? 0 : text.size();
    }
    lingers_ = !request_body_.is_done() || phase_ == Phase::head;
    // The last condition stops a client that pipelines many requests and reads no response.
    keep_alive_ = keep_alive_ && request_body_.is_done() && !client_ended_ && wants_server();
    fmt::format_to(
        std::back_inserter(to_client.bytes), "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n{}{}\r\n{}",
        status, reason_of(status), type, text.size(), extra,
        keep_alive_ ? (is_http10_ ? "Connection: keep-alive\r\n" : "") : "Connection: close\r\n", is_head_ ? "" : text);
    to_server.clear();
    server_ = Use::spent;
    if (keep_alive_)
        phase_ = Phase::head;
    else
        end();
}

void Stream::redirect(const http::Request& request) {
    if (request.host.empty()) return respond(400);
    const bool is_get = request.method == "GET" || is_head_;
    respond(is_get ? 301 : 308, fmt::format("Location: https://{}{}\r\n", request.host, request.target));
}

void Stream::on_time(Time now) {
    if (now < due_) return;
    if (phase_ == Phase::head && !in_.empty() && mode_ == Mode::http) {
        keep_alive_ = is_head_ = false;
        due_ = now + kLinger;
        return respond(408);
    }
    if ((phase_ == Phase::asking || phase_ == Phase::busy) && !has_response_head_ && mode_ == Mode::http) {
        due_ = now + silence_;
        return respond(request_body_.is_done() ? 504 : 408);
    }
    is_truncated_ |= phase_ == Phase::busy && has_response_head_;
    is_aborted_ = mode_ == Mode::tcp;
    end();
    lingers_ = false;
    to_server.clear();
    to_client.clear();
}

}  // namespace lvs::proxy
