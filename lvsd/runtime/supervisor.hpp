// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps one helper process running: a checker worker or the script runner. It replaces the process when it ends
// (pidfd) or is silent for too long. The first replacement starts at once. If a process ends soon after its start, the
// next one starts after a delay: 100 ms at first, doubled each time up to 5 s.
//
// A process that is silent because others have the processor keeps running, up to a minute. Each replacement of a silent
// process gets twice the time, up to a minute as well.
//
// The daemon and the helper exchange datagrams over a SOCK_SEQPACKET pair, file descriptor 3 of the helper. The owner
// defines the messages.
//
// Owner: WorkerClient or Runner. Thread: the loop's. stop() and the destructor close all descriptors, end the process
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
#include "lvsd/runtime/asio.hpp"
#include "lvsd/runtime/fd.hpp"

namespace lvs {

class Supervisor {
public:
    struct Program {
        std::string path;
        std::vector<std::string> arguments{};        // after --parent PID
        std::string name = "worker";                 // in reasons
        Duration silence = std::chrono::seconds(3);  // without a message, after which it is replaced the first time
        Duration grace{};                            // at stop(), from the end of the link until it is killed
    };
    struct Callbacks {
        // The first message. An error, here and below, is told as the reason of the loss.
        std::function<Result<void>(std::span<const std::uint8_t>)> on_hello;
        std::function<void()> on_ready;  // a fresh process that knows nothing
        std::function<Result<void>(std::span<const std::uint8_t>)> on_message;
        std::function<void(const std::string& reason)> on_lost;
    };

    Supervisor(asio::io_context& io, Program program, Callbacks callbacks);
    ~Supervisor();
    Supervisor(const Supervisor&) = delete;
    Supervisor& operator=(const Supervisor&) = delete;

    void start();
    void stop();
    void let_go();  // as stop(), but the process lives on; it sees the end of its link
    // Dropped while no process is ready: on_ready tells when to send all. The descriptors go along.
    void send(std::vector<std::uint8_t> message, std::vector<Fd> fds = {});
    [[nodiscard]] std::size_t unsent() const { return unsent_.size(); }  // messages
    [[nodiscard]] bool is_ready() const { return ready_; }
    [[nodiscard]] std::optional<pid_t> pid() const;

private:
    struct Message {
        std::vector<std::uint8_t> bytes;
        std::vector<Fd> fds;
    };
    // Outlives the supervisor in handlers that Asio has yet to call; owners: the supervisor and those
    // handlers.
    struct Anchor {
        Supervisor* owner;
    };
    template <class Handler>
    auto guarded(Handler handler);

    [[nodiscard]] Result<void> spawn();
    void wait_for_input();
    void wait_for_end();
    void wait_for_room();
    void arm_watchdog();
    void on_watchdog(Time due);
    [[nodiscard]] bool is_starved(Duration over) const;
    void receive();
    void drain();
    [[nodiscard]] bool receive_one();
    [[nodiscard]] bool take(std::span<const std::uint8_t> message);
    void flush();
    void lose(std::string reason);
    void wait_for_grace();
    void await_end(Duration patience);
    void kill_and_reap(Duration patience);
    void reap();
    [[nodiscard]] Duration next_delay();

    Program program_;
    Callbacks callbacks_;
    std::shared_ptr<Anchor> anchor_;
    std::uint64_t generation_ = 0;  // of the process; handlers of an earlier one do nothing
    asio::posix::stream_descriptor link_;
    asio::posix::stream_descriptor process_;  // pidfd
    asio::steady_timer watchdog_;
    asio::steady_timer restart_;
    std::deque<Message> unsent_;
    pid_t pid_ = 0;
    std::vector<pid_t> dying_;  // killed and not yet reaped
    Time spawned_{};
    Time heard_{};                 // the last message, or the start
    Duration patience_;            // with the silence of this process
    Duration worked_before_{};     // its processor time at the first look after `heard_`
    bool is_heard_since_ = false;  // since the last look
    unsigned early_deaths_ = 0;
    bool ready_ = false;
    bool waiting_for_room_ = false;
    bool link_ended_ = false;
};

}  // namespace lvs
