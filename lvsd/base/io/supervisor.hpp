// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps one child process running. It replaces the process when it ends
// (pidfd) or is silent for too long. The first replacement starts at once. If a process ends soon after its start, the
// next one starts after a delay: 100 ms at first, doubled each time up to 5 s.
//
// A process that is silent because it gets too little CPU time is kept for up to a minute. Each replacement of a silent
// process gets twice the timeout, also up to a minute.
//
// The daemon and the helper exchange datagrams over a SOCK_SEQPACKET pair, file descriptor 3 of the helper. Worker
// (worker.hpp) gives them types. Only the warden has bytes of its own, because two versions of lvsd exchange them.
//
// Thread: the loop's. stop() and the destructor close all descriptors, end the process
// and reap it. If a process does not end when it is killed, its replacement starts meanwhile, unless there are too
// many such processes.
#pragma once

#include <sys/types.h>

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs {

class Supervisor {
public:
    struct Program {
        std::string path;
        std::vector<std::string> arguments{};        // after --parent PID
        std::string name = "worker";                 // for the reason of on_lost
        Duration silence = std::chrono::seconds(3);  // initial timeout: a process without a message is replaced
        Duration grace{};                            // how long stop() waits between closing the link and SIGKILL
        // The share of the loop's time that its messages and their callbacks may take, from 1 to 100. Beyond that they
        // wait in the link. The unused share of the last second is available at once.
        int max_loop_percent = 100;
        // If it is not 0, stop() does not wait. The process gets this long to exit while the loop runs on, and the loop
        // reaps it. If the loop is destroyed earlier, the process gets the rest of `grace`.
        Duration linger{};
    };
    struct Callbacks {
        // Gets the first message. If on_hello or on_message returns an error, the process is replaced, and on_lost gets
        // the error as its reason.
        std::function<Result<void>(std::span<const std::uint8_t>)> on_hello;
        std::function<void()> on_ready;  // a new process is ready; it has no state yet
        std::function<Result<void>(std::span<const std::uint8_t>)> on_message;
        std::function<void(const std::string& reason)> on_lost;
    };

    Supervisor(asio::io_context& io, Program program, Callbacks callbacks);
    ~Supervisor();
    Supervisor(const Supervisor&) = delete;
    Supervisor& operator=(const Supervisor&) = delete;

    // Starts the process, and replaces it whenever it is lost. on_ready follows its hello. If it cannot be started,
    // on_lost is called from inside this function, and a retry follows. Do not call it while a process runs.
    void start();

    // Ends the process without a call of on_lost, and starts no other. It blocks for up to Program::grace, kills the
    // process, and waits up to a second more. With Program::linger, a ready process gets that long to exit, and nothing
    // blocks.
    void stop();

    // Stops the supervision, but lets the process live on. The process sees the end of its link.
    void detach();

    // Sends a message with its descriptors. Drops it while no process is ready; send the whole state in on_ready.
    // It never blocks: the message waits in a queue while the link is full.
    void send(std::vector<std::uint8_t> message, std::vector<Fd> fds = {});

    // Sends a message also to a process that is still starting. The link holds the message and its descriptors until
    // the process reads them, even if the daemon ends first.
    // While there is no process, the message is dropped.
    void send_early(std::vector<std::uint8_t> message, std::vector<Fd> fds);

    // Returns the number of messages that wait for room in the link.
    [[nodiscard]] std::size_t unsent() const { return unsent_.size(); }

    // Returns true from the accepted hello of the present process until its loss or stop().
    [[nodiscard]] bool is_ready() const { return ready_; }

    // True if three processes in a row could not start or ended early, until one has run for ten seconds.
    [[nodiscard]] bool is_failing() const;

    // Returns the PID of the present process, ready or not. It is absent before start(), after stop() or detach(), and
    // until a lost process is replaced.
    [[nodiscard]] std::optional<pid_t> pid() const;

private:
    struct Message {
        std::vector<std::uint8_t> bytes;
        std::vector<Fd> fds;
    };

    [[nodiscard]] Result<void> spawn();
    void wait_for_input();
    void on_end();
    void arm_watchdog();
    void on_watchdog(Time due);
    [[nodiscard]] bool is_starved(Duration over) const;
    void receive();
    void drain();
    void receive_within_share();
    [[nodiscard]] bool receive_one();
    [[nodiscard]] bool take(std::span<const std::uint8_t> message);
    void flush();
    void lose(std::string reason);
    void wait_for_grace();
    void dismiss();
    void kill_and_reap(Duration timeout);
    void reap();
    [[nodiscard]] Duration next_delay();

    Program program_;
    Callbacks callbacks_;
    asio::io_context& loop_;
    std::uint64_t generation_ = 0;  // counts processes, because a callback may end the current one
    FdWatch link_{loop_};
    FdWatch process_{loop_};  // pidfd
    Timer watchdog_{loop_};
    Timer restart_{loop_};
    Timer throttle_{loop_};
    Time throttled_until_{};  // until then the process has used up `max_loop_percent`
    std::deque<Message> unsent_;
    pid_t pid_ = 0;
    std::vector<pid_t> dying_;  // killed and not yet reaped
    Time spawned_{};
    Time last_seen_{};              // the last message, or the start
    Duration timeout_;              // how long the current process may be silent
    Duration worked_before_{};      // its CPU time at the first watchdog tick after `last_seen_`
    bool has_new_message_ = false;  // a message has arrived since the last watchdog tick
    unsigned early_deaths_ = 0;
    bool ready_ = false;
    bool link_ended_ = false;
};

}  // namespace lvs
