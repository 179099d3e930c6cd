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
    // Takes a message of the client. A head is routed, and the body goes on to the server, if one is attached. A
    // request that is refused or invalid gets a response of the proxy itself, or a reset.
    void on_request(Time now, http::Message&& message);

    // Passes a message of the server on to the client. After a refused stream the request needs a server again, if it
    // can be repeated, and so it does after a range that the Compressor refuses. After any other fault the client gets
    // status 502 or a reset.
    void on_response(Time now, http::Message&& message);

    // Ends the stream, and cancels it at the server. The client gets nothing more.
    void on_client_lost();

    // Notes that the client has closed its side. During a response, on_time() then ends the stream unless more follows.
    void on_client_closed(Time now);

    // Ends the stream with a reset to both sides, because `lvsctl block` has blocked its client.
    void on_blocked() { abort({http::ErrorCode::internal, 0, "the client is blocked"}); }

    // Drops the server. If the request can be repeated, needs_server() is true again. Otherwise the client gets status
    // 502 or a reset.
    void on_server_lost(const Loss& loss);

    void on_progress(Time now) { active_ = now; }  // a slow peer has taken bytes

    // Ends the stream if it has been silent for its timeout: with status 408 or 504, or with a reset if a response has
    // begun. A password that was not checked within `queue_timeout` gives status 429.
    void on_time(Time now);

    // Continues with the configuration of a reload. Call it only with Mode::tcp.
    void set_config(std::shared_ptr<ServiceConfig> config);

    // ---- `basic_auth`; it comes before the server
    [[nodiscard]] bool awaits_login() const { return destination_.login != nullptr; }

    // Returns the next check that the request must pass. Call it only while awaits_login().
    [[nodiscard]] const PasswordCheck& password_check() const { return destination_.login->checks.back().second; }

    // Takes the result of password_check(). A wrong password gives status 401. After a right one, a second check may
    // follow. Call it only while awaits_login().
    void on_password(bool is_right);

    // ---- `compress`
    // Returns true while the stream has a compressor. It drops that at the head of a response that stays as it is.
    [[nodiscard]] bool may_compress() const { return destination_.compressor != nullptr; }

    // Sends the client all that the compressor holds, if there is one. Call it after the last message of a read.
    void flush_compressor();

    // ---- the server
    // Returns true if the stream has no server and has not ended. That includes the wait for a login or a file.
    [[nodiscard]] bool needs_server() const { return server_.codec == nullptr && !has_ended(); }

    // Sends the request so far. `address` is as configured, and `port` is the one of the connection.
    void attach(http::Channel server, const Endpoint& address, std::uint16_t port);

    // Notes that the connection to the server is open. A tunnel begins here, and cannot go to another server any more.
    void on_connected();

    // Lets the failed servers be tried again. They still count in Attempts::failures().
    void forget_failed_servers() { attempts_.forget_failed(); }

    // Lets the failed servers be tried again, as if none had failed.
    void begin_round() { attempts_.begin_round(); }

    // Answers the client with status 503, with 502 if a server may have read the request, or with 429 during a login.
    // Without HTTP it ends the connection. The log gets `reason`, unless a server has failed.
    void on_no_server(std::string_view reason);

    // Answers a request for a route with `webroot` with status 200 and `text`, or with 404 if `text` is null.
    void on_file(const std::string* text);

    // Returns true if the request may take the risk of a connection that has been idle for this long. One that can
    // always be repeated may. Any other may if it is not its client's first, and `idle` is less than a second. No
    // request may after it has lost an idle connection.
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

    // Returns the route. Call it only if destination() has one; it does not check that.
    [[nodiscard]] ServiceConfig::PreparedRoute& route() const { return *destination_.route; }

    [[nodiscard]] Pool& pool() const { return *route().pool; }  // only if it has needed a server

    // Returns the time of the latest message of either side, or of on_progress().
    [[nodiscard]] Time last_active() const { return active_; }

    // Returns true for TCP or TLS that is passed through, and after status 101.
    [[nodiscard]] bool is_tunnel() const { return response_.kind() == Response::Kind::tunnel; }

    // Returns true if the server could take more of the request, and the client owes it.
    [[nodiscard]] bool awaits_upload() const;

    // Returns true if the stream has ended while awaits_upload() was true.
    [[nodiscard]] bool has_left_upload() const { return has_left_upload_; }

    // Both messages have ended, but the last bytes of an upload or of a tunnel still wait in a codec.
    [[nodiscard]] bool is_flushing() const;

    // Returns true if both messages have ended and the stream does not flush any more. It can then be destroyed.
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
    bool may_have_left_ = false;  // the client has closed its side since the latest bytes of the response
    RequestFailure failure_ = RequestFailure::client_abort;  // until something else goes wrong
};

}  // namespace lvs::proxy
