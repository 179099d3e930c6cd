// SPDX-License-Identifier: GPL-2.0-or-later
//
// One request with its response, or one connection that is passed through. A Stream finds the route, rewrites both heads,
// passes the messages between two codecs, and decides what follows a failure. It knows no version of HTTP. Pure.
//
// The Balancer chooses the server. The Stream keeps a small request until the response begins, so that it can be sent again:
//   - any request, if it is certain that the server has not read it;
//   - an idempotent request without a body (RFC 9110 9.2.2), if the connection ends without a response.
// Any other request fails. If it has only met a reused connection that the server was closing, the client gets the signal
// that it would get without a proxy, and decides by itself.
//
// A response can end before the request. After a success the upload goes on; otherwise the client is told to stop.
#pragma once

#include <memory>

#include "lvsd/proxy/http/codec.hpp"
#include "lvsd/proxy/http/forwarded.hpp"
#include "lvsd/proxy/service_config.hpp"

namespace lvs::proxy {

// The client connection of a stream.
struct Origin {
    Endpoint source;
    std::string address;   // the address of `source`, as text
    Endpoint destination;  // it has connected to this address
    bool is_encrypted = false;
    std::optional<std::string> client_subject{};  // from its verified certificate (RFC 4514); absent: it has none
};

// How the connection to a server has failed.
struct Loss {
    enum class Read : std::uint8_t { nothing, not_all, perhaps_all };  // how much of the request the server has read
    Read read = Read::perhaps_all;
    bool was_idle = false;    // the connection was reused, and has received nothing since
    std::string_view reason;  // static text
};

class Stream {
public:
    struct Side {
        http::Codec* codec = nullptr;
        http::StreamId id = 0;
        template <class Message>
        void send(const Message& message) const {
            codec->send(id, message);
        }
    };

    struct Start {
        Time now;
        bool is_first = false;     // the client connection has had no stream before
        std::uint64_t number = 0;  // for ${request_id}
    };

    // `origin`, `memory` and the client's codec outlive the stream.
    Stream(std::shared_ptr<ServiceConfig> config, const Origin& origin, SharedMemory& memory, Side client, Start start);

    // ---- what happened
    void on_request(Time now, http::Message&& message);
    void on_response(Time now, http::Message&& message);
    void on_client_lost();
    void on_server_lost(const Loss& loss);
    void on_progress(Time now) { active_ = now; }  // a slow peer has taken bytes
    void on_time(Time now);
    void set_config(std::shared_ptr<ServiceConfig> config) { config_ = std::move(config); }  // only Mode::tcp

    // ---- the server
    [[nodiscard]] bool needs_server() const { return server_.codec == nullptr && !is_over(); }
    // Sends the request so far. `address` is as configured, and `port` is the one of the connection.
    void attach(Side server, const Endpoint& address, std::uint16_t port);
    void on_connected();
    void on_no_server(std::string_view reason);  // `reason` counts unless a server has failed
    void on_file(const std::string* text);       // for a route with `webroot`; null: there is no such file
    [[nodiscard]] std::string file() const;      // empty: the route has servers
    [[nodiscard]] const Side& server() const { return server_; }  // without a codec: the stream has none any more
    [[nodiscard]] const std::vector<Endpoint>& failed() const { return failed_; }  // servers, for this request
    [[nodiscard]] std::uint64_t sticky() const { return sticky_; }  // stats_key() of the server in the cookie, or 0
    [[nodiscard]] bool logs_in() const { return logs_in_; }         // the request authenticates its connection
    // Whether the request should take the risk of a connection that has been idle for this long.
    [[nodiscard]] bool may_reuse(Duration idle) const;
    [[nodiscard]] bool is_repeatable() const { return is_retained_ && is_idempotent_; }  // even if a server has read it
    [[nodiscard]] bool has_lost_idle() const { return has_lost_idle_; }
    [[nodiscard]] std::optional<std::uint64_t> hash() const { return hash_; }  // by `hash_by`; absent: by the client
    [[nodiscard]] bool blames_server() const { return blames_server_; }        // the latest one has failed to respond

