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
    sent_ = 0;
}

Session::Session(const Site& site, const IpAddress& client, bool is_encrypted, Time now)
    : mode_(site.mode),
      is_encrypted_(is_encrypted),
      client_(to_string(client)),
      site_(&site),
      due_(now + site.settings.header_timeout) {}

bool Session::is_over() const {
    return phase_ == Phase::over && to_client.is_empty() && to_server.is_empty();
}

bool Session::wants_client() const {
    if (client_ended_) return false;
    if (phase_ == Phase::over) return lingers_;
    if (server_ != Use::busy) return false;  // begin_next() comes first
    return to_server.rest().size() < kMaxWaiting && to_client.rest().size() < kMaxWaiting && in_.size() < kMaxHello;
}

void Session::end() {
    if (phase_ != Phase::tunnel) {  // a tunnel still delivers the client's last bytes to the server
        to_server.clear();
        server_ = Use::spent;
    }
    phase_ = Phase::over;
    ends_client_ = true;
}

// ---- the client ---------------------------------------------------------------------------------------------

void Session::on_client(Time now, std::string_view bytes, const Site& site) {
    site_ = &site;
    switch (phase_) {
        case Phase::head:
            if (in_.empty()) {
                const auto used = begin(now, bytes, site);
                in_.assign(bytes.substr(used));
            } else {
                in_.append(bytes);
                read_heads(now, site);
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
            due_ = now + site_->settings.stream_timeout;
            return;
        case Phase::over:
            return;
    }
}

void Session::check_request_body() {
    const auto most = current().settings.max_body;
    if (!request_body_.is_bad() && (most == 0 || request_body_.size() <= most)) return;
    is_cut_ = reads_answer_;
    reads_answer_ ? end() : answer(request_body_.is_bad() ? 400 : 413);
}

void Session::take_route(std::uint32_t route) {
    route_ = route;
    silence_ = current().settings.timeout;
    access_->route = current().part;
}

void Session::read_heads(Time now, const Site& site) {
    const auto used = begin(now, in_, site);
    in_.erase(0, used);
    if (in_.empty() && in_.capacity() > kSmall) in_.shrink_to_fit();
}

// Returns the number of bytes consumed.
std::size_t Session::begin(Time now, std::string_view bytes, const Site& site) {
    if (bytes.empty()) return 0;
    if (!access_) access_.emplace().since = now;
    const auto used = mode_ == Mode::tls ? begin_tls(bytes, site) : begin_request(bytes, site);
    if (phase_ != Phase::head)
        due_ = now + (phase_ == Phase::over ? kLinger : silence_);
    else if (in_.empty() && used == 0)
        due_ = now + site.settings.header_timeout;  // the first bytes of a head
    return phase_ == Phase::over ? bytes.size() : used;
}

std::size_t Session::begin_request(std::string_view bytes, const Site& site) {
    static thread_local http::Request request;
    const int status = http::read_request(bytes, request);
    if (status == 0) return 0;
    keeps_open_ = false;
    is_head_ = false;
    if (status != 200) {
        answer(status);
        return bytes.size();
    }
    if (site.settings.access_log != AccessLog::off) {
        access_->method = request.method;
        access_->host = request.host;
        access_->target = request.target;
    }
    is_head_ = request.method == "HEAD";
    is_old_ = request.minor == 0;
    keeps_open_ = request.keeps_open && !is_last_;
    request_body_ = http::Body(request);
    const auto route = site.router.find(request.host, request.path());
    if (route) take_route(*route);
    if (!route || site.routes[*route].redirects) {
        keeps_open_ = keeps_open_ && request_body_.is_done();
        route ? redirect(request) : answer(404);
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
        answer(431);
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

std::size_t Session::begin_tls(std::string_view bytes, const Site& site) {
    const auto hello = read_hello({reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()});
    if (hello.state == Hello::State::more) return 0;
    const auto route = hello.state == Hello::State::refused ? std::nullopt : site.router.find(hello.name, "");
    if (!route) {
        if (hello.state != Hello::State::refused) to_client.bytes.append(kUnknownName);
        end();
        return bytes.size();
    }
    take_route(*route);
    access_->host = hello.name;
    to_server.bytes.append(bytes);
    request_body_ = {};
    phase_ = Phase::asking;
    phase_after_choice_ = Phase::tunnel;
    repeats_ = false;
    return bytes.size();
}

void Session::write_request(const http::Request& request) {
    to_server.rewind();
    auto& out = to_server.bytes;
    const auto& rules = current().request;
    add(out, {request.method, " ", request.target, is_old_ ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n"});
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
        if (http::is_of_connection(request, field.name) || http::is_same(field.name, "x-forwarded-proto")) continue;
        add(out, {field.name, ": ", field.value, "\r\n"});
    }
    add_framing(out, request);
    write_forwarded(request, chain);
    upgrades_ = request.upgrades && !is_old_ && request_body_.is_done();
    if (upgrades_) add(out, {"Connection: upgrade\r\nUpgrade: ", request.upgrade, "\r\n"});
    add(out, {rules.lines(), "\r\n"});
    // Many servers do not read the body of these methods, and take it for the beginning of the next request.
    const auto bodiless = {"GET", "HEAD", "OPTIONS", "DELETE", "TRACE"};
    if (upgrades_ || (!request_body_.is_done() && std::ranges::find(bodiless, request.method) != bodiless.end()))
        restrict_reuse(Reuse::client);
    const auto safe = {"GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"};  // RFC 9110 9.2.2
    repeats_ = request_body_.is_done() && std::ranges::find(safe, request.method) != safe.end();
    to_server.keeps = request_body_.is_done();
    has_answer_ = reads_answer_ = false;
    server_in_.clear();  // the previous server may have failed in the middle of a head
    server_stays_ = true;
}

// `chain`: the addresses that the client itself has sent.
void Session::write_forwarded(const http::Request& request, std::string_view chain) {
    auto& out = to_server.bytes;
    const auto& rules = current().request;
    const std::string_view scheme = is_encrypted_ ? "https" : "http";
    if (!rules.sets("x-forwarded-for")) add(out, {"X-Forwarded-For: ", chain, client_, "\r\n"});
    if (!rules.sets("x-forwarded-proto")) add(out, {"X-Forwarded-Proto: ", scheme, "\r\n"});
    if (!site_->settings.forwarded || rules.sets("forwarded")) return;
    const bool is_v6 = client_.contains(':');
    add(out, {"Forwarded: for=", is_v6 ? "\"[" : "", client_, is_v6 ? "]\"" : "", ";host=\"", request.authority,
              "\";proto=", scheme, "\r\n"});
}

void Session::on_client_end(Time now) {
    client_ended_ = true;
    if (phase_ == Phase::tunnel || (phase_ == Phase::asking && phase_after_choice_ == Phase::tunnel)) {
        if (ends_client_) return end();
        ends_server_ = true;
        due_ = now + silence_;
        return;
    }
    keeps_open_ = false;
    if (phase_ == Phase::head || !request_body_.is_done()) end();
}

void Session::on_client_took(Time now, std::size_t size) {
    to_client.on_sent(size);
    if (size != 0 && !to_client.is_empty()) due_ = std::max(due_, now + silence_);  // the client is slow but alive
}

// ---- the server ---------------------------------------------------------------------------------------------

void Session::on_server_chosen(std::uint64_t part) {
    chosen_ = part;
    phase_ = phase_after_choice_;
    if (phase_ == Phase::tunnel) to_server.bytes.append(std::exchange(in_, {}));  // received while connecting
}

bool Session::can_repeat() const {
    if (has_answer_ || phase_ == Phase::over) return false;
    return !to_server.has_begun() || (to_server.keeps && repeats_);
}

void Session::repeat() {
    to_server.rewind();
    server_in_.clear();
    if (phase_ != Phase::asking) phase_after_choice_ = phase_;
    phase_ = Phase::asking;
}

void Session::on_server(Time now, std::string_view bytes) {
    if (!std::exchange(has_answer_, true)) {
        to_server.keeps = false;
        to_server.release();
    }
    due_ = now + silence_;
    while (phase_ == Phase::busy && !reads_answer_ && !bytes.empty())
        if (!take_response_head(bytes)) return;
    if (phase_ == Phase::tunnel) {
        due_ = now + site_->settings.stream_timeout;
        to_client.bytes.append(bytes);
        if (access_) access_->bytes += bytes.size();
        return;
    }
    if (phase_ != Phase::busy) return;
    const auto size = response_body_.take(bytes);
    if (access_) access_->bytes += size;
    to_client.bytes.append(bytes.substr(0, size));
    if (response_body_.is_bad()) return end();
    if (reads_answer_ && response_body_.is_done()) end_exchange(size == bytes.size());
}

// Consumes one response head from `bytes`. False: the head is incomplete or invalid.
bool Session::take_response_head(std::string_view& bytes) {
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
        answer(502);
        return false;
    }
    bytes.remove_prefix(std::min(bytes.size(), response.size - before));
    if (access_) access_->status = response.status;
    if (response.status >= 200) {
        reads_answer_ = true;
        response_body_ = http::Body(response);
        const bool is_open =
            response_body_.ends_with_connection() || (is_old_ && response.framing == http::Framing::chunked);
        keeps_open_ = keeps_open_ && !is_open && request_body_.is_done();
        server_stays_ = response.keeps_open && !is_old_;
        // A careless server sends the omitted body all the same, or redirects and refuses without reading the request's.
        if (response.omits_body || (response.status >= 300 && !repeats_)) restrict_reuse(Reuse::client);
    }
    if (response.status >= 200 || !is_old_) write_response(response);
    if (response.status == 101) {
        phase_ = Phase::tunnel;
        ends_server_ = client_ended_;
        to_server.bytes.append(std::exchange(in_, {}));
    }
    return true;
}

void Session::write_response(const http::Response& response) {
    auto& out = to_client.bytes;
    add(out, {"HTTP/1.1 ", fmt::format_int(response.status).c_str(), " ", response.reason, "\r\n"});
    for (const auto& field : response.fields()) {
        if (http::authenticates_connection(field)) restrict_reuse(Reuse::client);  // an offer is no login yet
        const bool is_length = http::is_same(field.name, "content-length");        // kept even in a response to HEAD
        if ((!is_length && http::is_of_connection(response, field.name)) || current().response.drops(field.name))
            continue;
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
    else if (response.status >= 200 && !keeps_open_)
        out += "Connection: close\r\n";
    else if (response.status >= 200 && is_old_)
        out += "Connection: keep-alive\r\n";
    out += "\r\n";
}

void Session::on_server_lost(Time now) {
    to_server.clear();
    is_cut_ = phase_ == Phase::busy && reads_answer_;
    phase_ == Phase::tunnel || is_cut_ ? end() : on_server_end(now);
}

void Session::on_server_end(Time now) {
    if (phase_ == Phase::tunnel) {
        ends_client_ = true;
        due_ = now + silence_;
        if (client_ended_) end();
        return;
    }
    if (phase_ != Phase::busy) return;
    if (reads_answer_ && response_body_.ends_with_connection()) return end_exchange(false);
    reads_answer_ ? end() : answer(502);
}

void Session::end_exchange(bool server_can_go_on) {
    const bool is_whole = request_body_.is_done();
    server_ = server_stays_ && server_can_go_on && is_whole && to_server.is_empty() ? Use::free : Use::spent;
    to_server.clear();
    if (!keeps_open_ || !is_whole) {
        const auto use = server_;
        lingers_ = !is_whole;
        end();
        server_ = use;
        return;
    }
    phase_ = Phase::head;
}

void Session::begin_next(Time now, const Site& site) {
    site_ = &site;
    server_ = Use::busy;
    if (phase_ != Phase::head) return;
    due_ = now + site.settings.idle_timeout;
    if (!in_.empty()) read_heads(now, site);
}

// ---- answers of the proxy itself ----------------------------------------------------------------------------

void Session::on_no_server(Time now) {
    due_ = now + silence_;
    if (mode_ == Mode::tls) return end();
    const auto& page = site_->settings.maintenance_page;
    page.empty() ? answer(503) : answer(503, {}, "text/html; charset=utf-8", page);
}

void Session::on_file(const std::string* text) {
    text != nullptr ? answer(200, {}, "text/plain", *text) : answer(404);
}

void Session::answer(int status, std::string_view extra) {
    answer(status, extra, "text/plain", fmt::format("{} {}\n", status, reason_of(status)));
}

// If the connection stays open after this response, the session returns to the phase `head`.
void Session::answer(int status, std::string_view extra, std::string_view type, std::string_view text) {
    if (access_) {
        access_->status = status;
        access_->bytes = is_head_ ? 0 : text.size();
    }
    lingers_ = !request_body_.is_done() || phase_ == Phase::head;
    // The last condition stops a client that pipelines many requests and reads no response.
    keeps_open_ = keeps_open_ && request_body_.is_done() && !client_ended_ && wants_server();
    fmt::format_to(
        std::back_inserter(to_client.bytes), "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n{}{}\r\n{}",
        status, reason_of(status), type, text.size(), extra,
        keeps_open_ ? (is_old_ ? "Connection: keep-alive\r\n" : "") : "Connection: close\r\n", is_head_ ? "" : text);
    to_server.clear();
    server_ = Use::spent;
    if (keeps_open_)
        phase_ = Phase::head;
    else
        end();
}

void Session::redirect(const http::Request& request) {
    if (request.host.empty()) return answer(400);
    const bool is_get = request.method == "GET" || is_head_;
    answer(is_get ? 301 : 308, fmt::format("Location: https://{}{}\r\n", request.host, request.target));
}

void Session::on_time(Time now) {
    if (now < due_) return;
    if (phase_ == Phase::head && !in_.empty() && mode_ == Mode::http) {
        keeps_open_ = is_head_ = false;
        due_ = now + kLinger;
        return answer(408);
    }
    if ((phase_ == Phase::asking || phase_ == Phase::busy) && !reads_answer_ && mode_ == Mode::http) {
        due_ = now + silence_;
        return answer(request_body_.is_done() ? 504 : 408);
    }
    is_cut_ |= phase_ == Phase::busy && reads_answer_;
    end();
    lingers_ = false;
    to_server.clear();
    to_client.clear();
}

}  // namespace lvs::proxy
