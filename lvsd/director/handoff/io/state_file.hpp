// SPDX-License-Identifier: GPL-2.0-or-later
//
// The handoff in the state directory. Another thread replaces the whole file at once, so a crash or a full disk leaves
// either the old or the new one. If that fails, it writes a spare copy beside the private socket.
// A file that another program removes or changes counts as a failed write. Thread: the loop.
#pragma once

#include <array>
#include <functional>
#include <string>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/input.hpp"

namespace lvs::director {

// Applies Handoff::forget_commands() to the handoff in this state directory, if there is one. No lvsd may be using it.
// An unreadable file counts as none, so only the write can fail.
[[nodiscard]] Result<void> forget_commands(const std::string& directory);

class StateFile {
public:
    StateFile(asio::io_context& loop, std::string directory, const std::string& socket_path,
              std::function<void(Stored)> on_stored);

    // Reads the file and its spare copy, and returns the newest of these and `copies.warden`. It blocks, and never
    // fails: Recovered::damage names a file that is unreadable or damaged. Without any copy the handoff is empty.
    [[nodiscard]] Recovered recover_with(Copies copies);

    // Returns the bytes for Write::text, with this machine's boot and clock. It writes nothing.
    [[nodiscard]] std::string print(const Handoff& handoff);

    struct Write {
        std::uint64_t serial = 0;
        std::string text;
        bool allows_spare = true;
    };

    // Starts to replace the file, and later calls `on_stored` with the error, if any. While a write runs, only the
    // newest text waits; one that it displaces gets no call.
    void write(Write next);

private:
    using Stamp = std::array<std::int64_t, 4>;  // inode, size and time of change; all 0: there is no file
    [[nodiscard]] static Stamp stamp_of(const std::string& directory);
    void watch(std::uint64_t serial, Stamp stamp);

    std::string directory_, boot_id_, spare_;
    std::function<void(Stored)> on_stored_;
    HandoffPrinter printer_;
    BlockingWorker blocking_worker_;
    Timer timer_;
    bool is_writing_ = false;
    std::optional<Write> waiting_;
};

}  // namespace lvs::director
