// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/connection.hpp"

#include <fmt/core.h>
#include <netinet/tcp.h>
#include <poll.h>

#include <array>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cerrno>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/socket_address.hpp"

namespace lvs::witness {
namespace {

constexpr std::size_t kMaxResponse = 1U << 20U;  // bytes
constexpr const char* kClosed = "the server closed the connection";

std::unexpected<std::string> system_failure(int number) {
    return std::unexpected(std::generic_category().message(number));
}

}  // namespace

Connection::Connection(const model::Witness& settings, model::EtcdUrl url) : url_(std::move(url)) {
    tls_settings_.verify = model::Verify::full;
    tls_settings_.ca = settings.ca;
    tls_settings_.certificate = settings.certificate;
    tls_settings_.key = settings.key;
    if (url_.has_tls && !settings.ca.text) contexts_.read_system_authorities();
}

void Connection::close() {
    tls_.reset();
    socket_ = Fd();
}

OrReason<void> Connection::wait(Direction direction) const {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline_ - monotonic_now()).count();
    pollfd wanted{socket_.get(), direction == Direction::in ? short{POLLIN} : short{POLLOUT}, 0};
    if (left <= 0 || ::poll(&wanted, 1, static_cast<int>(left)) == 0) return std::unexpected("no answer in time");
    return {};
}

OrReason<void> Connection::open(const IpAddress& address) {
    const Endpoint server{address, url_.port};
    const auto target = socket_address(server);
    socket_ = Fd(::socket(target.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket_) return system_failure(errno);
    const int on = 1;
    const linger reset{1, 0};  // after close(), the kernel must not go on sending an old request
    ::setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    if (::connect(socket_.get(), target.get(), target.size) != 0 && errno != EINPROGRESS) return system_failure(errno);
    if (auto ready = wait(Direction::out); !ready) return ready;
    int error = 0;
    socklen_t size = sizeof error;
    ::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) return system_failure(error);
    if (!url_.has_tls) return {};
    tls_ = contexts_.connect(monotonic_now(), socket_.get(), {tls_settings_, 0, server, url_.host});
    if (!tls_) return std::unexpected("the settings of TLS cannot be used");
    return {};
}

OrReason<std::size_t> Connection::transfer(Direction direction, std::span<char> bytes) {
    const bool reads = direction == Direction::in;
    while (true) {
        auto awaited = direction;
        if (tls_) {
            std::size_t size = 0;
            const int result = reads ? SSL_read_ex(tls_.get(), bytes.data(), bytes.size(), &size)
                                     : SSL_write_ex(tls_.get(), bytes.data(), bytes.size(), &size);
            if (result == 1) return size;
            const int error = SSL_get_error(tls_.get(), result);
            if (error == SSL_ERROR_SSL) return std::unexpected(std::string(proxy::handshake_fault(tls_.get())));
            ERR_clear_error();
            if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) return std::unexpected(kClosed);
            awaited = error == SSL_ERROR_WANT_READ ? Direction::in : Direction::out;
        } else {
            const auto size = reads ? ::read(socket_.get(), bytes.data(), bytes.size())
                                    : ::write(socket_.get(), bytes.data(), bytes.size());
            if (size > 0) return static_cast<std::size_t>(size);
            if (size == 0) return std::unexpected(kClosed);
            if (errno != EAGAIN) return system_failure(errno);
        }
        if (const auto ready = wait(awaited); !ready) return std::unexpected(ready.error());
    }
}

OrReason<Connection::Response> Connection::receive() {
    namespace http = boost::beast::http;
    http::response_parser<http::string_body> parser;
    parser.body_limit(kMaxResponse);
    std::string unread;
    std::array<char, 16384> piece{};
    for (std::size_t total = 0; !parser.is_done();) {
        const auto size = transfer(Direction::in, piece);
        if (!size) return std::unexpected(size.error());
        total += *size;
        unread.append(piece.data(), *size);
        boost::system::error_code error;
        while (!error && !unread.empty() && !parser.is_done())
            unread.erase(0, parser.put(boost::asio::buffer(unread), error));
        if (total > kMaxResponse || error == http::error::body_limit)
            return std::unexpected("the response has more than 1 MiB");
        if (error && error != http::error::need_more) return std::unexpected("the response is not HTTP");
    }
    if (!parser.keep_alive() || !unread.empty()) close();
    return Response{parser.get().result_int(), std::move(parser.get().body())};
}

OrReason<Connection::Response> Connection::post(const IpAddress& address, const Call& call, const std::string& token,
                                                Time deadline) {
    deadline_ = deadline;
    if (monotonic_now() >= deadline) return std::unexpected("no answer in time");
    if (!socket_)
        if (const auto opened = open(address); !opened) return std::unexpected(opened.error());
    const auto host = url_.host.contains(':') ? fmt::format("[{}]", url_.host) : url_.host;
    auto text = fmt::format("POST {} HTTP/1.1\r\nHost: {}:{}\r\nContent-Type: application/json\r\n", call.path, host,
                            url_.port);
    if (!token.empty()) text += fmt::format("Authorization: {}\r\n", token);
    text += fmt::format("Content-Length: {}\r\n\r\n{}", call.body.size(), call.body);
    for (std::span<char> rest = text; !rest.empty();) {
        const auto size = transfer(Direction::out, rest);
        if (!size && tls_ && SSL_is_init_finished(tls_.get()) == 1) break;  // the server's alert may say why
        if (!size) return std::unexpected(size.error());
        rest = rest.subspan(*size);
    }
    return receive();
}

}  // namespace lvs::witness
