// SPDX-License-Identifier: GPL-2.0-or-later
//
// The state machine of one HTTP/2 stream, or of one client connection with another protocol.
// It uses no socket and no clock. It takes bytes from the client and from
// the server, fills the output buffers for both, and says when it needs a server.
//
//   HTTP  reads the request head, finds its route, asks for a server, rewrites the head, and forwards the request and
//         the response. Then it reads the next request.
//         A connection that was upgraded (WebSocket) passes every byte on until one side ends.
//   TLS   reads the server name (SNI) in the ClientHello, finds its route, and passes every byte on unchanged.
//   TCP   asks for a server at once, and passes every byte on. If one side fails, the other one gets a reset.
//
// The driver (worker.cpp) chooses the server, connects, and calls begin_next() when it has taken the server back. A
// request without a body stays in `to_server` until the first byte of the answer, so it can be sent again to another
// server.
//
// Every buffer has a limit: wants_client() and wants_server() say when to stop reading.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lvsd/base/base.hpp"
#include "lvsd/proxy/http/http1.hpp"
#include "lvsd/proxy/service_config.hpp"

namespace lvs::proxy {

// An output buffer. While `retains` is set, it keeps the sent bytes, so that they can be sent again.
class Output {
public:
    std::string bytes;
    bool retains = false;
    std::size_t piped = 0;  // bytes of a tunnel that the driver holds in a pipe; `bytes` is empty meanwhile
    [[nodiscard]] std::string_view rest() const { return std::string_view(bytes).substr(sent_); }
    [[nodiscard]] bool is_empty() const { return sent_ == bytes.size() && piped == 0; }
    [[nodiscard]] bool has_begun() const { return has_begun_; }  // something was written, kept or not
    void on_sent(std::size_t size) {
        piped != 0 ? piped -= size : sent_ += size;
        has_begun_ = has_begun_ || size != 0;
        if (!retains) release();
    }
    void rewind() {
        sent_ = 0;
        has_begun_ = false;
    }
    void release();  // frees what was written
    void clear();

private:
    std::size_t sent_ = 0;
    bool has_begun_ = false;
};

class Stream {
public:
    // The stream keeps a pointer to the ServiceConfig that was passed last. Pass another ServiceConfig only between requests.
    Stream(const ServiceConfig& config, const IpAddress& client, bool is_encrypted, Time now);

    // ---- what happened
    void on_open(Time now);  // TCP: the client's PROXY header and TLS handshake are done, if it has any
    void on_client(Time now, std::string_view bytes, const ServiceConfig& config);
    void on_client_end(Time now);
    void on_client_took(Time now, std::size_t size);  // the driver has sent `size` bytes of `to_client`
    void on_server(Time now, std::string_view bytes);
    void on_spliced(Time now, Output& output, std::size_t size);  // the driver has put bytes of a tunnel into a pipe
    void on_server_end(Time now);                                 // the server will send nothing more
    void on_server_lost(Time now);                                // the server can neither send nor receive
    void on_no_server(Time now);  // no server is available for this request, or all have failed
    void on_time(Time now);       // at or after due()
    // The driver has taken the server back: look for the next request in what the client has sent already.
    void begin_next(Time now, const ServiceConfig& config);
    void drain() { is_last_ = true; }              // the next request is the last one
    void set_config(const ServiceConfig& config);  // TCP: at any time

