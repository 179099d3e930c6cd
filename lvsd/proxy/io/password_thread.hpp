// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs crypt(3) on a thread of its own, one password at a time, so that a slow hash delays no other request.
//
// Owner: the worker. Create it before install_seccomp(), which forbids new threads.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

#include "lvsd/proxy/http/basic_auth.hpp"

namespace lvs::proxy {

class PasswordThread {
public:
    PasswordThread();
    ~PasswordThread();
    PasswordThread(const PasswordThread&) = delete;
    PasswordThread& operator=(const PasswordThread&) = delete;

    // Begins a check. Call it only after the result of the previous one was taken.
    void start(const PasswordCheck& check);

    // Takes the result of the check, without waiting: true if the password is the one of the hash, and false also if
    // the hash cannot be computed. Returns nullopt if no result waits.
    [[nodiscard]] std::optional<bool> take_result();

private:
    void run();

    std::mutex mutex_;
    std::condition_variable changed_;
    std::optional<PasswordCheck> check_;
    std::optional<bool> result_;
    bool has_started_ = false, must_end_ = false;
    std::thread thread_;
};

}  // namespace lvs::proxy
