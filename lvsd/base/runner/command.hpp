// SPDX-License-Identifier: GPL-2.0-or-later
//
// A program to run, and its result. These are plain values; client.hpp runs the program.
#pragma once

#include <string>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::runner {

struct Command {
    std::vector<std::string> argv{};         // argv[0] is an absolute path; no shell comes in between
    std::vector<std::string> environment{};  // "NAME=value"; besides them there is only PATH
    // A name, or several with commas in between: the first that exists. Names are looked up in the program's own
    // process, because a name service can take long.
    // Empty: this is a program of lvsd itself, and it runs as the user of lvsd.
    std::string user{};
    Duration timeout = std::chrono::seconds(10);  // then the whole process group is killed
    std::uint16_t max_output = 0;  // bytes of its standard output that are kept, if more than CommandEnd::kMaxTail
    // False: it runs outside the service's sandbox, also gets the daemon's environment, and its background jobs go on.
    bool is_sandboxed = true;
    // True: neither its timeout nor the end of the runner kills it. The next command of its key waits at most a second.
    bool is_detached = false;
    friend bool operator==(const Command&, const Command&) = default;
};

// Fails with invalid_argument if the program has no absolute path, if a word has a NUL, or if the command exceeds a
// limit of size or time.
[[nodiscard]] Result<void> validate(const Command& command);

struct CommandEnd {
    enum class How : std::uint8_t {
        exited,       // number: the exit status
        signalled,    // number: the signal
        timed_out,    // killed at its deadline, unless the number is kLeftRunning
        not_started,  // number: an errno
        refused,      // root does not run it, because another user can change it; `errors` has the refusal
        lost,         // the runner process died; the program's result is not known
    };
    static constexpr int kLeftRunning = 1;
    // Bytes kept of each output. A longer output keeps its first line, cut to half of this size, and then its end.
    static constexpr std::size_t kMaxTail = 1024;
    // Stands wherever bytes are missing. Never parse a line that has it.
    static constexpr std::string_view kCut = "[...]";

    How how = How::exited;
    int number = 0;
    Duration took{};
    std::string output{};
    std::string errors{};
    [[nodiscard]] bool is_success() const { return how == How::exited && number == 0; }

    // Returns true if the fault is lvsd's, so that the command has no result: the runner was lost or has refused, or no
    // process, descriptor or memory was left.
    [[nodiscard]] bool is_own_fault() const;

    friend bool operator==(const CommandEnd&, const CommandEnd&) = default;
};

// Returns the end of a sentence about the program: "exited with status 1", "was killed after 5 s", "could not be
// started: No such file or directory".
[[nodiscard]] std::string to_string(const CommandEnd& end);

// A small file as the runner read it. A file of more than kMaxFile bytes is an error (EFBIG).
struct WatchedFile {
    static constexpr std::size_t kMaxFile = 4096;
    int error = 0;  // errno; ENOENT: there is no such file
    std::string text;
    friend bool operator==(const WatchedFile&, const WatchedFile&) = default;
};

}  // namespace lvs::runner
