// SPDX-License-Identifier: GPL-2.0-or-later
//
// A worker's end of its link with lvsd (lvsd/base/protocol.hpp). It has no loop of its own: the worker waits for
// kLinkFd in any way it likes. One thread uses it.
#pragma once

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/protocol.hpp"

namespace lvs {

template <class Protocol>
class DaemonLink {
public:
    using Command = typename Protocol::Command;
    using Report = typename Protocol::Report;

    struct Received {
        Command command;
        std::vector<Fd> fds;  // fewer than lvsd has sent, if this process has reached its limit of open files
    };

    // Returns true once a call has found that lvsd has closed the link. The worker should then end.
    [[nodiscard]] bool is_closed() const { return is_closed_; }

    // Closes the link, for a worker that goes on without lvsd. Afterwards is_closed() is true, and nothing is sent.
    void close() {
        is_closed_ = true;
        ::close(kLinkFd);
    }

    // These three never block. They return false, and send nothing, if the link is full or closed.
    bool send_hello() { return send_datagram(framing::hello(Protocol::version())); }
    bool send_heartbeat() { return send_datagram(framing::heartbeat()); }
    [[nodiscard]] bool send(const Report& report) { return send_datagram(Protocol::encode(report)); }

    // Sends the report, and waits for room if necessary. If the link is closed, it drops the report silently. It cannot
    // deadlock, because lvsd never waits for a worker.
    void send_waiting(const Report& report) {
        const auto datagram = Protocol::encode(report);
        while (!send_datagram(datagram) && !is_closed_)
            await(POLLOUT, -1);
    }

    // Reads one datagram without blocking. Returns a command if that was its last piece.
    // Returns nothing otherwise, also if no datagram waits or the link has closed. It asserts that the command is
    // valid.
    [[nodiscard]] std::optional<Received> receive() {
        static std::array<std::uint8_t, framing::kMaxPiece + 1> buffer;
        const auto size = receive_message(kLinkFd, buffer, fds_);
        if (size < 0 && (errno == EAGAIN || errno == EINTR)) return std::nullopt;
        if (size <= 0) {
            is_closed_ = true;
            return std::nullopt;
        }

        const auto bytes = reassembler_.add({buffer.data(), static_cast<std::size_t>(size)});
        if (!bytes) return std::nullopt;

        auto command = Protocol::decode_command(*bytes);
        LVS_ASSERT(command.has_value());  // lvsd has accepted our version
        return Received{*std::move(command), std::exchange(fds_, {})};
    }

    // Waits for the next command, and sends a heartbeat each second meanwhile. Returns nothing if the link has closed.
    [[nodiscard]] std::optional<Received> receive_waiting() {
        constexpr int kHeartbeatMs = 1000;
        while (!is_closed_) {
            if (!await(POLLIN, kHeartbeatMs)) send_heartbeat();
            if (auto received = receive()) return received;
        }
        return std::nullopt;
    }

private:
    static bool await(short events, int timeout_ms) {
        pollfd link{.fd = kLinkFd, .events = events, .revents = 0};
        return ::poll(&link, 1, timeout_ms) != 0;
    }

    bool send_datagram(const Datagram& datagram) {
        if (is_closed_) return false;
        if (send_message(kLinkFd, datagram) >= 0) return true;
        if (errno != EAGAIN && errno != ENOBUFS && errno != EINTR) is_closed_ = true;
        return false;
    }

    framing::Reassembler reassembler_;
    std::vector<Fd> fds_;  // they came with the pieces so far
    bool is_closed_ = false;
};

}  // namespace lvs
