// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/password_thread.hpp"

#include <crypt.h>

#include <memory>
#include <utility>

namespace lvs::proxy {

// The first system calls of a thread are not allowed in the sandbox, so this waits for them.
PasswordThread::PasswordThread() : thread_([this] { run(); }) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return has_started_; });
}

PasswordThread::~PasswordThread() {
    {
        const std::lock_guard lock(mutex_);
        must_end_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

void PasswordThread::start(const PasswordCheck& check) {
    const std::lock_guard lock(mutex_);
    check_ = check;
    changed_.notify_all();
}

std::optional<bool> PasswordThread::take_result() {
    const std::lock_guard lock(mutex_);
    return std::exchange(result_, std::nullopt);
}

void PasswordThread::run() {
    const auto scratch = std::make_unique<crypt_data>();
    std::unique_lock lock(mutex_);
    has_started_ = true;
    changed_.notify_all();
    for (;;) {
        changed_.wait(lock, [this] { return check_ || must_end_; });
        if (must_end_) return;
        const auto check = *check_;
        check_.reset();
        lock.unlock();
        const char* hash = crypt_rn(check.password.c_str(), check.hash.c_str(), scratch.get(), sizeof *scratch);
        lock.lock();
        result_ = hash != nullptr && is_same_secret(hash, check.hash);
    }
}

}  // namespace lvs::proxy
