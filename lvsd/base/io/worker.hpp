// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's end of a worker process (lvsd/base/protocol.hpp). The Supervisor keeps the process running, and this class
// speaks its protocol. Thread: the loop's.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/supervisor.hpp"
#include "lvsd/base/protocol.hpp"

namespace lvs {

template <class Protocol>
class Worker : public Supervisor {
public:
    using Command = typename Protocol::Command;
    using Report = typename Protocol::Report;

    // They may call this object, but not destroy it.
    struct Callbacks {
        std::function<void()> on_ready;                          // a new process has said hello; it has no state yet
        std::function<Result<void>(Report&)> on_report;          // after an error the process is replaced
        std::function<void(const std::string& reason)> on_lost;  // its replacement starts by itself
        std::function<void()> on_heartbeat{};                    // may be empty
    };

    Worker(asio::io_context& loop, Program program, Callbacks callbacks)
        : Supervisor(loop, std::move(program),
                     {.on_hello = check_version,
                      .on_ready = callbacks.on_ready,
                      .on_message = std::bind_front(dispatch, callbacks),
                      .on_lost = callbacks.on_lost}) {}

    // Sends a command with any number of descriptors, and never blocks. While no process is ready the command is
    // dropped, so send the whole state in on_ready.
    void send(const Command& command, std::vector<Fd> fds = {}) {
        send_encoded(Protocol::encode(command), std::move(fds));
    }

    // Sends a command that Protocol::encode() has encoded once for several workers. Like send(), it never blocks, and
    // drops the command while no process is ready.
    void send_encoded(const Datagram& command, std::vector<Fd> fds) {
        for (auto& piece : framing::pieces(command, 1 + fds.size() / kMaxFdsPerMessage)) {
            const auto end = fds.begin() + static_cast<std::ptrdiff_t>(std::min(fds.size(), kMaxFdsPerMessage));
            std::vector<Fd> carried(std::make_move_iterator(fds.begin()), std::make_move_iterator(end));
            fds.erase(fds.begin(), end);

            Supervisor::send(std::move(piece), std::move(carried));
        }
    }

private:
    static Result<void> check_version(std::span<const std::uint8_t> hello) {
        if (std::ranges::equal(hello, framing::hello(Protocol::version()))) return {};
        return fail(std::errc::protocol_not_supported, "it has another version than lvsd; restart lvsd");
    }

    static Result<void> dispatch(const Callbacks& callbacks, std::span<const std::uint8_t> datagram) {
        if (std::ranges::equal(datagram, framing::heartbeat())) {
            if (callbacks.on_heartbeat) callbacks.on_heartbeat();
            return {};
        }

        auto report = Protocol::decode_report(datagram);
        if (!report) return std::unexpected(report.error());
        return callbacks.on_report(*report);
    }
};

}  // namespace lvs
