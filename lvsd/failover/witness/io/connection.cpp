// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/witness/io/connection.hpp"

#include <fmt/core.h>
#include <netinet/tcp.h>
#include <poll.h>

#include <array>
#include <cerrno>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/net/http/http1_parser.hpp"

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
            if (error == SSL_ERROR_SSL) return std::unexpected(std::string(tls::handshake_fault(tls_.get())));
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
    http::Http1Parser parser(http::Http1Parser::Reads::responses, http::kResponseLimits);
    Response response;
    bool server_closes = false;

    std::array<char, 16384> piece{};
    for (std::size_t total = 0; total <= kMaxResponse;) {
        const auto size = transfer(Direction::in, piece);
        if (!size) return std::unexpected(size.error());
        total += *size;

        std::string_view unread(piece.data(), *size);
        while (const auto message = parser.next(unread)) {
            if (const auto* head = http::head_of(*message)) {
                response.status = static_cast<unsigned>(head->status);
                server_closes = head->closes;
            } else if (const auto* data = std::get_if<http::Data>(&*message)) {
                response.body += data->bytes;
            } else if (std::holds_alternative<http::Reset>(*message)) {
                return std::unexpected("the response is not HTTP");
            } else if (std::holds_alternative<http::End>(*message)) {
                if (server_closes || parser.is_doubtful() || !unread.empty()) close();
                return response;
            }
        }
    }
    return std::unexpected("the response has more than 1 MiB");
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
