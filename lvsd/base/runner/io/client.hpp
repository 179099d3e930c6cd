// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs programs for the daemon (check scripts, trackers, notify scripts) and watches small files, in a
// process of its own: forking, waiting for users' names and reading files never hold up the daemon's loop.
//
//   run(key, command, done)   runs the command as its user, with a timeout, without a shell
//
// Rules
//   - Commands of one key run one after another, in the order they were given; those of different keys at the
//     same time, at most Options::max_running, the rest waits in order. The timeout counts from the start.
//   - `done` is called exactly once, from the loop, never from inside run(); not after cancel() or stop().
//   - The program leads a process group and session of its own. At its deadline the whole group is killed
//     (SIGKILL). When the program ends, the other processes of its group are killed, too. A process that is to
//     stay must leave the group (setsid). Everything is reaped.
//   - Its standard input is /dev/null, its folder /, its environment PATH and what the command says. One KiB
//     of stdout and one of stderr come back: the first line and the end, with a mark at each cut.
//   - When no process, descriptor or memory is left, the command ends as not_started with that error; the next
//     one is tried again.
//   - The runner process starts with the first command or file. If it dies, its programs die with it and end as
//     `lost`. Its replacement runs the waiting commands and watches the files again.
//   - Command::is_sandboxed and is_detached make exceptions. Commands outside the sandbox have a second process
//     (outside.hpp), with its own queues and limits.
//   - At most Options::max_waiting commands wait; beyond that a command ends as not_started (ENOBUFS) at once.
//
//   watch(path, changed)      `changed` gets the file's content soon, and again whenever the file is written
//                             and closed, replaced, made or removed; within a second when a link on the path
//                             gets a new target. Local files only: a read that hangs blocks all scripts
//                             until the runner is replaced. A file that has a writer and no complete line is
//                             not reported.
//
// Owner: main. Thread: the loop's. Callbacks may call back into this object but not destroy it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "lvsd/base/io/supervisor.hpp"
#include "lvsd/base/runner/command.hpp"
#include "lvsd/base/runner/wire.hpp"

namespace lvs::runner {

class Runner {
public:
    struct Options {
        std::string program = "/usr/libexec/lvsd/lvsd-runner";
        std::size_t max_running = 64;
        std::size_t max_waiting = 10'000;
        Duration silence = std::chrono::seconds(5);
        bool is_outside = false;  // this is the runner for commands outside the sandbox
    };
    using Done = std::function<void(const CommandEnd&)>;
    using Changed = std::function<void(const WatchedFile&)>;
    enum class WatchId : std::uint32_t {};

    // on_process is called when the runner process is ready, or is lost (with the reason). It may be empty.
    Runner(asio::io_context& io, Options options,
           std::function<void(bool up, const std::string& reason)> on_process = {});
    ~Runner();
    Runner(const Runner&) = delete;
    Runner& operator=(const Runner&) = delete;

    void run(std::string_view key, Command command, Done done);
    // Drops the waiting commands of this key and kills the running one. Their `done` is not called.
    void cancel(std::string_view key);

    [[nodiscard]] WatchId watch(std::string path, Changed changed);
    void unwatch(WatchId id);

    // Kills everything, now.
    void stop();

    [[nodiscard]] std::size_t running() const { return running_.size() + (outside_ ? outside_->running() : 0); }
    [[nodiscard]] std::size_t waiting() const { return waiting_ + (outside_ ? outside_->waiting() : 0); }
    [[nodiscard]] std::optional<pid_t> pid() const { return process_.pid(); }

private:
    struct Task {
        Command command;
        Done done;
    };
    struct Line {  // the queue of one key
        std::deque<Task> tasks;
        bool is_running = false;  // a task of it is in running_
        bool is_queued = false;   // it is in turns_
    };
    struct Running {
        std::string key;
        Done done;
        bool blocks_line = true;
        std::unique_ptr<asio::steady_timer> patience{};  // for a detached command
    };
    struct Watched {
        std::string path;
        Changed changed;
    };

    void start_process();
    void queue_turn(const std::string& key, Line& line);
    void pump();
    [[nodiscard]] Runner& outside();
    void release_line(Running& running);
    void release_line_later(std::uint32_t job);
    [[nodiscard]] Result<void> on_message(std::span<const std::uint8_t> bytes);
    void on_ended(std::uint32_t job, const CommandEnd& end);
    void on_ready();
    void on_lost(const std::string& reason);
    void end_later(Done done, CommandEnd end);

    asio::io_context& io_;
    Options options_;
    std::function<void(bool, const std::string&)> on_process_;
    std::map<std::string, Line, std::less<>> lines_;
    std::deque<std::string> turns_;  // keys whose first task may start
    std::map<std::uint32_t, Running> running_;
    std::map<WatchId, Watched> watches_;
    std::size_t waiting_ = 0;
    std::uint32_t next_job_ = 1;
    std::uint32_t next_watch_ = 1;
    bool is_started_ = false;
    bool was_ready_ = false;         // the current runner process has been ready
    std::shared_ptr<Runner*> self_;  // handlers in flight hold it weakly
    Supervisor process_;
    std::unique_ptr<Runner> outside_;  // made when first needed
};

}  // namespace lvs::runner
