// SPDX-License-Identifier: GPL-2.0-or-later
//
// A thread for calls that can block on a disk, a network file system or a name service. The loop goes on meanwhile.
//
//   worker.run([path] { return read_file(path); }, [](Result<std::string> text) { ... });
//
// The first function runs on the thread, the second on the loop with its result. Calls run one after another, in order.
// A call that never returns holds up the later ones of this object and nothing else: the destructor does not wait for
// it. So the first function must own everything it uses.
//
// Owner: any part of the daemon. Thread: run() and the destructor belong to the loop's thread. The loop must outlive
// this object. The thread starts with the first call.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "lvsd/base/io/asio.hpp"

namespace lvs {

class BlockingWorker {
public:
    explicit BlockingWorker(asio::io_context& loop);
    ~BlockingWorker();  // forgets the calls that wait; no second function runs afterwards
    BlockingWorker(const BlockingWorker&) = delete;
    BlockingWorker& operator=(const BlockingWorker&) = delete;

    // Queues `call` for the thread, and returns at once. Later the loop calls `done` with the result, unless this
    // object is gone by then. An exception from `call` ends the process.
    template <class Call, class Done>
    void run(Call call, Done done) {
        add([call = std::move(call), done = std::move(done)]() mutable -> std::function<void()> {
            return [result = std::make_shared<decltype(call())>(call()), done = std::move(done)]() mutable {
                done(std::move(*result));
            };
        });
    }

    // Waits until every call has returned, and returns false if `limit` passes first. Their `done` may still be due.
    [[nodiscard]] bool wait(std::chrono::nanoseconds limit) const;

private:
    using Job = std::function<std::function<void()>()>;
    struct Shared;
    void add(Job job);
    static void work(const std::shared_ptr<Shared>& shared);

    std::shared_ptr<Shared> shared_;
    bool is_started_ = false;
};

}  // namespace lvs
