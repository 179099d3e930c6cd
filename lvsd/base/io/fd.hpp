// SPDX-License-Identifier: GPL-2.0-or-later
//
// A file descriptor with one owner. Header-only, so that processes without privileges need not link lvs_runtime.
#pragma once

#include <unistd.h>

#include <utility>

namespace lvs {

// Owns a file descriptor, and closes it in the end. An empty Fd has -1, and converts to false.
class Fd {
public:
    Fd() = default;
    explicit Fd(int fd) : fd_(fd) {}
    Fd(Fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
    Fd& operator=(Fd&& other) noexcept {
        reset(std::exchange(other.fd_, -1));
        return *this;
    }
    Fd(const Fd&) = delete;
    Fd& operator=(const Fd&) = delete;
    ~Fd() { reset(); }

    [[nodiscard]] int get() const { return fd_; }

    // Returns the descriptor without closing it, or -1 if there is none. This object is empty afterwards.
    [[nodiscard]] int release() { return std::exchange(fd_, -1); }

    [[nodiscard]] explicit operator bool() const { return fd_ >= 0; }

    // Closes the present descriptor, if there is one, and takes `fd`. It ignores an error of close(2).
    void reset(int fd = -1) {
        if (fd_ >= 0) ::close(fd_);
        fd_ = fd;
    }

private:
    int fd_ = -1;
};

}  // namespace lvs
