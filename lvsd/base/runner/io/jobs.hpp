// SPDX-License-Identifier: GPL-2.0-or-later
//
// The work of the runner process: programs under way and files that are watched, on one event loop. The rules
// are in client.hpp. Owner: main.cpp, one thread. Nothing here waits.
#pragma once

#include <sys/types.h>

#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/base/runner/wire.hpp"

namespace lvs::runner {

class Jobs {
public:
    using Ended = std::function<void(std::uint32_t job, const CommandEnd&)>;
    Jobs(asio::io_context& loop, Ended ended);
    ~Jobs();
    Jobs(const Jobs&) = delete;
    Jobs& operator=(const Jobs&) = delete;

    void start(std::uint32_t job, const Command& command, Time now);
    void kill(std::uint32_t job);

    // Reaps the programs that have ended, and the orphans that this process has inherited from them.
    void reap(Time now);

    // The time between these two does not count for any deadline.
    void on_pause(Time begin, Time end);

    // Kills the programs whose timeout is over. A detached one is only reported.
    void on_deadlines(Time now);

    [[nodiscard]] std::optional<Time> next_deadline() const;
    [[nodiscard]] std::size_t running() const { return jobs_.size(); }

private:
    struct Job;
    [[nodiscard]] Result<void> launch(Job& job, const Command& command);
    void await_output(Job& job, FdWatch& pipe);
    void read_outputs(Job& job) const;
    void report(Job& job, CommandEnd::How how, int number, Time now);

    asio::io_context& loop_;
    Ended ended_;
    std::map<pid_t, std::unique_ptr<Job>> jobs_;
};

class Files {
public:
    using Read = std::function<void(std::uint32_t watch, const WatchedFile&)>;
    using FileNumber = std::pair<dev_t, ino_t>;  // zero, zero: there is none
    explicit Files(Read read) : read_(std::move(read)) {}

    // Returns the descriptor of inotify(7). Call on_readable() whenever it has input.
    [[nodiscard]] Result<int> open();

    void watch(std::uint32_t id, const std::string& path);
    void unwatch(std::uint32_t id);
    void on_readable();

    // Finds changes that inotify does not report: a missing folder has appeared, or a symbolic link has a new target.
    void rescan();

    // Reads the files again that were being written at the last read. Returns true if some still are.
    bool read_unfinished();

private:
    struct Entry {
        std::string path{};
        // The file after resolving all symbolic links.
        int folder_watch = -1;
        std::string name{};
        FileNumber number{};
        std::optional<WatchedFile> told{};
        bool is_unfinished = false;
    };
    void refresh(std::uint32_t id, Entry& entry);
    void follow(Entry& entry);
    void leave(int folder_watch);
    void report(std::uint32_t id, Entry& entry);

    Read read_;
    Fd inotify_;
    std::map<std::uint32_t, Entry> entries_;
};

// Never waits; anything but a regular file is an error. Absent: the file has a writer and no complete line yet.
[[nodiscard]] std::optional<WatchedFile> read_small_file(const std::string& path);

}  // namespace lvs::runner
