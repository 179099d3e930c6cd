// SPDX-License-Identifier: GPL-2.0-or-later
//
// The HTTP/1.1 client of the sources, with or without TLS. It never blocks. Thread: that of the loop.
#pragma once

#include <deque>
#include <functional>

#include "lvsd/net/http/http1_parser.hpp"
#include "lvsd/net/tls/io/connector.hpp"
#include "lvsd/providers/http.hpp"
#include "lvsd/providers/io/resolver.hpp"

namespace lvs::providers {

// The server at the `url` of a provider. Its connections share it.
struct Origin {
    // Fails if the provider's `url`, `token_file` or `ca_file` cannot be used.
    [[nodiscard]] static Result<Origin> of(const model::Provider& provider);

    Url url;
    std::string token;
    model::ServerTls tls;
    tls::Connector connector{};
};

// Makes one request at a time, and reuses its connection. It follows no redirect.
class HttpConnection {
public:
    // Gets the body so far of a response with the status 200, and may remove a beginning of it. False ends the request.
    using OnBody = std::function<bool(std::string& body)>;
    using OnResult = std::function<void(HttpResult)>;

    // The resolver and the origin must outlive this object. Neither callback may destroy it. `on_body` may be empty.
    HttpConnection(Resolver& resolver, Origin& origin, OnBody on_body, OnResult on_result);

    // Sends the request. `on_result` follows once, perhaps from inside this call. Call it only after the former result.
    void get(HttpRequest request);

private:
    enum class Direction : std::uint8_t { in, out };

    void connect();
    void try_next_address();
    void on_addresses(const Listing& listing);
    void on_connected(const Endpoint& server);
    void on_connect_failure(std::string problem);

    void send();
    void exchange();
    [[nodiscard]] std::optional<std::size_t> transfer(Direction direction, std::span<char> bytes);
    void await(Direction direction);
    [[nodiscard]] bool take(std::string_view bytes);
    [[nodiscard]] bool take_head(const http::Head& head);
    [[nodiscard]] bool take_data(std::string_view bytes);
    void on_close(std::string problem);

    void start_timeout(Duration timeout);
    void fail(std::string problem);
    void finish();
    void close();

    Resolver& resolver_;
    Origin& origin_;
    OnBody on_body_;
    OnResult on_result_;

    std::optional<Lookup> lookup_;
    std::deque<Family> untried_families_;
    std::deque<IpAddress> untried_addresses_;
    std::string connect_problem_;  // why the last attempt has failed
    std::size_t connects_ = 0;

    FdWatch socket_{resolver_.loop()};
    TlsConnection tls_;
    bool is_reused_ = false;  // the connection has served a request before, and no byte of this response has come
    bool server_closes_ = false;

    HttpRequest request_;
    std::string unsent_;
    std::optional<http::Http1Parser> parser_;
    HttpResult result_;
    Timer timeout_{resolver_.loop()};
    Timer next_turn_{resolver_.loop()};
};

// Repeats requests on one connection, with pauses. The first one follows the constructor, in a later turn of the loop.
class Poller {
public:
    // None of them may destroy the poller.
    struct Callbacks {
        std::function<std::optional<HttpRequest>()> next_request;  // nothing: the poller rests until hurry()
        std::function<Duration(const HttpResult&)> on_result;      // returns the pause before the next request
        HttpConnection::OnBody on_body{};
    };

    Poller(Resolver& resolver, Origin& origin, Callbacks callbacks);

    // Ends the present pause or rest. It does nothing during a request.
    void hurry();

private:
    void send();
    void on_result(const HttpResult& result);

    Callbacks callbacks_;
    HttpConnection connection_;
    Timer pause_;
    bool is_busy_ = false;
};

}  // namespace lvs::providers
