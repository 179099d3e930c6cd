// SPDX-License-Identifier: GPL-2.0-or-later
//
// Looks for processes and routes, for the checks of Transport::local. Each kind has a thread, because a search can take
// long.
// Owner: a WorkerClient. Thread: the loop's.
#pragma once

#include <functional>
#include <memory>

#include "checkers/checkers.hpp"
#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::checkers {

struct HostThreads {
    explicit HostThreads(asio::io_context& loop) : processes(loop), routes(loop) {}
    BlockingWorker processes;
    BlockingWorker routes;
};

// The watch over one process or route. Make it with std::make_shared; no answer comes after its last owner has gone.
class HostFact : public std::enable_shared_from_this<HostFact> {
public:
    using Answer = std::function<void(const runner::WatchedFile&)>;

    // `threads` outlive this object. `answer` also comes unasked, when a process that was found ends.
    HostFact(asio::io_context& loop, HostThreads& threads, LocalFact fact, Answer answer);

    // Passes the fact to `answer`: at once for a process that was found and still runs, otherwise after a search.
    // Requests during a search share its answer. Its error is 0, ENOENT, or EIO if the routes cannot be read.
    void ask();

private:
    void search_process(const LocalProcess& process);
    void on_process(int pid, const std::string& why_not);
    void search_route(const LocalRoute& route);

    HostThreads& threads_;
    LocalFact fact_;
    Answer answer_;
    bool is_searching_ = false;
    FdWatch process_;  // its pidfd, while it runs
};

}  // namespace lvs::checkers
