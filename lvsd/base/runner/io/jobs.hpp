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

    // Starts the program; its timeout counts from `now`. `ended` gets the result later. If no process can be made or
    // watched, `ended` gets not_started from inside this call.
    void start(std::uint32_t job, const Command& command, Time now);

    // Sends SIGKILL to the job's process group, and ignores an unknown job. `ended` still gets its end.
    void kill(std::uint32_t job);

    // Reaps the programs that have ended, and the orphans that this process has inherited from them.
    // It calls `ended` for each program that is not reported yet, and never waits.
    void reap(Time now);

    // Postpones the deadlines, so that the time from `begin` to `end` does not count for any timeout.
    void on_pause(Time begin, Time end);

    // Kills the programs whose timeout is over. A detached one is only reported.
    void on_deadlines(Time now);

    // Returns when on_deadlines() is due next, or nothing if no program waits for its report.
    [[nodiscard]] std::optional<Time> next_deadline() const;

    // Returns the number of programs that are not reaped yet, also those that were already reported as timed out.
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

    // Opens inotify(7), and returns the descriptor, which stays this object's, or the errno. Call on_readable()
    // whenever it has input.
    [[nodiscard]] Result<int> open();

    // Watches `path` under `id`, in place of a former path. It reports the content or the error to `read` from inside
    // this call, unless the file has a writer and no complete line. Later it reports only changes.
    void watch(std::uint32_t id, const std::string& path);

    // Ends the watch, and ignores an unknown id.
    void unwatch(std::uint32_t id);

    // Reads the events of inotify, and reports each watched file whose content or error has changed.
    void on_readable();

    // Finds changes that inotify does not report: a new folder, a new target of a link, or a write without a close.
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

// Returns the text of the file, or an errno in WatchedFile::error: EINVAL if it is no regular file, EFBIG above
// kMaxFile, and EACCES after a refusal. Returns nothing if the file has a writer and no complete line yet. It waits for
// no pipe.
[[nodiscard]] std::optional<WatchedFile> read_small_file(const std::string& path);

}  // namespace lvs::runner
