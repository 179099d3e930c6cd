// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/blocking_worker.hpp"

#include <pthread.h>

#include <condition_variable>
#include <csignal>
#include <deque>
#include <mutex>
#include <thread>

namespace lvs {

struct BlockingWorker::Shared {
    std::mutex mutex;
    std::condition_variable changed;
    std::deque<Job> jobs;
    bool is_busy = false;
    asio::io_context* loop = nullptr;  // null: the owner is gone
};

BlockingWorker::BlockingWorker(asio::io_context& loop) : shared_(std::make_shared<Shared>()) {
    shared_->loop = &loop;
}

BlockingWorker::~BlockingWorker() {
    const std::scoped_lock lock(shared_->mutex);
    shared_->loop = nullptr;
    shared_->jobs.clear();
    shared_->changed.notify_all();
}

// Signals are for the loop's thread: the new thread begins with all of them blocked.
void BlockingWorker::add(Job job) {
    {
        const std::scoped_lock lock(shared_->mutex);
        shared_->jobs.push_back(std::move(job));
        shared_->changed.notify_all();
    }
    if (is_started_) return;
    is_started_ = true;

    sigset_t all, before;
    sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    std::thread([shared = shared_] { work(shared); }).detach();
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

bool BlockingWorker::wait(std::chrono::nanoseconds limit) const {
    std::unique_lock lock(shared_->mutex);
    return shared_->changed.wait_for(lock, limit, [this] { return shared_->jobs.empty() && !shared_->is_busy; });
}

void BlockingWorker::work(const std::shared_ptr<Shared>& shared) {
    ::pthread_setname_np(::pthread_self(), "aside");
    std::unique_lock lock(shared->mutex);
    while (true) {
        shared->changed.wait(lock, [&] { return shared->loop == nullptr || !shared->jobs.empty(); });
        if (shared->loop == nullptr) return;

        auto job = std::move(shared->jobs.front());
        shared->jobs.pop_front();
        shared->is_busy = true;
        lock.unlock();
        auto done = job();
        job = {};
        lock.lock();
        shared->is_busy = false;

        // Under the lock, so that the owner and the loop are still there. The posted function checks first
        // whether the owner still wants the result.
        if (shared->loop != nullptr)
            asio::post(*shared->loop, [weak = std::weak_ptr(shared), done = std::move(done)] {
                const auto still = weak.lock();
                if (still && still->loop != nullptr) done();
            });
        shared->changed.notify_all();
    }
}

}  // namespace lvs
