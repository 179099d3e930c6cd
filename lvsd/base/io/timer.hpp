// SPDX-License-Identifier: GPL-2.0-or-later
//
// The two ways to wait in an event loop: for a time, and for a file descriptor.
//
// Asio may call a handler after its wait was cancelled, or after its owner is gone. These classes never do, so a
// callback may capture `this` and needs no guard.
// A callback may start the next wait, and may destroy the object that called it.
//
// Thread: that of the loop, which must outlive these objects.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/asio.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs {

// A callback that runs at most once, and only while this object still has it.
class PendingCall {
public:
    using Callback = std::function<void()>;

    // Takes the place of the former callback. Returns the handler for Asio.
    [[nodiscard]] auto expect(Callback callback) {
        callback_ = std::make_shared<Callback>(std::move(callback));
        return [weak = std::weak_ptr(callback_)](error_code /*cancelled*/) {
            const auto pending = weak.lock();
            if (pending) std::exchange(*pending, nullptr)();
        };
    }

    // Puts `callback` in the place of the pending one, for the same handler.
    // Call it only while is_pending() is true; it does not check that.
    void replace(Callback callback) { *callback_ = std::move(callback); }

    void cancel() { callback_.reset(); }
    [[nodiscard]] bool is_pending() const { return callback_ && *callback_; }

private:
    std::shared_ptr<Callback> callback_;
};

// Calls back once, after a delay.
class Timer {
public:
    explicit Timer(asio::io_context& loop) : timer_(loop) {}

    // Runs `callback` once on the loop after `delay`. It replaces a pending wait, whose callback then never runs. With
    // a delay of zero or less, the callback runs in a later turn of the loop.
    void start(Duration delay, PendingCall::Callback callback) {
        // A wait that is due keeps its place in the loop. Otherwise a flood of events that each start it would starve it.
        if (delay <= Duration::zero() && is_pending() && timer_.expiry() <= asio::steady_timer::clock_type::now()) {
            call_.replace(std::move(callback));
            return;
        }

        timer_.expires_after(delay);
        timer_.async_wait(call_.expect(std::move(callback)));
    }

    void cancel() {
        call_.cancel();
        timer_.cancel();
    }

    // Returns true from start() until the callback begins or is cancelled.
    [[nodiscard]] bool is_pending() const { return call_.is_pending(); }

private:
    asio::steady_timer timer_;
    PendingCall call_;
};

// Calls back once when a file descriptor is ready, or has an error.
class FdWatch {
public:
    explicit FdWatch(asio::io_context& loop) : descriptor_(loop) {}
    FdWatch(const FdWatch&) = delete;
    FdWatch& operator=(const FdWatch&) = delete;
    ~FdWatch() { close(); }

    // Watches `fd` in place of the former descriptor, and closes it in the end. Fails if epoll(7) refuses it.
    [[nodiscard]] Result<void> open(Fd fd) {
        auto watched = borrow(fd.get());
        if (watched) owned_ = std::move(fd);
        return watched;
    }

    // Watches `fd` in place of the former descriptor, but never closes it. It must stay open until close(). Fails if
    // epoll(7) refuses it, and nothing is watched then.
    [[nodiscard]] Result<void> borrow(int fd) {
        close();

        error_code error;
        descriptor_.assign(fd, error);
        if (error) return fail_errno(error.value(), "watch a file descriptor");
        return {};
    }

    // Cancels all waits without a callback. It closes a descriptor from open(), but not one from borrow().
    void close() {
        readable_.cancel();
        writable_.cancel();
        hangup_.cancel();
        if (is_open()) descriptor_.release();
        owned_.reset();
    }

    [[nodiscard]] bool is_open() const { return descriptor_.is_open(); }

    // Returns the watched descriptor, or -1 if there is none.
    [[nodiscard]] int fd() { return descriptor_.native_handle(); }

    // Both call back once, when the descriptor is ready or has an error. Each drops the new callback silently while its
    // former wait is pending, or while there is no descriptor.
    void await_readable(PendingCall::Callback callback) {
        await(Descriptor::wait_read, readable_, std::move(callback));
    }
    void await_writable(PendingCall::Callback callback) {
        await(Descriptor::wait_write, writable_, std::move(callback));
    }

    // The same for a Unix socket whose peer has closed. Unread data does not end this wait.
    void await_hangup(PendingCall::Callback callback) { await(Descriptor::wait_error, hangup_, std::move(callback)); }

    [[nodiscard]] bool is_awaiting_writable() const { return writable_.is_pending(); }

private:
    using Descriptor = asio::posix::stream_descriptor;

    void await(Descriptor::wait_type event, PendingCall& call, PendingCall::Callback callback) {
        if (call.is_pending() || !is_open()) return;
        descriptor_.async_wait(event, call.expect(std::move(callback)));
    }

    Fd owned_;
    Descriptor descriptor_;
    PendingCall readable_;
    PendingCall writable_;
    PendingCall hangup_;
};

}  // namespace lvs
