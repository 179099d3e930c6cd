// SPDX-License-Identifier: GPL-2.0-or-later
//
// Ends the TCP connections of all checks in order, after their verdicts.
//
// close(2) alone does not do that. The kernel resets a connection that has unread data, or that gets data later
// (RFC 9293 3.6.1), and the server sees an error. So the Closer takes the socket over, and
//
//   1. sends the protocol's goodbye, and gives the server a moment to close first, if the protocol says that it will;
//   2. sends the close_notify of TLS, and a FIN;
//   3. discards all that arrives, until the server has closed its side.
//
// A server gets a reset only beyond the limits of time, bytes and descriptors.
//
// Owners: the Driver, and the threads of SQL checks. Any thread may call close(); the rest is for the driver's thread.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "checkers/checkers.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs::checkers {

class Closer {
public:
    static constexpr Duration kReplyTime = std::chrono::milliseconds(200);   // the longest wait of step 1
    static constexpr Duration kLingerTime = std::chrono::seconds(5);         // for all steps together
    static constexpr std::uint64_t kMaxDiscarded = std::uint64_t{1} << 20U;  // bytes of one connection

    // Creates the epoll set, or fails with the errno. Call it first.
    // `capacity`: the most connections that wait at a time. Beyond it, the oldest ones are closed early.
    [[nodiscard]] Result<void> open(std::size_t capacity);

    // Takes a TCP socket in any state, and begins to end its connection. It never waits. It ignores an empty Fd, and
    // reports no error.
    void close(Fd socket, Goodbye goodbye = {});

    // Returns the epoll descriptor, or -1 before open(). Call advance() when it is readable.
    [[nodiscard]] int descriptor() const { return epoll_.get(); }

    // Returns when to call advance(), or nothing if no connection waits.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Discards input, sends the FINs that are due, and closes the connections that have ended or exceed a limit.
    void advance(Time now);

    // Waits until all connections have ended, which takes at most kLingerTime.
    void finish();

private:
    struct Connection {
        Fd socket;
        std::string close_notify;
        Time began;
        std::uint64_t discarded = 0;  // bytes
        bool has_sent_fin = false;

        void send_fin();
        // Returns true if the server may send more.
        [[nodiscard]] bool discard_input();
        void give_up();
    };

    void on_input(std::uint64_t number);

    Fd epoll_;
    std::size_t capacity_ = 0;

    mutable std::mutex mutex_;                         // It guards the members below.
    std::map<std::uint64_t, Connection> connections_;  // They are numbered in the order of their deadlines.
    std::uint64_t next_number_ = 0;
    std::uint64_t first_without_fin_ = 0;  // All connections with a lower number are in step 3.
};

}  // namespace lvs::checkers
