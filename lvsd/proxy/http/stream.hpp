// SPDX-License-Identifier: GPL-2.0-or-later
//
// One request with its response, or one connection that is passed through. A Stream passes the messages between two
// codecs, and decides what follows a failure. It knows no version of HTTP. Pure. Its parts do not know it:
//
//   Request       the sender, the head, and the copy for another attempt   request.hpp
//   Destination   the route, which dispatch() finds                        router.hpp
//   Attempts      the servers that were tried                              attempts.hpp
//   Response      how far it is, and its promised length                   response.hpp
//
// The Balancer chooses the server. The Stream keeps a small request until the response begins, so that it can be sent
// again:
//   - any request, if it is certain that the server has not read it;
//   - an idempotent request without a body (RFC 9110 9.2.2), if the connection ends without a response.
// Any other request fails. If it has only met a reused connection that the server was closing, the client gets the
// signal that it would get without a proxy, and decides by itself.
//
// A response can end before the request. After a success the upload goes on; otherwise the client is told to stop.
#pragma once

#include <memory>

#include "lvsd/proxy/http/attempts.hpp"
#include "lvsd/proxy/http/router.hpp"
#include "lvsd/proxy/stats.hpp"

namespace lvs::proxy {

class Stream {
public:
    struct Start {
        Time now;
        bool is_first = false;     // the client connection has had no stream before
        std::uint64_t number = 0;  // for ${request_id}
    };

    // `origin`, `memory` and the client's codec outlive the stream.
    Stream(std::shared_ptr<ServiceConfig> config, const Origin& origin, SharedMemory& memory, http::Channel client,
           Start start);

    // ---- what happened
    void on_request(Time now, http::Message&& message);
    void on_response(Time now, http::Message&& message);
    void on_client_lost();
    void on_blocked() { abort({http::ErrorCode::internal, 0, "the client is blocked"}); }
    void on_server_lost(const Loss& loss);
    void on_progress(Time now) { active_ = now; }  // a slow peer has taken bytes
    void on_time(Time now);

    // Continues with the configuration of a reload. Call it only with Mode::tcp.
    void set_config(std::shared_ptr<ServiceConfig> config);

    // ---- `basic_auth`; it comes before the server
    [[nodiscard]] bool awaits_login() const { return destination_.login != nullptr; }
    [[nodiscard]] const PasswordCheck& password_check() const { return destination_.login->checks.back().second; }
    void on_password(bool is_right);

    // ---- `compress`
    [[nodiscard]] bool may_compress() const { return destination_.compressor != nullptr; }
    void flush_compressor();  // call it after the last message of a read

    // ---- the server
    [[nodiscard]] bool needs_server() const { return server_.codec == nullptr && !has_ended(); }

    // Sends the request so far. `address` is as configured, and `port` is the one of the connection.
    void attach(http::Channel server, const Endpoint& address, std::uint16_t port);

    void on_connected();
    void forget_failed_servers() { attempts_.forget_failed(); }

    // Answers the client with an error. The log gets `reason`, unless a server has failed.
    void on_no_server(std::string_view reason);

    // Answers a request for a route with `webroot`. `text` is null if there is no such file.
    void on_file(const std::string* text);

    // Whether the request should take the risk of a connection that has been idle for this long.
    [[nodiscard]] bool may_reuse(Duration idle) const;

    // ---- the state
    [[nodiscard]] const http::Channel& client() const { return client_; }
    [[nodiscard]] const http::Channel& server() const { return server_; }  // without a codec: the stream has none
    [[nodiscard]] const Request& request() const { return request_; }
    [[nodiscard]] const Destination& destination() const { return destination_; }
    [[nodiscard]] const Attempts& attempts() const { return attempts_; }
    [[nodiscard]] const Access& access() const { return access_; }     // without the texts of the request
    [[nodiscard]] RequestFailure failure() const { return failure_; }  // valid if it has ended with no status or 5xx
    [[nodiscard]] ServiceConfig& config() const { return *config_; }
    [[nodiscard]] ServiceConfig::PreparedRoute& route() const { return *destination_.route; }
    [[nodiscard]] Pool& pool() const { return *route().pool; }  // only if it has needed a server
    [[nodiscard]] Time last_active() const { return active_; }
    [[nodiscard]] bool is_tunnel() const { return response_.kind() == Response::Kind::tunnel; }

    // Returns true if the server could take more of the request, and the client owes it.
    [[nodiscard]] bool awaits_upload() const;

    // Returns true if the stream has ended while awaits_upload() was true.
    [[nodiscard]] bool has_left_upload() const { return has_left_upload_; }

    // Both messages have ended, but the last bytes of an upload or of a tunnel still wait in a codec.
    [[nodiscard]] bool is_flushing() const;

    [[nodiscard]] bool is_over() const { return has_ended() && !is_flushing(); }

private:
    [[nodiscard]] bool has_ended() const { return response_.phase() == Response::Phase::done && request_.has_ended(); }
    void begin();
    void on_request_data(const http::Data& data);
    void on_request_end();
    void on_response_head(http::Head& head);
    void on_response_end();
    void finish_compressor();
    void rewrite_error(http::Head& head);
    void on_response_reset(const http::Reset& reset);
    void fail(const http::Reset& reset);
    void abort(const http::Reset& reset);
    void respond(LocalReply&& reply);
    void respond(int status, std::string_view type, std::string_view text);
    void send_own(http::Head& head, std::string_view text);
    [[nodiscard]] Duration timeout() const;

    std::shared_ptr<ServiceConfig> config_;  // owners: the service, and the streams that began with it
    SharedMemory* memory_;
    http::Channel client_, server_;
    Request request_;
    Destination destination_;
    Attempts attempts_;
    Response response_;
    Access access_;
    Time active_;
    const bool is_first_;
    bool has_left_upload_ = false;
    RequestFailure failure_ = RequestFailure::client_abort;  // until something else goes wrong
};

}  // namespace lvs::proxy
