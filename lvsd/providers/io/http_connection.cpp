// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/io/http_connection.hpp"

#include <fmt/core.h>

#include <array>
#include <cerrno>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::providers {
namespace {

constexpr Duration kConnectTimeout = std::chrono::seconds(3);  // for each address
constexpr int kTransfersPerTurn = 16;
constexpr const char* kClosed = "the server closed the connection";

std::string describe_errno(int number) {
    return std::generic_category().message(number);
}

}  // namespace

Result<Origin> Origin::of(const model::Provider& provider) {
    const auto url = parse_url(provider.url);
    if (!url) return fail_in("`url`", url.error());
    const auto token = parse_token(provider.token_file);
    if (!token) return std::unexpected(token.error());

    if (provider.ca_file.text) {
        const auto valid = tls::validate_authorities(*provider.ca_file.text);
        if (!valid) return std::unexpected(Error{{}, "`ca_file` is given, but " + valid.error().context});
    }
    return Origin{.url = *url, .token = *token, .tls = {.verify = model::Verify::full, .ca = provider.ca_file}};
}

HttpConnection::HttpConnection(Resolver& resolver, Origin& origin, OnBody on_body, OnResult on_result)
    : resolver_(resolver), origin_(origin), on_body_(std::move(on_body)), on_result_(std::move(on_result)) {}

void HttpConnection::get(HttpRequest request) {
    request_ = std::move(request);
    is_reused_ = socket_.is_open();
    if (is_reused_)
        send();
    else
        connect();
}

// ---- connecting -------------------------------------------------------------------------------------------

// Tries each address of the host, those of IPv4 first.
void HttpConnection::connect() {
    ++connects_;
    connect_problem_.clear();
    untried_addresses_.clear();
    untried_families_.clear();

    if (const auto address = IpAddress::parse(origin_.url.host))
        untried_addresses_ = {*address};
    else
        untried_families_ = {Family::ipv4, Family::ipv6};
    try_next_address();
}

