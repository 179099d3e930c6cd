// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/netlink.hpp"

#include <linux/filter.h>
#include <netlink/msg.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>

#include "lvsd/base/io/socket_options.hpp"

namespace lvs::netlink {
namespace {

constexpr int kUnanswered = -1;

void set_queue(int fd, int beyond_limit, int within_limit, int bytes) {
    if (bytes != 0 && !set_option(fd, SOL_SOCKET, beyond_limit, bytes)) set_option(fd, SOL_SOCKET, within_limit, bytes);
}

template <class Visit>
void for_each_message(Bytes& buffer, std::size_t size, const Visit& visit) {
    int left = static_cast<int>(size);
    for (auto* each = reinterpret_cast<nlmsghdr*>(buffer.data()); nlmsg_ok(each, left); each = nlmsg_next(each, &left))
        visit(*each);
}

// An acknowledgement and the end of a dump both begin with a negative errno.
int error_in(const nlmsghdr& end) {
    return nlmsg_datalen(&end) >= 4 ? -*static_cast<const int*>(nlmsg_data(&end)) : 0;
}

}  // namespace

void free_message(nl_msg* message) {
    nlmsg_free(message);
}

Message make_message(int type, int flags, const void* body, std::size_t size) {
    Message message(nlmsg_alloc_simple(type, NLM_F_REQUEST | flags | (flags == NLM_F_DUMP ? 0 : NLM_F_ACK)));
    LVS_ASSERT(message != nullptr && nlmsg_append(message.get(), const_cast<void*>(body), size, NLMSG_ALIGNTO) == 0);
    return message;
}

Bytes bytes_of(const Message& message) {
    return bytes_of(*nlmsg_hdr(message.get()));
}

Bytes bytes_of(const nlmsghdr& message) {
    const auto view = view_of(message);
    return {view.begin(), view.end()};
}

Result<void> Socket::open(const Options& options) {
    Fd fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, options.protocol));
    if (!fd) return fail_errno(errno, "netlink: open a socket");

    // lvsd also works if these options fail: on an old kernel, or without the capability.
    set_option(fd.get(), SOL_NETLINK, NETLINK_CAP_ACK, 1);
    if (options.extended_acks) set_option(fd.get(), SOL_NETLINK, NETLINK_EXT_ACK, 1);
    if (options.strict) set_option(fd.get(), SOL_NETLINK, NETLINK_GET_STRICT_CHK, 1);
    set_queue(fd.get(), SO_RCVBUFFORCE, SO_RCVBUF, options.receive_queue);
    set_queue(fd.get(), SO_SNDBUFFORCE, SO_SNDBUF, options.send_queue);
    if (options.filter != nullptr && !set_option(fd.get(), SOL_SOCKET, SO_ATTACH_FILTER, *options.filter))
        return fail_errno(errno, "netlink: attach a filter");

    // This assigns our port. Other processes cannot send to the port of a socket that is connected to the kernel.
    sockaddr_nl kernel{};
    kernel.nl_family = AF_NETLINK;
    if (::connect(fd.get(), reinterpret_cast<const sockaddr*>(&kernel), sizeof kernel) != 0)
        return fail_errno(errno, "netlink: connect to the kernel");

    for (const auto group : options.groups)
        if (!set_option(fd.get(), SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, group))
            return fail_errno(errno, "netlink: listen to the kernel");
    return adopt(fd.release(), options);
}

Result<void> Socket::adopt(const Result<int>& fd, const Options& options) {
    if (!fd) return std::unexpected(fd.error());
    fd_.reset(*fd);
    in_.resize(options.buffer);
    timeout_ = options.timeout;
    has_groups_ = !options.groups.empty();
    return {};
}

std::uint32_t Socket::port() const {
    sockaddr_nl local{};
    socklen_t size = sizeof local;
    return ::getsockname(fd(), reinterpret_cast<sockaddr*>(&local), &size) == 0 ? local.nl_pid : 0;
}

int Socket::send(View datagram) {
    return ::send(fd(), datagram.data(), datagram.size(), MSG_NOSIGNAL) < 0 ? errno : 0;
}

