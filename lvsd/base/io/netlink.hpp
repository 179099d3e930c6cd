// SPDX-License-Identifier: GPL-2.0-or-later
//
// The netlink socket of lvsd (library lvs_netlink). No other file opens one. It talks to the kernel only, and it is
// non-blocking and closed on exec. One thread uses a socket at a time.
//
// libnl builds and parses the messages. Its receive loop is not used: it allocates memory for every datagram, which the
// VRRP thread must not do, and it maps several errno values to one code of its own.
#pragma once

#include <linux/netlink.h>

#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"

struct nl_msg;
struct sock_fprog;

namespace lvs::netlink {

using Bytes = std::vector<std::uint8_t>;
using View = std::span<const std::uint8_t>;

void free_message(nl_msg* message);
using Message = std::unique_ptr<nl_msg, Freer<free_message>>;

// Begins a request; nla_put() adds attributes. Unless `flags` is NLM_F_DUMP, it asks for an acknowledgement.
// The result is never null: it asserts that there is memory, and that the body fits.
[[nodiscard]] Message make_message(int type, int flags, const void* body, std::size_t size);

template <class Body>
[[nodiscard]] Message make_message(int type, int flags, const Body& body) {
    return make_message(type, flags, &body, sizeof body);
}

// Both return a copy of the whole message, with its header. `message` must not be null.
[[nodiscard]] Bytes bytes_of(const Message& message);
[[nodiscard]] Bytes bytes_of(const nlmsghdr& message);
[[nodiscard]] inline View view_of(const nlmsghdr& message) {
    return {reinterpret_cast<const std::uint8_t*>(&message), message.nlmsg_len};
}

struct Options {
    int protocol = NETLINK_ROUTE;
    std::vector<std::uint32_t> groups{};  // multicast groups, by number
    const sock_fprog* filter = nullptr;
    std::size_t buffer = 32 * 1024;       // bytes; the longest datagram
    int receive_queue = 0;                // bytes; 0: the default. Without CAP_NET_ADMIN the system's limit applies.
    int send_queue = 0;                   // bytes; the same rules apply
    std::chrono::milliseconds timeout{};  // for each datagram of an answer; most answers are there when send() returns
    bool strict = false;                  // the kernel filters a dump by the request; an old kernel lists everything
    bool extended_acks = false;           // the kernel adds a text to an error
};

struct Answer {
    int error = 0;              // an errno
    bool is_complete = false;   // the kernel has ended the answer, so `error` is the kernel's and not the socket's
    bool is_consistent = true;  // false: a change interrupted the dump, or notifications were lost meanwhile
};

struct Reading {
    bool is_empty = false;  // nothing waits any more
    bool overrun = false;   // the queue has overflowed (ENOBUFS)
    // Notifications were lost. After an overrun this is reported again when the queue is empty, because the kernel
    // silently drops all notifications until then.
    bool lost = false;
};

class Socket {
public:
    // The message is valid during the call. A lambda that captures at most two pointers needs no allocation.
    using Handler = std::function<void(nlmsghdr&)>;

    // Opens the socket in place of the former one. Fails with the errno if it cannot create or connect it, attach the
    // filter, or join a group. Other options that the kernel refuses are no error.
    [[nodiscard]] Result<void> open(const Options& options);

    // For tests: uses a non-blocking datagram socket in place of the kernel's.
    // It takes ownership of the descriptor, and fails only if `fd` has an error, which it returns.
    [[nodiscard]] Result<void> adopt(const Result<int>& fd, const Options& options);

    // Hands the descriptor to the caller; is_open() is false afterwards. A received datagram stays valid.
    Fd release() { return std::move(fd_); }

    [[nodiscard]] bool is_open() const { return static_cast<bool>(fd_); }

    // Returns the descriptor, or -1 if the socket is not open.
    [[nodiscard]] int fd() const { return fd_.get(); }

    // Returns the socket's netlink port, or 0 if it is not open. Notifications name the port that made the change.
    [[nodiscard]] std::uint32_t port() const;

    // Sends a request or a dump request, and waits for the end of the answer. The handler gets the replies. If the
    // socket was opened with groups, it also gets the notifications that come in between.
    // A failure is in Answer::error: the errno of the kernel or of the socket, or ETIMEDOUT after Options::timeout.
    Answer request(View message, const Handler& handler = {});

    // Sends the requests in one datagram, and waits for their acknowledgements. Returns 0 or an errno for each.
    // If the socket fails or times out, each request without an acknowledgement gets that errno.
    [[nodiscard]] std::vector<int> batch(std::span<const Bytes> messages);

    // Subscribes to a multicast group. Returns false if the kernel refuses, and errno then has the reason.
    [[nodiscard]] bool join(std::uint32_t group);

    // Unsubscribes from a multicast group, and ignores errors.
    void leave(std::uint32_t group);

    // Passes the notifications of at most `limit` datagrams to the handler. Never waits.
    // An error of the socket, other than a loss of notifications, counts as an empty queue.
    Reading read(int limit, const Handler& handler);

    // Sends one datagram, for callers that match the answers themselves. Returns 0 or an errno. It never waits or
    // allocates.
    [[nodiscard]] int send(View datagram);

    // Returns the next datagram, which is valid until the next call, or an errno. It never waits or allocates. EAGAIN:
    // there is none. EMSGSIZE: it did not fit into the buffer. A datagram from a process is returned as empty.
    [[nodiscard]] std::expected<View, int> receive();

private:
    void append(View message);
    Answer exchange(std::span<int> errors, const Handler& handler);

    Fd fd_;
    Bytes in_, out_;
    std::chrono::milliseconds timeout_{};
    std::uint32_t sequence_ = 0;
    bool has_groups_ = false;
    bool missed_ = false;  // the queue has overflowed and has not been emptied since
};

}  // namespace lvs::netlink