void HttpConnection::try_next_address() {
    if (untried_addresses_.empty() && untried_families_.empty()) {
        fail(connect_problem_);
        return;
    }
    if (untried_addresses_.empty()) {
        lookup_.emplace(resolver_, model::ListId{.name = origin_.url.host, .family = untried_families_.front()});
        untried_families_.pop_front();
        lookup_->start([this](const dns::Step& step) { on_addresses(step.listing); });
        return;
    }

    const Endpoint server{untried_addresses_.front(), origin_.url.port};
    untried_addresses_.pop_front();
    const auto target = socket_address(server);
    Fd fd(::socket(target.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd || (::connect(fd.get(), target.get(), target.size) != 0 && errno != EINPROGRESS)) {
        on_connect_failure(describe_errno(errno));
        return;
    }

    static_cast<void>(socket_.open(std::move(fd)));  // after a failure it times out
    socket_.await_writable([this, server] { on_connected(server); });
    timeout_.start(kConnectTimeout, [this] { on_connect_failure(describe_errno(ETIMEDOUT)); });
}

// Each connection begins with another address, because a server can accept connections and still be of no use.
void HttpConnection::on_addresses(const Listing& listing) {
    const auto servers = listing.servers.value_or(model::ListedServers{});
    for (std::size_t i = 0; i < servers.size(); ++i)
        untried_addresses_.push_back(servers[(connects_ + i) % servers.size()].address.address);

    if (servers.empty() && connect_problem_.empty())
        connect_problem_ = "cannot look up the host of `url`: " + listing.problem;
    try_next_address();
}

void HttpConnection::on_connected(const Endpoint& server) {
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(socket_.fd(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) {
        on_connect_failure(describe_errno(error));
        return;
    }

    if (origin_.url.has_tls) {
        tls_ = origin_.connector.connect(monotonic_now(), socket_.fd(), {origin_.tls, 0, server, origin_.url.host});
        if (!tls_) {
            fail("the settings of TLS cannot be used");
            return;
        }
    }
    send();
}

void HttpConnection::on_connect_failure(std::string problem) {
    close();
    connect_problem_ = "cannot connect: " + std::move(problem);
    timeout_.start({}, [this] { try_next_address(); });
}

// ---- one request ------------------------------------------------------------------------------------------

void HttpConnection::send() {
    unsent_ = print_request(origin_.url, origin_.token, request_);
    parser_.emplace(http::Http1Parser::Reads::responses, http::kResponseLimits);
    start_timeout(request_.head_timeout);
    exchange();
}

// Writes the request and reads the response. After a few pieces the other connections get their turn.
void HttpConnection::exchange() {
    std::array<char, 16384> piece;
    for (int count = 0; count < kTransfersPerTurn; ++count) {
        if (!unsent_.empty()) {
            const auto size = transfer(Direction::out, unsent_);
            if (!size) return;
            unsent_.erase(0, *size);
        } else {
            const auto size = transfer(Direction::in, piece);
            if (!size || !take({piece.data(), *size})) return;
        }
    }
    next_turn_.start({}, [this] { exchange(); });
}

// Returns the number of bytes that it has moved. Without a result it waits for the socket, or the connection has ended.
std::optional<std::size_t> HttpConnection::transfer(Direction direction, std::span<char> bytes) {
    const bool reads = direction == Direction::in;
    if (!tls_) {
        const auto size = reads ? ::read(socket_.fd(), bytes.data(), bytes.size())
                                : ::write(socket_.fd(), bytes.data(), bytes.size());
        if (size > 0) return static_cast<std::size_t>(size);

        if (size < 0 && errno == EAGAIN)
            await(direction);
        else
            on_close(size == 0 ? "" : describe_errno(errno));
        return std::nullopt;
    }

    std::size_t size = 0;
    const int result = reads ? SSL_read_ex(tls_.get(), bytes.data(), bytes.size(), &size)
                             : SSL_write_ex(tls_.get(), bytes.data(), bytes.size(), &size);
    if (result == 1) return size;

    const int error = SSL_get_error(tls_.get(), result);
    const auto fault = error == SSL_ERROR_SSL ? fmt::format("TLS: {}", tls::handshake_fault(tls_.get())) : kClosed;
    ERR_clear_error();
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
        await(error == SSL_ERROR_WANT_READ ? Direction::in : Direction::out);
    else
        on_close(error == SSL_ERROR_ZERO_RETURN ? "" : fault);
    return std::nullopt;
}

void HttpConnection::await(Direction direction) {
    if (direction == Direction::in)
        socket_.await_readable([this] { exchange(); });
    else
        socket_.await_writable([this] { exchange(); });
}

// These three return false if the request has ended.
bool HttpConnection::take(std::string_view bytes) {
    is_reused_ = false;
    while (const auto message = parser_->next(bytes)) {
        if (const auto* head = http::head_of(*message); head != nullptr && !take_head(*head)) return false;
        if (const auto* data = std::get_if<http::Data>(&*message); data != nullptr && !take_data(data->bytes))
            return false;

        if (std::holds_alternative<http::Reset>(*message)) {
            fail("the response is not HTTP");
            return false;
        }
        if (std::holds_alternative<http::End>(*message)) {
            if (server_closes_ || parser_->is_doubtful() || !bytes.empty()) close();
            finish();
            return false;
        }
    }
    return true;
}

bool HttpConnection::take_head(const http::Head& head) {
    if (head.status < 200) return true;  // an interim response

    result_.status = head.status;
    if (head.status != 200) {
        fail(describe_status(head.status));
        return false;
    }

    for (const auto& field : head.fields.all())
        result_.fields.emplace(lower_case(std::string(field.name)), field.value);
    server_closes_ = head.closes;
    start_timeout(request_.body_timeout);
    return true;
}

bool HttpConnection::take_data(std::string_view bytes) {
    result_.body += bytes;
    if (result_.body.size() > kMaxDocument) {
        fail(fmt::format("the response has more than {} MiB", kMaxDocument >> 20U));
        return false;
    }
    if (on_body_ && !on_body_(result_.body)) {
        fail("the reader has ended the request");
        return false;
    }
    return true;
}

// `problem` is empty after an orderly close.
void HttpConnection::on_close(std::string problem) {
    close();
    if (is_reused_) {
        // The server may close an idle connection at any time, so that is no failure (RFC 9112 9.3.1).
        is_reused_ = false;
        timeout_.start({}, [this] { connect(); });
    } else if (problem.empty() && parser_->on_close()) {
        finish();
    } else {
        fail(problem.empty() ? kClosed : std::move(problem));
    }
}

void HttpConnection::start_timeout(Duration timeout) {
    timeout_.start(timeout, [this] { fail("the server gave no response in time"); });
}

void HttpConnection::fail(std::string problem) {
    close();
    result_.problem = std::move(problem);
    finish();
}

void HttpConnection::finish() {
    timeout_.cancel();
    on_result_(std::exchange(result_, {}));
}

void HttpConnection::close() {
    next_turn_.cancel();
    tls_.reset();
    socket_.close();
}

// ---- repeating --------------------------------------------------------------------------------------------

Poller::Poller(Resolver& resolver, Origin& origin, Callbacks callbacks)
    : callbacks_(std::move(callbacks)),
      connection_(resolver, origin, callbacks_.on_body, std::bind_front(&Poller::on_result, this)),
      pause_(resolver.loop()) {
    hurry();
}

void Poller::hurry() {
    if (!is_busy_) pause_.start({}, [this] { send(); });
}

void Poller::send() {
    auto request = callbacks_.next_request();
    is_busy_ = request.has_value();
    if (request) connection_.get(*std::move(request));
}

void Poller::on_result(const HttpResult& result) {
    is_busy_ = false;
    pause_.start(callbacks_.on_result(result), [this] { send(); });
}

}  // namespace lvs::providers
