// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's work on sockets while addresses move (lvsd/proxy/move.hpp). Owner: the ProxyManager. Thread: the loop's.
#pragma once

#include <cstdint>
#include <functional>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/proxy/move.hpp"

namespace lvs::proxy {

// From now on, the socket that listens on `at` ignores the SYNs for these moves, and no others. A handshake that
// has begun goes on.
// A socket on all addresses ignores every SYN if more than 32 of its addresses move. If the kernel refuses the filter,
// the socket ignores none, and no error is reported.
void ignore_syns(int listener, const Endpoint& at, const Moves& moves);

// Counts the connections of moving addresses again and again. It asks the kernel, because no worker knows of
// handshakes, of the accept queue, or of a response that waits in a closed socket. Without sock_diag(7) there is no
// count.
class ConnectionCounter {
public:
    ConnectionCounter(asio::io_context& loop, std::function<void()> on_change);

    // Forgets the counts, and counts the connections of these moves until none is left. `on_change` follows each count.
    void set_moves(const Moves& moves);

    // Returns the latest counts of the moving addresses. The map is empty before the first count, and after an error.
    [[nodiscard]] const OpenConnections& open() const { return open_; }

private:
    void count_after(Duration delay);
    void count();

    std::function<void()> on_change_;
    Moves moves_;
    std::uint64_t generation_ = 0;  // rises with each set_moves()
    OpenConnections open_;
    Timer timer_;
    BlockingWorker reader_;
};

}  // namespace lvs::proxy
