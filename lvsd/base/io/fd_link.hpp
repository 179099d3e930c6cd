// SPDX-License-Identifier: GPL-2.0-or-later
//
// Datagrams with file descriptors (SCM_RIGHTS) over a SOCK_SEQPACKET link. Neither direction ever blocks.
#pragma once

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/types.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <span>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs {

inline constexpr std::size_t kMaxFdsPerMessage = 253;  // SCM_MAX_FD
inline constexpr int kLinkFd = 3;                      // in a child of lvsd, its end of the link

// Returns whether this process has such a link, as it has when lvsd has started it.
[[nodiscard]] inline bool has_daemon_link() {
    int type = 0;
    socklen_t size = sizeof type;
    return getsockopt(kLinkFd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_SEQPACKET;
}

// Returns a second descriptor for the same open file. The result is empty after an error.
[[nodiscard]] inline Fd copy_of(const Fd& fd) {
    return Fd(::fcntl(fd.get(), F_DUPFD_CLOEXEC, 0));
}

// Sends one datagram. Returns the number of bytes, or -1 and errno, like send(2). The descriptors stay the caller's.
// It asserts that there are at most kMaxFdsPerMessage of them.
[[nodiscard]] inline ssize_t send_message(int link, std::span<const std::uint8_t> bytes, std::span<const Fd> fds = {}) {
    LVS_ASSERT(fds.size() <= kMaxFdsPerMessage);
    alignas(cmsghdr) std::array<char, CMSG_SPACE(kMaxFdsPerMessage * sizeof(int))> control{};
    iovec part{.iov_base = const_cast<std::uint8_t*>(bytes.data()), .iov_len = bytes.size()};
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;

    if (!fds.empty()) {
        message.msg_control = control.data();
        message.msg_controllen = CMSG_SPACE(fds.size() * sizeof(int));
        auto* header = CMSG_FIRSTHDR(&message);
        header->cmsg_level = SOL_SOCKET;
        header->cmsg_type = SCM_RIGHTS;
        header->cmsg_len = CMSG_LEN(fds.size() * sizeof(int));
        for (std::size_t i = 0; i < fds.size(); ++i) {
            const int fd = fds[i].get();
            std::memcpy(CMSG_DATA(header) + i * sizeof fd, &fd, sizeof fd);
        }
    }
    return sendmsg(link, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// Receives one datagram. Returns the number of bytes, or -1 and errno, like recv(2). Received descriptors are appended
// to `fds`, even if the message is invalid. When the peer has ended, it returns the remaining messages, and then 0.
[[nodiscard]] inline ssize_t receive_message(int link, std::span<std::uint8_t> buffer, std::vector<Fd>& fds) {
    alignas(cmsghdr) std::array<char, CMSG_SPACE(kMaxFdsPerMessage * sizeof(int))> control{};
    iovec part{.iov_base = buffer.data(), .iov_len = buffer.size()};
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = control.data();
    message.msg_controllen = control.size();

    // If the peer has ended with unread messages, Linux reports a reset once, ahead of the messages that it has sent.
    constexpr int kFlags = MSG_DONTWAIT | MSG_CMSG_CLOEXEC;
    auto size = recvmsg(link, &message, kFlags);
    if (size < 0 && errno == ECONNRESET) size = recvmsg(link, &message, kFlags);
    if (size < 0) return size;

    for (auto* header = CMSG_FIRSTHDR(&message); header; header = CMSG_NXTHDR(&message, header)) {
        if (header->cmsg_level != SOL_SOCKET || header->cmsg_type != SCM_RIGHTS) continue;
        const auto count = (header->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        for (std::size_t i = 0; i < count; ++i) {
            int fd = -1;
            std::memcpy(&fd, CMSG_DATA(header) + i * sizeof fd, sizeof fd);
            fds.emplace_back(fd);
        }
    }
    return size;
}

}  // namespace lvs
