// SPDX-License-Identifier: GPL-2.0-or-later
//
// Requests over one netlink socket on the loop. Private to lvs_ipvs_io.
//
// The kernel carries out a netlink request inside the write and queues its answer, so there is no need to wait between
// requests. Up to `window` requests go out in one write, and then all answers are read. The window limits the queued
// answers (a full queue drops answers) and the time for which the loop is blocked. A socket runs one dump at a time.
// The next dump starts without a return to the event loop.
//
// If an answer does not come by the deadline (a lost acknowledgement, a hanging module), all requests in flight fail.
// The socket is then replaced, so that a late answer cannot be mistaken for that of another request.
//
// Thread: the loop. A request's handlers run from the loop, never inside send().
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "ipvs/io/codec.hpp"
#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::ipvs {

struct Request {
    std::function<void(std::uint32_t sequence, codec::Bytes& out)> encode;
    std::function<void(const codec::Message&)> on_message = {};  // for data; valid only during the call
    std::function<void(Result<void>)> on_done = {};              // exactly once, unless closed before
    bool is_dump = false;
};

// Session owns it by a shared pointer, so that it stays alive while one of its handlers runs.
class Transport : public std::enable_shared_from_this<Transport> {
public:
    struct Options {
        Duration timeout = std::chrono::seconds(5);
        std::size_t window = 64;
        std::function<Result<int>()> open;  // for tests: a socket in place of the kernel's
    };
    Transport(asio::io_context& loop, Options options);
    ~Transport() { close_socket(); }

    // Queues a request, and opens the socket when it is needed. Every error comes later in Request::on_done: the
    // kernel's errno, timed_out, or interrupted for an inconsistent dump. After close() nothing is sent or reported.
    void send(Request request);

    void close();  // drops all requests; no handler runs afterwards

    // Returns how many requests may be in flight at a time.
    [[nodiscard]] std::size_t window() const { return options_.window; }

private:
    struct InFlight {
        Request request;
        std::chrono::steady_clock::time_point deadline;
        bool interrupted = false;
    };
    void schedule_pump();
    void pump();
    [[nodiscard]] bool ensure_open();
    void close_socket();
    void flush();
    [[nodiscard]] std::size_t take_from_queue(codec::Bytes& out);
    [[nodiscard]] std::size_t drain();
    [[nodiscard]] std::optional<netlink::View> receive();  // nothing: no data now
    void handle(const codec::Message& message);
    void finish(std::uint32_t sequence, Result<void> result);
    void reset(const Error& error);
    void await_input();
    void await_deadline();
    void on_deadline();

    asio::io_context& loop_;
    Options options_;
    netlink::Socket netlink_;
    FdWatch socket_;  // waits for netlink_, which owns the descriptor
    Timer timer_;
    std::deque<Request> queue_;
    std::map<std::uint32_t, InFlight> in_flight_;  // by sequence number, so oldest first
    std::uint32_t next_sequence_ = 1;
    bool pump_scheduled_ = false;
    bool closed_ = false;
};

// The options of a socket for requests to IPVS.
[[nodiscard]] netlink::Options request_options();

}  // namespace lvs::ipvs
