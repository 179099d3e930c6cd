// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs programs for the daemon, and watches small files. Other processes do that, so forking, waiting for users' names
// and reading files never hold up the daemon's loop. The daemon has one Runner.
//
//   run(key, command, done)   runs the command as its user, with a timeout, without a shell
//
// Rules
//   - Commands of one key run one after another, in the order they were given. Different keys run at the same
//     time. The timeout counts from the start.
//   - Each Purpose has places of its own: Options::max_running commands run, and Options::max_waiting wait in order.
//     Beyond that a command ends at once as not_started (ENOBUFS). So slow checks delay no tracker and no claim.
//   - `done` is called exactly once, from the loop, never from inside run(); not after cancel() or stop().
//   - The program leads a process group and session of its own. At its deadline the whole group is killed
//     (SIGKILL). When the program ends, the other processes of its group are killed, too. A process that is to
//     stay must leave the group (setsid). Everything is reaped.
//   - Its standard input is /dev/null, its folder /, its environment PATH and what the command says. One KiB
//     of stdout and one of stderr come back: the first line and the end, with a mark at each cut.
//   - When no process, descriptor or memory is left, the command ends as not_started with that error; the next
//     one is tried again.
//   - lvsd-runner starts with the first command. If it dies, its programs die with it and end as `lost`. Its
//     replacement runs the waiting commands.
//   - Command::is_sandboxed and is_detached make exceptions. Commands outside the sandbox have a second process
//     (outside.hpp), with its own places.
//
//   watch(path, changed)      `changed` gets the file's content soon, and again whenever the file is written
//                             and closed, replaced, made or removed; within a second when a link on the path
//                             gets a new target. A file that has a writer and no complete line is not reported.
//                             Files have a process of their own, so a read that hangs delays no command.
//
// Thread: the loop's. Callbacks may call back into this object but not destroy it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/io/worker.hpp"
#include "lvsd/base/runner/command.hpp"
#include "lvsd/base/runner/wire.hpp"

namespace lvs::runner {

enum class Purpose : std::uint8_t { check, tracker, claim, notify };

struct Key {
    Purpose purpose = Purpose::check;
    std::string name;
    friend auto operator<=>(const Key&, const Key&) = default;
};

class Runner {
public:
    struct Options {
        std::string program = "/usr/libexec/lvsd/lvsd-runner";
        std::size_t max_running = 64;
        std::size_t max_waiting = 10'000;
        std::size_t max_waiting_notify = 1024;  // in its place; news that wait longer are of no use
        Duration silence = std::chrono::seconds(5);
        bool is_outside = false;  // this is the runner for commands outside the sandbox
    };
    using Done = std::function<void(const CommandEnd&)>;
    using Changed = std::function<void(const WatchedFile&)>;
    enum class WatchId : std::uint32_t {};

    // on_process is called when a runner process is ready, or is lost (with the reason). It may be empty.
    Runner(asio::io_context& io, Options options,
           std::function<void(bool up, const std::string& reason)> on_process = {});
    ~Runner();
    Runner(const Runner&) = delete;
    Runner& operator=(const Runner&) = delete;

    // Queues the command behind the others of its key, and returns at once. Later the loop calls `done` once, with the
    // result or the failure. An invalid command ends as not_started with EINVAL; one beyond a full queue with ENOBUFS.
    void run(const Key& key, Command command, Done done);

    // Drops the waiting commands of this key, or of all keys of this purpose, and kills the running ones.
    // Their `done` is never called.
    void cancel(const Key& key);

    void cancel(Purpose purpose);

    // Watches the file until unwatch(). The loop calls `changed` with its content soon, and again after each change. A
    // missing or unreadable file is reported in WatchedFile::error.
    [[nodiscard]] WatchId watch(std::string path, Changed changed);

    // Ends the watch, so that its callback is not called again. It ignores an unknown id.
    void unwatch(WatchId id);

    // Ends the runner processes and their programs, except detached ones. Drops all commands and watches without a
    // callback.
    void stop();

    // Both return a number of commands. A cancelled one runs until it has ended.
    [[nodiscard]] std::size_t running(Purpose purpose) const;
    [[nodiscard]] std::size_t waiting(Purpose purpose) const;

    // Both return a PID: that of the process for sandboxed commands, and that of the process for files. They return
    // nothing while that process does not run. Each one starts with its first use.
    [[nodiscard]] std::optional<pid_t> pid() const { return commands_.pid(); }
    [[nodiscard]] std::optional<pid_t> files_pid() const { return files_.pid(); }

private:
    struct Task {
        Command command;
        Done done;
    };
    struct Queue {  // the commands of one key
        std::deque<Task> tasks;
        bool is_running = false;  // one of its tasks is in running_
        bool has_turn = false;    // the key is in Places::turns
    };
    struct Places {             // the commands of one purpose
        std::deque<Key> turns;  // keys whose first task may start
        std::size_t running = 0;
        std::size_t waiting = 0;
    };
    struct Running {
        Key key;
        Done done;  // empty: it was cancelled
        bool blocks_queue = true;
        std::unique_ptr<Timer> patience{};  // for a detached command
    };
    struct Watched {
        std::string path;
        Changed changed;
    };

    void give_turn(const Key& key, Queue& queue);
    void pump();
    void start_next(Places& places);
    [[nodiscard]] Runner& outside();
    void release_queue(Running& running);
    [[nodiscard]] Result<void> on_report(const wire::FromRunner& report);
    void on_ended(std::uint32_t job, const CommandEnd& end);
    void on_ready();
    void on_lost(const std::string& reason);
    void on_files_ready();
    void end_later(Key key, Done done, CommandEnd end);

    asio::io_context& io_;
    Options options_;
    std::function<void(bool, const std::string&)> on_process_;

    std::map<Key, Queue> queues_;
    std::map<Purpose, Places> places_;
    std::map<std::uint32_t, Running> running_;  // by job
    std::uint32_t next_job_ = 1;
    std::deque<std::pair<Key, std::function<void()>>> ended_;  // their `done` is still to be called
    Timer end_timer_{io_};
    Worker<wire::Protocol> commands_;
    bool is_started_ = false;
    bool was_ready_ = false;           // the current process has been ready
    std::unique_ptr<Runner> outside_;  // made when first needed

    std::map<WatchId, Watched> watches_;
    std::uint32_t next_watch_ = 1;
    Worker<wire::Protocol> files_;
    bool watches_files_ = false;  // that process has been started
};

}  // namespace lvs::runner
