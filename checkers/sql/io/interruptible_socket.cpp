// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/sql/io/interruptible_socket.hpp"

#include <fcntl.h>
#include <linux/tcp.h>
#include <poll.h>

#include <cerrno>

#include "checkers/reason.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"

namespace lvs::checkers::sql {
namespace {

constexpr std::uint8_t kSynSent = 2;  // tcpi_state

tcp_info info_of(const Fd& socket) {
    tcp_info info{};
    socklen_t size = sizeof info;
    static_cast<void>(getsockopt(socket.get(), IPPROTO_TCP, TCP_INFO, &info, &size));
    return info;
}

std::unexpected<Failure> not_connected(int error_number) {
    if (is_shortage(error_number)) return failure(Failure::Kind::local, std::generic_category().message(error_number));
    return failure(error_number == ECONNRESET ? Failure::Kind::lost : Failure::Kind::unreachable,
                   connect_error(error_number));
}

std::unexpected<Failure> given_up() {
    return failure(Failure::Kind::lost, "the check has given up");
}

}  // namespace

std::unexpected<Failure> failure(Failure::Kind kind, std::string text) {
    return std::unexpected(Failure{kind, std::move(text)});
}

void CloseGuard::hold(int socket) {
    closer_.close(std::move(socket_));
    socket_ = Fd(fcntl(socket, F_DUPFD_CLOEXEC, 0));
}

Answer<void> InterruptibleSocket::find_route() const {
    if (is_cut()) return given_up();

    const Fd probe(::socket(target.address.is_v4() ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (!probe) return not_connected(errno);
    if (binding.source)
        if (const auto own = socket_address({*binding.source, 0}); ::bind(probe.get(), own.get(), own.size) != 0)
            return failure(Failure::Kind::local,
                           "cannot bind to the source: " + std::generic_category().message(errno));

    const auto address = socket_address(target);
    if (::connect(probe.get(), address.get(), address.size) != 0) return not_connected(errno);
    return {};
}

Answer<void> InterruptibleSocket::connect(int socket) {
    if (auto used = use(socket); !used) return used;
    if (const auto ready = wait(POLLOUT); !ready) return std::unexpected(ready.error());

    int error_number = 0;
    socklen_t size = sizeof error_number;
    if (getsockopt(socket, SOL_SOCKET, SO_ERROR, &error_number, &size) != 0) error_number = errno;
    if (error_number != 0) return not_connected(error_number);

    // The host may die after it has acknowledged a query. Then the wait ends after five seconds.
    set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, 3);
    set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, 1);
    set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, 2);

    const auto header = header_of(binding.header, socket, target);
    if (!header.empty()) static_cast<void>(::send(socket, header.data(), header.size(), MSG_NOSIGNAL));
    return {};
}

Answer<void> InterruptibleSocket::use(int socket) {
    Fd duplicate(fcntl(socket, F_DUPFD_CLOEXEC, 0));
    if (!duplicate) return failure(Failure::Kind::local, std::generic_category().message(errno));
    received_before_ = info_of(duplicate).tcpi_bytes_received;
    const std::lock_guard lock(mutex_);
    if (is_cut_) return given_up();
    socket_ = std::move(duplicate);
    return {};
}

Answer<short> InterruptibleSocket::wait(short events) const {
    pollfd watched{.fd = socket_.get(), .events = events, .revents = 0};
    while (poll(&watched, 1, -1) < 0)
        if (errno != EINTR) return failure(Failure::Kind::local, std::generic_category().message(errno));

    if (is_cut()) {
        // The library would break the connection off, so the thread stays here until the Closer has ended it.
        watched.events = POLLRDHUP;
        static_cast<void>(TEMP_FAILURE_RETRY(poll(&watched, 1, -1)));
        return given_up();
    }

    if (info_of(socket_).tcpi_bytes_received > received_before_ + Run::kMaxReceived)
        return failure(Failure::Kind::lost, "more than 1 MiB without an end");
    return watched.revents;
}

void InterruptibleSocket::release() {
    const std::lock_guard lock(mutex_);
    socket_ = {};
    is_cut_ = false;
}

InterruptibleSocket::State InterruptibleSocket::state() const {
    const std::lock_guard lock(mutex_);
    if (!socket_) return State::unused;
    const auto info = info_of(socket_);
    if (info.tcpi_state == kSynSent) return State::connecting;
    return info.tcpi_retransmits != 0 ? State::unacknowledged : State::connected;
}

void InterruptibleSocket::cut() {
    const bool is_connected = state() == State::connected;
    const std::lock_guard lock(mutex_);
    const bool was_cut = std::exchange(is_cut_, true);
    if (was_cut || !socket_) return;

    Fd duplicate(fcntl(socket_.get(), F_DUPFD_CLOEXEC, 0));
    if (is_connected && duplicate)
        closer->close(std::move(duplicate));
    else
        static_cast<void>(shutdown(socket_.get(), SHUT_RDWR));
}

bool InterruptibleSocket::is_cut() const {
    const std::lock_guard lock(mutex_);
    return is_cut_;
}

}  // namespace lvs::checkers::sql