    // ---- the state
    [[nodiscard]] const Side& client() const { return client_; }
    [[nodiscard]] ServiceConfig& config() const { return *config_; }
    [[nodiscard]] ServiceConfig::PreparedRoute& route() const { return config_->routes[*route_]; }
    [[nodiscard]] Pool& pool() const { return *route().pool; }  // only if it has needed a server
    [[nodiscard]] bool is_tunnel() const { return is_tunnel_; }
    [[nodiscard]] bool expects_request() const { return request_ == Phase::body; }  // more Data may come
    // Both messages have ended, but the last bytes of an upload or of a tunnel still wait in a codec.
    [[nodiscard]] bool is_flushing() const;
    [[nodiscard]] bool is_over() const { return has_ended() && !is_flushing(); }
    [[nodiscard]] const Access& access() const { return access_; }  // without the texts of the request
    [[nodiscard]] const http::Head& request() const { return *head_; }
    [[nodiscard]] std::string_view written_target() const {
        return written_target_.empty() ? head_->target : written_target_;
    }
    [[nodiscard]] std::uint64_t number() const { return number_; }
    // Behind `trusted_proxies`, the client is the one that they name.
    [[nodiscard]] const IpAddress& client_address() const { return client_address_; }
    [[nodiscard]] const std::string& client_text() const { return is_relayed_ ? relayed_client_ : origin_->address; }

private:
    enum class Phase : std::uint8_t { head, body, done };

    [[nodiscard]] bool has_ended() const { return request_ == Phase::done && response_ == Phase::done; }
    // stream_route.cpp
    class Router;
    void begin();
    void find_client();
    [[nodiscard]] bool passes(const model::Rules& rules, const std::optional<Limit>& limit);
    [[nodiscard]] std::optional<std::uint64_t> key_of(const model::RequestKey& key) const;
    [[nodiscard]] Variables variables() const;
    void rewrite_request();
    void rewrite_response(http::Head& head) const;

    void on_request_data(const http::Data& data);
    void on_request_end();
    void on_response_head(http::Head& head);
    void on_response_end();
    void on_response_reset(const http::Reset& reset);
    void begin_upload_tunnel();
    void release_request();
    void fail(const http::Reset& reset);
    void abort(const http::Reset& reset);
    void drop_server();
    [[nodiscard]] const model::ErrorPage* page_for(int status) const;
    [[nodiscard]] std::string describe(http::Head& head) const;
    void respond(int status);  // with the error page
    void respond(int status, std::string_view type, std::string_view text);
    void answer(int status, std::string_view location, std::string body);  // for `respond` and `redirect`
    void send_own(http::Head& head, std::string_view body);
    [[nodiscard]] Duration timeout() const;

    std::shared_ptr<ServiceConfig> config_;  // owners: the service, and the streams that began with it
    const Origin* origin_;
    SharedMemory* memory_;
    Side client_, server_;
    std::optional<std::uint32_t> route_;
    Phase request_ = Phase::head, response_ = Phase::head;

    // The request. Its fields and its body exist while `is_retained_`.
    std::unique_ptr<http::Head> head_;
    std::string written_target_;  // empty: the target has not changed
    IpAddress client_address_;
    std::string relayed_client_;  // as text, if `is_relayed_`
    std::uint64_t number_;
    std::optional<std::uint64_t> hash_;
    Duration retry_after_{};
    std::string body_;
    http::Trailers trailers_;
    std::uint64_t request_size_ = 0;                // bytes of Data
    std::optional<std::uint64_t> response_length_;  // that the server has promised
    Endpoint address_;                              // the latest server
    std::vector<Endpoint> failed_;
    std::uint64_t sticky_ = 0;
    std::uint8_t repeats_ = 0, refusals_ = 0;
    int failure_status_ = 503;

    bool is_first_;
    bool is_https_;            // the client has used TLS, perhaps only to a trusted proxy
    bool is_relayed_ = false;  // it comes from one of `trusted_proxies`
    bool blames_server_ = false;
    bool is_retained_ = true, is_connected_ = false;
    bool is_idempotent_ = false;  // and without a body
    bool logs_in_ = false, has_lost_idle_ = false;
    bool is_tunnel_ = false, is_upload_tunnel_ = false;
    bool awaits_continue_ = false;  // the client may hold its body back until status 100
    bool wants_upload_ = true;      // also after the response
    Access access_;
    Time active_;
};

}  // namespace lvs::proxy
