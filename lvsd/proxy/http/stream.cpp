// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/stream.hpp"

#include <utility>

namespace lvs::proxy {
namespace {

using http::ErrorCode;

constexpr std::size_t kMaxRetained = 64 * 1024;   // bytes of a body
constexpr std::size_t kMaxSharedTrailers = 4096;  // bytes; larger ones could end a connection that clients share
// Servers close idle connections after 2 seconds or more. A younger one closes only if its server reloads or stops.
constexpr Duration kYoung = std::chrono::seconds(1);
constexpr Duration kSilenceAfterClose = std::chrono::seconds(1);
constexpr Duration kForever = std::chrono::years(100);

}  // namespace

Stream::Stream(std::shared_ptr<ServiceConfig> config, const Origin& origin, SharedMemory& memory, http::Channel client,
               Start start)
    : config_(std::move(config)),
      memory_(&memory),
      client_(client),
      request_(origin, start.number),
      active_(start.now),
      is_first_(start.is_first) {
    access_.since = start.now;
}

void Stream::set_config(std::shared_ptr<ServiceConfig> config) {
    config_ = std::move(config);
    destination_.route = &config_->routes.front();
}

bool Stream::is_flushing() const {
    if (!has_ended() || server_.codec == nullptr) return false;
    return server_.codec->has_unsent(server_.id) || (is_tunnel() && client_.codec->has_unsent(client_.id));
}

// ---- the request --------------------------------------------------------------------------------------------

void Stream::on_request(Time now, http::Message&& message) {
    active_ = now;
    if (auto* head = std::get_if<std::unique_ptr<http::Head>>(&message)) {
        request_.on_head(std::move(*head), config_->settings.trusted_proxies);
        begin();
        return;
    }
    if (const auto* reset = std::get_if<http::Reset>(&message)) {
        request_.on_invalid();
        if (reset->status != 0)
            fail(*reset);
        else
            on_client_lost();
        return;
    }

    if (!request_.expects_data()) return;
    if (const auto* data = std::get_if<http::Data>(&message)) {
        on_request_data(*data);
    } else if (auto* trailers = std::get_if<http::Trailers>(&message)) {
        const auto size = trailers->fields.bytes() + 32 * trailers->fields.size();  // RFC 9113 6.5.2
        if (route().settings.server_protocol == model::ServerProtocol::http2 && size > kMaxSharedTrailers) {
            fail(http::invalid(431, "the trailers are too large"));
            return;
        }
        route().request.remove(trailers->fields);
        request_.on_trailers(std::move(*trailers));
    } else {
        on_request_end();
    }
}

void Stream::begin() {
    if (const auto& challenges = config_->challenges; !challenges.empty() && config_->mode == Mode::http) {
        const auto found = challenges.find(request_.head().path());
        if (found != challenges.end()) {
            respond(200, "application/octet-stream", found->second);
            return;
        }
    }

    auto reply = dispatch(*config_, *memory_, active_, request_, destination_);
    if (destination_.route != nullptr) access_.route = route().part;
    if (reply) {
        respond(*std::move(reply));
    } else if (config_->mode != Mode::http) {
        request_.begin_tunnel();
        response_.expect_tunnel();
    }
}

void Stream::on_password(bool is_right) {
    auto& checks = destination_.login->checks;
    const auto& realm = *checks.back().first;
    checks.pop_back();
    if (is_right && !checks.empty()) return;

    const auto login = std::move(destination_.login);
    if (!is_right)
        respond(unauthorized(realm, "the user or the password is wrong"));
    else if (login->reply)
        respond(*std::move(login->reply));
}

void Stream::on_request_data(const http::Data& data) {
    request_.count(data);
    if (request_.phase() != Request::Phase::tunnel) {
        if (const auto& length = request_.head().length; length && request_.size() > *length) {
            abort({ErrorCode::protocol, 0, "the request is longer than its Content-Length"});
            return;
        }
        const auto limit = route().settings.max_body;
        if (limit != 0 && request_.size() > limit) {
            fail(http::invalid(413, "the request exceeds max_body"));
            return;
        }
    }

    if (attempts_.state() == Attempts::State::connected && (data.piped != 0 || request_.size() > kMaxRetained))
        request_.release();
    request_.retain(data);
    if (server_.codec != nullptr) server_.send(data);
}

void Stream::on_request_end() {
    const auto& length = request_.head().length;
    if (request_.phase() != Request::Phase::tunnel && length && request_.size() != *length) {
        abort({ErrorCode::protocol, 0, "the request is shorter than its Content-Length"});
        return;
    }

    request_.end();
    if (server_.codec == nullptr) return;
    request_.send_end(server_);
    if (is_tunnel() && request_.phase() == Request::Phase::done) request_.begin_tunnel();
}

// ---- the server ---------------------------------------------------------------------------------------------

// A client does not repeat the first request of a connection, so that one must not fail for the sake of reuse.
bool Stream::may_reuse(Duration idle) const {
    if (attempts_.has_lost_idle()) return false;
    return request_.replay() == Request::Replay::always || (!is_first_ && idle < kYoung);
}

void Stream::attach(http::Channel server, const Endpoint& address, std::uint16_t port) {
    server_ = server;
    attempts_.begin(address);
    access_.server = {address.address, port};
    request_.send(server_);
}

void Stream::on_connected() {
    attempts_.on_connected();
    failure_ = RequestFailure::client_abort;
    access_.reason = {};
    if (!is_tunnel()) return;

    pool().on_answer();
    response_.begin_tunnel();
    request_.release();
}

void Stream::on_server_lost(const Loss& loss) {
    const bool was_connected = attempts_.state() == Attempts::State::connected;
    failure_ = was_connected ? RequestFailure::connection_lost : RequestFailure::connect;
    server_ = {};
    attempts_.on_lost(loss);

    const auto replay = request_.replay();
    if (replay == Request::Replay::always ||
        (replay == Request::Replay::if_unread && loss.read == Loss::Read::nothing)) {
        access_.reason = loss.reason;
    } else if (loss.was_idle && !is_first_ && response_.phase() == Response::Phase::head) {
        abort({loss.read == Loss::Read::perhaps_all ? ErrorCode::internal : ErrorCode::refused_stream, 0, loss.reason});
    } else {
        fail({ErrorCode::internal, 502, loss.reason});
    }
}

void Stream::on_no_server(std::string_view reason) {
    // With 503, anybody who guesses passwords could make the route count as failing.
    if (awaits_login()) {
        respond({.status = 429, .reason = reason});
        return;
    }

    const auto& page = config_->settings.maintenance_page;
    const int status = attempts_.final_status();
    if (attempts_.failed().empty()) {
        access_.reason = reason;
        failure_ = RequestFailure::no_server;
    }

    if (status == 503 && config_->mode == Mode::http && !page.empty() && error_page(*config_, &route(), 503) == nullptr)
        respond(503, "text/html; charset=utf-8", page);
    else
        respond({.status = status, .reason = access_.reason});
}

void Stream::on_file(const std::string* text) {
    if (text != nullptr)
        respond(200, "text/plain", *text);
    else
        respond({.status = 404});
}

// ---- the response -------------------------------------------------------------------------------------------

void Stream::on_response(Time now, http::Message&& message) {
    active_ = now;
    may_have_left_ = false;
    if (const auto* reset = std::get_if<http::Reset>(&message)) {
        on_response_reset(*reset);
        return;
    }
    if (auto* head = http::head_of(message)) {
        on_response_head(*head);
        return;
    }

    if (response_.phase() != Response::Phase::body) return;
    if (const auto* data = std::get_if<http::Data>(&message)) {
        if (response_.length() == 0U) return;  // the response must not have a body
        access_.bytes += data->size();
        if (response_.length() && access_.bytes > *response_.length())
            abort({ErrorCode::internal, 0, "the response is longer than its Content-Length"});
        else if (may_compress())
            destination_.compressor->write(data->bytes);
        else
            client_.send(*data);
    } else if (auto* trailers = std::get_if<http::Trailers>(&message)) {
        route().response.remove(trailers->fields);
        if (may_compress()) finish_compressor();
        client_.send(*trailers);
    } else {
        on_response_end();
    }
}

void Stream::on_response_head(http::Head& head) {
    pool().on_answer();
    if (head.status < 200 || head.status == 204) head.length.reset();  // RFC 9110 8.6
    if (head.status < 200 && head.status != 101) {
        if (!may_compress() || !destination_.compressor->has_doubtful_range()) request_.release();
        route().response.remove(head.fields);
        client_.send(head);
        return;
    }

    // Only the response shows whether its type is compressed. If so, the request goes to a server again.
    rewrite_response(head, request_, destination_, attempts_.server());
    if (may_compress() && destination_.compressor->would_mix_codings(head)) {
        destination_.compressor->remove_range(request_.head());
        std::exchange(server_, {}).send(http::Reset{ErrorCode::cancel});
        return;
    }

    request_.release();
    response_.on_head(head);
    access_.status = head.status;
    if (head.status >= 500) failure_ = RequestFailure::server_error;

    head.closes = !request_.has_ended() && response_.kind() == Response::Kind::stops_upload;
    if (may_compress() && !destination_.compressor->begin(head)) destination_.compressor.reset();
    client_.send(head);
    if (is_tunnel() && request_.phase() == Request::Phase::done) request_.begin_tunnel();
}

void Stream::on_response_end() {
    if (response_.length() && access_.bytes != *response_.length()) {
        abort({ErrorCode::internal, 0, "the response is shorter than its Content-Length"});
        return;
    }

    if (may_compress()) finish_compressor();
    response_.end();
    client_.send(http::End{});
    if (response_.kind() == Response::Kind::stops_upload && (!request_.has_ended() || is_flushing())) abort({});
}

void Stream::flush_compressor() {
    if (!may_compress() || response_.phase() != Response::Phase::body) return;
    const auto bytes = destination_.compressor->flush();
    if (!bytes.empty()) client_.send(http::Data{bytes});
}

void Stream::finish_compressor() {
    client_.send(http::Data{destination_.compressor->finish()});
    destination_.compressor.reset();
}

void Stream::on_response_reset(const http::Reset& reset) {
    failure_ = RequestFailure::invalid_response;

    if (reset.code == ErrorCode::refused_stream && request_.replay() != Request::Replay::never) {  // RFC 9113 8.7
        attempts_.on_refused(server_.id == 1);
        server_ = {};
        access_.reason = "the server refused the stream";
    } else if (reset.status == 0 && reset.code != ErrorCode::no_error && client_.codec->is_multiplexed()) {
        attempts_.on_server_failed();
        abort(reset);
    } else {
        attempts_.on_server_failed();
        fail({ErrorCode::internal, 502, reset.reason});
    }
}

// ---- failures, and responses of the proxy itself -------------------------------------------------------------

Duration Stream::timeout() const {
    // After one side of a TCP connection has ended, the answer to its last words may take long.
    const bool is_open = !request_.has_ended() && response_.phase() == Response::Phase::body;
    if (!is_tunnel() || (!is_open && config_->mode != Mode::tcp)) return route().settings.timeout;
    return config_->settings.stream_timeout == Duration{} ? kForever : config_->settings.stream_timeout;
}

bool Stream::awaits_upload() const {
    const bool owes_data = request_.expects_data() && request_.phase() != Request::Phase::awaits_continue;
    const bool has_server = server_.codec != nullptr && attempts_.state() == Attempts::State::connected;
    return owes_data && has_server && server_.codec->has_room(server_.id);
}

void Stream::on_time(Time now) {
    if (awaits_login() && now - access_.since >= config_->settings.queue_timeout) {
        on_no_server("the password was not checked within queue_timeout");
        return;
    }
    if (may_have_left_ && now - active_ >= kSilenceAfterClose && client_.codec->has_room(client_.id)) {
        abort({ErrorCode::internal, 0, "the client closed while the response was silent"});
        return;
    }
    if (now - active_ < timeout()) return;

    const bool awaits_client = awaits_upload();
    if (!awaits_client) {
        attempts_.on_server_failed();
        failure_ = RequestFailure::timeout;
    }
    if (awaits_client || response_.phase() != Response::Phase::head)
        fail({ErrorCode::internal, 408, "both sides were silent for too long"});
    else
        fail({ErrorCode::internal, 504, "the server did not respond in time"});
}

// TCP does not tell whether the client still reads. One that does has usually closed right after its request, and one
// that has left answers the next bytes with a reset. But an event stream may have no next bytes for hours.
void Stream::on_client_closed(Time now) {
    if (is_tunnel() || response_.phase() != Response::Phase::body) return;
    may_have_left_ = true;
    active_ = now;
}

void Stream::on_client_lost() {
    if (awaits_upload()) has_left_upload_ = true;
    if (server_.codec != nullptr) std::exchange(server_, {}).send(http::Reset{ErrorCode::cancel});
    request_.end();
    response_.end();
}

// Responds with the status, unless a response has begun.
void Stream::fail(const http::Reset& reset) {
    if (response_.phase() != Response::Phase::head)
        abort({ErrorCode::internal, 0, reset.reason});
    else
        respond({.status = reset.status, .reason = reset.reason});
}

// A client that has its whole response only learns that the rest of its request is not needed.
void Stream::abort(const http::Reset& reset) {
    if (response_.phase() != Response::Phase::done || is_tunnel()) {
        access_.reason = reset.reason;
        flush_compressor();
        client_.send(reset);
    } else if (!request_.has_ended()) {
        client_.send(http::Reset{ErrorCode::no_error});
    }
    on_client_lost();
}

void Stream::respond(LocalReply&& reply) {
    if (config_->mode != Mode::http) {
        abort({ErrorCode::internal, reply.status, reply.reason});
        return;
    }

    access_.reason = reply.reason;
    auto head = render(reply, *config_, destination_.route);
    if (reply.kind == LocalReply::Kind::action)
        rewrite_response(head, request_, destination_, {});
    else
        rewrite_error(head);
    send_own(head, reply.body);
}

void Stream::respond(int status, std::string_view type, std::string_view text) {
    http::Head head;
    head.status = status;
    head.fields.add_valid({"Content-Type", type});
    if (status >= 400) rewrite_error(head);
    send_own(head, text);
}

void Stream::rewrite_error(http::Head& head) {
    const auto& rules = destination_.route != nullptr ? route().error : config_->error;
    if (rules.is_empty()) return;
    auto values = request_.variables();
    if (destination_.route == nullptr) values.request_head = &request_.head();
    rules.apply_to_response(head, values);
}

void Stream::send_own(http::Head& head, std::string_view text) {
    access_.status = head.status;
    head.reason = reason_phrase(head.status);
    if (http::may_have_body(head.status, false)) head.length = text.size();
    head.has_body = request_.head().method != "HEAD" && !text.empty();
    head.closes = !request_.has_ended();

    client_.send(head);
    if (head.has_body) client_.send(http::Data{text});
    client_.send(http::End{});

    access_.bytes = head.has_body ? text.size() : 0;
    response_.end();
    abort({});
}

}  // namespace lvs::proxy
