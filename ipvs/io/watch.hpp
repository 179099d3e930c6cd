// SPDX-License-Identifier: GPL-2.0-or-later
//
// A netlink socket that receives a message when an IPVS module is loaded (nlctrl) and, from our module, for every
// change of the table and for servers that fail connections. Private to lvs_ipvs_io. Thread: the loop.
//
// If the socket's queue overflows (ENOBUFS), the handler is told that changes were lost. It is told again when the
// queue is empty: until then the kernel drops further messages without a report, so a table read in between may be
// outdated. If the socket cannot be opened, no changes are reported, and lvsd only reads the table periodically.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "ipvs/io/codec.hpp"
#include "ipvs/reconcile.hpp"
#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::ipvs {

// The messages that have arrived since the last call of the handler. `lost`: the kernel has dropped some.
struct News {
    bool lost = false;
    std::vector<std::uint16_t> families;  // the ids of newly registered IPVS families
    std::vector<Change> changes;
    std::vector<FailureReport> failures;
};

// Session owns it by a shared pointer, so that it stays alive while its handler runs.
class Watch : public std::enable_shared_from_this<Watch> {
public:
    using Open = std::function<Result<int>()>;
    Watch(asio::io_context& loop, Open open);  // `open` is for tests: a socket in place of the kernel's
    ~Watch() { close(); }

    // Sets the one handler. It runs from the loop after each read of the socket, and its news can be empty.
    void on_news(std::function<void(const News&)> handler) { handler_ = std::move(handler); }

    // Opens the socket, and subscribes to new families. It does nothing if the socket is open, and fails silently.
    void open();

    // These four join and leave the multicast groups of our module. Repeated calls have no effect. A join opens the
    // socket if necessary, ignores the group 0, and fails silently.
    void join_changes(std::uint32_t group) { join(changes_, group); }
    void join_failures(std::uint32_t group) { join(failures_, group); }
    void leave_changes() { leave(changes_); }
    void leave_failures() { leave(failures_); }

    // Closes the socket, and drops the handler.
    void close();

private:
    void join(std::uint32_t& membership, std::uint32_t group);
    void leave(std::uint32_t& membership);
    void await();
    void read();
    void take(std::span<const std::uint8_t> bytes, News& news) const;

    Open open_;
    std::function<void(const News&)> handler_;
    netlink::Socket netlink_;
    FdWatch socket_;              // waits for netlink_, which owns the descriptor
    std::uint32_t changes_ = 0;   // the multicast group; 0: not joined
    std::uint32_t failures_ = 0;  // the multicast group; 0: not joined
};

}  // namespace lvs::ipvs
