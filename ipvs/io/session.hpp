// SPDX-License-Identifier: GPL-2.0-or-later
//
// The parts that all operations of one Kernel share: the transport, the numbers of the netlink families "IPVS" and,
// with our module, "LVSD_IPVS", the socket for reports of changes, and the queue of operations. Private to lvs_ipvs_io.
// Thread: the loop.
#pragma once

#include <deque>
#include <functional>
#include <memory>

#include "ipvs/io/transport.hpp"
#include "ipvs/io/watch.hpp"

namespace lvs::ipvs {

using FailuresHandler = std::function<void(const std::vector<FailureReport>&)>;
using DoneHandler = std::function<void(const Result<void>&)>;
using MessageHandler = std::function<void(const codec::Message&)>;
using Encoder = std::function<void(const codec::Header&, codec::Bytes&)>;

// Two owners: Kernel, and handlers in flight, which hold it weakly.
class Session : public std::enable_shared_from_this<Session> {
public:
    // run() is called when the operation is first in the queue. It must lead to exactly one call of Session::next().
    struct Operation {
        virtual ~Operation() = default;
        virtual void run() = 0;
    };

    Session(asio::io_context& loop, Transport::Options options, bool load_module, Watch::Open open_watch);

    // Appends an operation. It runs later from the loop, after the earlier ones. After close() it is silently dropped.
    void enqueue(std::shared_ptr<Operation> operation);

    // Removes the running operation from the queue, and starts the next one from the loop.
    void next();

    // Closes both sockets, and drops all operations and requests without calling their handlers.
    void close();

    // Finds the numbers of the families, and then calls `then`. If they are known, it does so at once. `then` gets
    // protocol_not_supported if the kernel has no IPVS, or the error of the request.
    void with_family(DoneHandler then);

    // Makes the next with_family() ask the kernel for the numbers again.
    void forget_family() { is_resolved_ = false; }

    // Valid after with_family(). True if the kernel has our module.
    [[nodiscard]] bool has_extension() const { return extension_.id != 0; }

    // Sets the handler for changes of the table, including our own. Only our module reports them.
    void watch(ChangesHandler handler) { on_changes_ = std::move(handler); }

    // Sets the handler for servers that fail connections. Only our module reports them.
    void watch_failures(FailuresHandler handler) { on_failures_ = std::move(handler); }

    // Subscribes to the changes of the table. It does nothing without our module, or if it listens already.
    void listen();

    // Unsubscribes from the changes while lvsd makes many itself. Reports of failures still come.
    void stop_listening();

    // These two send a request to the family "IPVS" and to "LVSD_IPVS". `on_message` may be empty. `on_done` gets the
    // success or the error later, after the last message.
    void ask(Encoder encode, MessageHandler on_message, DoneHandler on_done, bool is_dump = false);
    void ask_extension(Encoder encode, MessageHandler on_message, DoneHandler on_done, bool is_dump = false);

    // Returns how many requests may be in flight at a time.
    [[nodiscard]] std::size_t window() const { return transport_->window(); }

private:
    void ask_family(std::function<std::uint16_t()> number, Encoder encode, MessageHandler on_message,
                    DoneHandler on_done, bool is_dump);
    void start_front();
    void resolve(DoneHandler then);
    void resolve_extension(const DoneHandler& then);
    void on_news(const News& news);
    void on_resolved(const Result<void>& result, const DoneHandler& then);
    void try_modprobe(const DoneHandler& then);

    asio::io_context& loop_;
    bool load_module_;
    std::shared_ptr<Transport> transport_;
    std::deque<std::shared_ptr<Operation>> operations_;  // the first one runs
    // False until the numbers of the families are known, and after forget_family(). family_ then keeps its last number:
    // the kernel would acknowledge a request to family 0 and do nothing.
    bool is_resolved_ = false;
    std::uint16_t family_ = 0;
    codec::GenericFamily extension_;  // id 0: the module is not ours
    std::shared_ptr<Watch> watch_;
    ChangesHandler on_changes_;
    FailuresHandler on_failures_;
    bool tried_modprobe_ = false;
    bool closed_ = false;
};

// Adds context and advice for the operator to an error of the kernel.
[[nodiscard]] Error explain(const Error& error);
[[nodiscard]] Error explain(const Command& command, const Error& error);

// Runs `modprobe -q NAME` and calls `done` from the loop when it has ended, even if it failed.
void run_modprobe(asio::io_context& loop, const char* name, std::function<void()> done);

}  // namespace lvs::ipvs
