// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/io/closer.hpp"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "lvsd/base/io/clock.hpp"

namespace lvs::checkers {
namespace {

// A goodbye is short. If the socket has no room for it, the server does not read anyway.
void send_once(const Fd& socket, std::string_view bytes) {
    if (!bytes.empty()) static_cast<void>(send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT));
}

}  // namespace

void Closer::Connection::send_fin() {
    if (has_sent_fin) return;
    has_sent_fin = true;

    send_once(socket, close_notify);
    static_cast<void>(shutdown(socket.get(), SHUT_WR));
}

bool Closer::Connection::discard_input() {
    std::array<char, 65536> unused;  // With MSG_TRUNC, TCP copies nothing.
    while (discarded <= kMaxDiscarded) {
        const auto size = recv(socket.get(), unused.data(), unused.size(), MSG_TRUNC | MSG_DONTWAIT);
        if (size <= 0) return size < 0 && errno == EAGAIN;
        discarded += static_cast<std::uint64_t>(size);
    }
    return false;
}

// The shutdown wakes the thread of an SQL check that waits on a duplicate of the socket.
void Closer::Connection::give_up() {
    send_fin();
    static_cast<void>(discard_input());
    static_cast<void>(shutdown(socket.get(), SHUT_RD));
}

Result<void> Closer::open(std::size_t capacity) {
    capacity_ = capacity;
    epoll_ = Fd(epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return fail_errno(errno, "checks: epoll_create1");
    return {};
}

void Closer::close(Fd socket, Goodbye goodbye) {
    if (!socket) return;
    send_once(socket, goodbye.request);

    const std::lock_guard lock(mutex_);
    Connection connection{std::move(socket), std::move(goodbye.close_notify), monotonic_now()};
    if (!goodbye.server_closes) connection.send_fin();

    // If epoll refuses the socket, the connection ends at its deadline.
    const auto number = next_number_++;
    epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.u64 = number}};
    static_cast<void>(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, connection.socket.get(), &event));
    connections_.emplace(number, std::move(connection));
}

std::optional<Time> Closer::deadline() const {
    const std::lock_guard lock(mutex_);
    if (connections_.empty()) return std::nullopt;

    const auto oldest = connections_.begin()->second.began;
    if (connections_.size() > capacity_) return oldest;

    const auto without_fin = connections_.lower_bound(first_without_fin_);
    if (without_fin == connections_.end()) return oldest + kLingerTime;
    return std::min(oldest + kLingerTime, without_fin->second.began + kReplyTime);
}

void Closer::advance(Time now) {
    const std::lock_guard lock(mutex_);

    std::array<epoll_event, 256> events;
    const int count = epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), 0);
    for (int i = 0; i < count; ++i)
        on_input(events.at(static_cast<std::size_t>(i)).data.u64);

    for (auto each = connections_.lower_bound(first_without_fin_); each != connections_.end(); ++each) {
        auto& [number, connection] = *each;
        if (now < connection.began + kReplyTime) break;
        connection.send_fin();
        first_without_fin_ = number + 1;
    }

    while (!connections_.empty()) {
        auto& oldest = connections_.begin()->second;
        if (connections_.size() <= capacity_ && now < oldest.began + kLingerTime) break;
        oldest.give_up();
        connections_.erase(connections_.begin());
    }
}

void Closer::on_input(std::uint64_t number) {
    const auto found = connections_.find(number);
    if (found == connections_.end()) return;

    auto& connection = found->second;
    if (connection.discard_input()) return;

    connection.send_fin();
    if (connection.discarded > kMaxDiscarded) connection.give_up();
    connections_.erase(found);
}

void Closer::finish() {
    while (const auto due = deadline()) {
        const auto left = std::max(*due - monotonic_now(), Duration::zero());
        const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(left);
        epoll_event event{};
        if (epoll_wait(epoll_.get(), &event, 1, static_cast<int>(timeout.count())) == 1) {
            const std::lock_guard lock(mutex_);
            on_input(event.data.u64);
        }
        advance(monotonic_now());
    }
}

}  // namespace lvs::checkers