std::expected<View, int> Socket::receive() {
    sockaddr_nl from{};
    socklen_t from_size = sizeof from;
    const auto size =
        ::recvfrom(fd(), in_.data(), in_.size(), MSG_TRUNC, reinterpret_cast<sockaddr*>(&from), &from_size);
    if (size <= 0) return std::unexpected(size == 0 ? EPIPE : errno);
    // A process can still send to a multicast group. Its datagram counts as empty.
    if (from.nl_family == AF_NETLINK && from.nl_pid != 0) return View();
    if (static_cast<std::size_t>(size) > in_.size()) return std::unexpected(EMSGSIZE);
    return View(in_.data(), static_cast<std::size_t>(size));
}

// ---- requests ---------------------------------------------------------------------------------------------

Answer Socket::request(View message, const Handler& handler) {
    int error = kUnanswered;
    append(message);
    auto answer = exchange({&error, 1}, handler);
    if (answer.is_complete) answer.error = error;
    return answer;
}

std::vector<int> Socket::batch(std::span<const Bytes> messages) {
    std::vector<int> errors(messages.size(), kUnanswered);
    for (const auto& message : messages)
        append(message);
    const int failure = exchange(errors, {}).error;
    std::ranges::replace(errors, kUnanswered, failure);
    return errors;
}

void Socket::append(View message) {
    LVS_ASSERT(message.size() >= sizeof(nlmsghdr));
    const auto at = out_.size();
    out_.resize(at + NLMSG_ALIGN(message.size()));
    std::ranges::copy(message, out_.data() + at);
    auto* header = reinterpret_cast<nlmsghdr*>(out_.data() + at);
    header->nlmsg_seq = ++sequence_;
    header->nlmsg_pid = 0;
}

// Sends the appended requests. Stores the kernel's result for each in `errors`, and returns the socket's error.
Answer Socket::exchange(std::span<int> errors, const Handler& handler) {
    Answer answer{.error = send(out_)};
    out_.clear();

    const auto first = sequence_ + 1 - static_cast<std::uint32_t>(errors.size());
    const auto take = [&](nlmsghdr& message) {
        const std::uint32_t place = message.nlmsg_seq - first;
        const bool is_ours = place < errors.size();  // otherwise a notification, or a late answer
        if (is_ours && (message.nlmsg_flags & NLM_F_DUMP_INTR) != 0) answer.is_consistent = false;
        if (message.nlmsg_type == NLMSG_ERROR || message.nlmsg_type == NLMSG_DONE) {
            if (is_ours) errors[place] = error_in(message);
        } else if (handler && (is_ours || has_groups_)) {
            handler(message);
        }
    };

    while (answer.error == 0 && std::ranges::find(errors, kUnanswered) != errors.end()) {
        pollfd waiter{.fd = fd(), .events = POLLIN, .revents = 0};
        if (const auto datagram = receive())
            for_each_message(in_, datagram->size(), take);
        else if (datagram.error() == ENOBUFS && has_groups_)
            answer.is_consistent = false;
        else if (datagram.error() != EAGAIN)
            answer.error = datagram.error();
        else if (TEMP_FAILURE_RETRY(::poll(&waiter, 1, static_cast<int>(timeout_.count()))) <= 0)
            answer.error = ETIMEDOUT;
    }
    answer.is_complete = answer.error == 0;
    return answer;
}

// ---- notifications ----------------------------------------------------------------------------------------

bool Socket::join(std::uint32_t group) {
    return set_option(fd(), SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, group);
}

void Socket::leave(std::uint32_t group) {
    set_option(fd(), SOL_NETLINK, NETLINK_DROP_MEMBERSHIP, group);
}

Reading Socket::read(int limit, const Handler& handler) {
    Reading reading;
    for (int i = 0; i < limit && !reading.is_empty; ++i) {
        if (const auto datagram = receive()) {
            for_each_message(in_, datagram->size(), handler);
        } else if (datagram.error() == ENOBUFS) {
            reading.lost = true;
            reading.overrun = true;
            missed_ = true;
        } else if (datagram.error() == EMSGSIZE) {
            reading.lost = true;
        } else {
            reading.is_empty = true;
        }
    }

    if (reading.is_empty && missed_) {
        reading.lost = true;
        missed_ = false;
    }
    return reading;
}

}  // namespace lvs::netlink