    // ---- what to do
    Output to_client, to_server;
    [[nodiscard]] bool is_between() const { return phase_ == Phase::head && in_.empty(); }  // no request has begun
    [[nodiscard]] bool needs_server() const { return phase_ == Phase::asking; }
    [[nodiscard]] bool is_tunnel() const { return phase_ == Phase::tunnel; }
    [[nodiscard]] std::uint64_t sticky() const { return sticky_; }  // stats_key() of the server in the cookie, or 0
    void on_server_chosen(std::uint64_t part = 0);
    // If not empty, the request is answered from this file and not by a server.
    [[nodiscard]] const std::string& file() const { return file_; }
    void on_file(const std::string* text);  // null: there is no such file
    [[nodiscard]] std::uint32_t route() const { return route_; }
    [[nodiscard]] bool can_retry() const;  // the request can be retried on another server
    void retry();                          // rewinds the request and asks for another server
    enum class Use : std::uint8_t { busy, free, spent };
    // The state of the server connection. free: it can serve another request. spent: the driver must close it.
    [[nodiscard]] Use server() const { return server_; }
    // The clients that may use a free server connection next. A later value is stricter.
    //   shared   any client
    //   client   only this client, because the server may have left bytes or a challenge on the connection
    //   login    only this client, which needs this very connection: the server knows its user
    enum class Reuse : std::uint8_t { shared, client, login };
    [[nodiscard]] Reuse reuse() const { return reuse_; }  // after the current request
    // The driver must shut down writing to the client, or to the server, when it has sent that output buffer.
    [[nodiscard]] bool ends_client() const { return ends_client_; }
    [[nodiscard]] bool ends_server() const { return ends_server_; }
    [[nodiscard]] bool is_over() const;  // the driver must close both connections
    // Lingering close: the driver keeps the client connection open until the client closes it, or until due().
    [[nodiscard]] bool lingers() const { return lingers_; }
    [[nodiscard]] bool is_truncated() const { return is_truncated_; }  // the stream ended in the middle of the response
    [[nodiscard]] bool is_aborted() const { return is_aborted_; }      // TCP: the driver must close with a reset
    [[nodiscard]] bool wants_client() const;
    [[nodiscard]] bool wants_server() const { return has_room(to_client); }
    [[nodiscard]] Time due() const { return due_; }
    // The record of the request that has ended.
    [[nodiscard]] std::optional<Access> take_access() { return std::exchange(access_, std::nullopt); }
    [[nodiscard]] const std::string& client() const { return client_; }

private:
    static constexpr std::size_t kMaxWaiting = 64 * 1024;
    enum class Phase : std::uint8_t { head, asking, busy, tunnel, over };

    [[nodiscard]] static bool has_room(const Output& output) {
        return output.piped == 0 && output.rest().size() < kMaxWaiting;
    }
    [[nodiscard]] Duration tunnel_timeout() const;
    std::size_t begin(Time now, std::string_view bytes, const ServiceConfig& config);
    std::size_t begin_request(std::string_view bytes, const ServiceConfig& config);
    std::size_t begin_tls(std::string_view bytes, const ServiceConfig& config);
    void ask_for_tunnel(std::uint32_t route, std::string_view bytes);
    void read_heads(Time now, const ServiceConfig& config);
    void write_request(const http::Request& request);
    void write_response(const http::Response& response);
    bool take_response_head(std::string_view& bytes);
    void write_forwarded(const http::Request& request, std::string_view chain);
    void check_request_body();
    void restrict_reuse(Reuse reuse) { reuse_ = std::max(reuse_, reuse); }
    [[nodiscard]] const ServiceConfig::PreparedRoute& current() const { return config_->routes[route_]; }
    void take_route(std::uint32_t route);
    void respond(int status, std::string_view extra = {});
    void respond(int status, std::string_view extra, std::string_view type, std::string_view text);
    void redirect(const http::Request& request);
    void end_exchange(bool server_can_go_on);
    void end();

    Phase phase_ = Phase::head;
    Phase phase_after_choice_ = Phase::busy;
    Mode mode_;
    Use server_ = Use::busy;
    Reuse reuse_ = Reuse::shared;
    bool is_encrypted_;
    bool keep_alive_ = true;  // the client connection stays open after this response
    bool is_last_ = false;
    bool is_head_ = false;    // the method HEAD
    bool is_http10_ = false;  // HTTP/1.0
    bool upgrades_ = false;
    bool is_retryable_ = false;       // the method allows to send the request again
    bool server_stays_ = true;        // the server connection stays open after this response
    bool has_response_ = false;       // the server has sent bytes for this request
    bool has_response_head_ = false;  // the head of the final response has been parsed
    bool is_truncated_ = false;
    bool is_aborted_ = false;
    bool client_ended_ = false;
    bool ends_client_ = false;
    bool ends_server_ = false;
    bool lingers_ = false;  // the client may still send bytes; they are discarded
    std::uint32_t route_ = 0;
    std::string client_;
    http::Body request_body_, response_body_;
    std::string in_;         // bytes from the client that are not parsed yet
    std::string server_in_;  // an incomplete head of the server
    std::string file_;
    std::uint64_t sticky_ = 0, chosen_ = 0;
    std::optional<Access> access_;
    const ServiceConfig* config_;
    Duration silence_ = model::RouteSettings{}.timeout;  // the inactivity timeout of the latest route
    Time due_;
};

}  // namespace lvs::proxy
