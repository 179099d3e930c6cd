// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_checkers_io: runs checks against the network, tens of thousands on one core.
//
//   Driver    the checks, one timer each (next start while idle, deadline while running), one epoll set. Plain
//             epoll rather than Asio: a run that only connects costs socket, setsockopt, connect, epoll_ctl and
//             close, and nothing else.
//   Closer    (closer.hpp) ends the connections in order
//   Checker    (worker.hpp) the driver's link with the daemon
//
// A run has one absolute deadline, set when it starts. Probe::extra_time() can add a fixed time. Otherwise the
// deadline moves only if this process could not poll its
// sockets, because it got no processor time or was overloaded: a late check is better than a wrong one. If a run takes
// longer than the interval, the starts it missed are skipped. If this host cannot run a check (no file descriptor
// left), the health does not change, and the check runs again at its next time.
//
// Some sockets need privileges, so the daemon makes them. A check asks for its socket kAskAhead before its start, so
// that many requests share a message. If the socket has not come at the start, the run waits for it, at most for the
// check's timeout. Owner: the worker process. Thread: that of the loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "checkers/io/run.hpp"
#include "checkers/lag.hpp"
#include "checkers/watch.hpp"
#include "checkers/wire.hpp"
#include "lvsd/base/timer_queue.hpp"

namespace lvs::checkers {

class Driver {
public:
    struct Counters {
        std::uint64_t started = 0;
        std::uint64_t unchecked = 0;
        LagHistogram lag;
    };

    // on_change: the check's state or weight has changed. on_ask: the check needs a socket from the daemon, or the
    // result of its command or file. Answer with give(), refuse() or deliver(). Both callbacks may call only the
    // driver's queries. With `make_source` the driver runs the SQL checks, and without it all others.
    explicit Driver(std::function<void(CheckId)> on_change, std::function<void(CheckId)> on_ask = {},
                    MakeRunSource make_source = {});
    ~Driver();
    Driver(const Driver&) = delete;
    Driver& operator=(const Driver&) = delete;

    // Creates the epoll sets and the secret for the seeds. Call it first. Fails with the errno of a system call.
    [[nodiscard]] Result<void> open();

    // Adds a check or replaces the one with this id, which starts over. Asserts that the id is below wire::kMaxChecks.
    // Fails, and changes nothing, if the check is invalid or its kind belongs to the other type of worker.
    [[nodiscard]] Result<void> put(const CheckSpec& spec, Time now);

    // Removes a check, and ends its run without a verdict. It ignores an unknown id.
    void drop(CheckId id);

    // Starts a run at once. If a run is under way, the new one starts after it, because the old one began too early to
    // count. When the new run has ended, take_urgent() returns the id. It ignores an unknown id.
    void run_now(CheckId id, Time now);

    // Returns the checks whose run from run_now() has ended since the last call.
    [[nodiscard]] std::vector<CheckId> take_urgent() { return std::exchange(urgent_, {}); }

    // Answers on_ask with the socket for the next run. It closes a socket that the driver has not requested.
    void give(CheckId id, Fd socket, Time now);

    // Answers on_ask with an errno in place of the socket, so the run is unchecked. It does nothing without a request.
    void refuse(CheckId id, int error_number, Time now);

    // Ends the run of a command with the verdict on `end`. It does nothing if no such run is under way.
    void deliver(CheckId id, const runner::CommandEnd& end, Time now);

    // Judges the fact of a check of Transport::local at once, also without a request. It ignores any other id.
    void deliver(CheckId id, const runner::WatchedFile& file, Time now);

    // Makes poll() call `handler` with the events of `fd`: EPOLLIN, EPOLLOUT. The driver has only one such handler.
    // Fails with the errno of epoll_ctl(2).
    [[nodiscard]] Result<void> watch(int fd, std::uint32_t events, std::function<void(std::uint32_t)> handler);

    // Replaces the events for the descriptor of watch(). Asserts that epoll_ctl(2) succeeds.
    void change_watch(int fd, std::uint32_t events) const;

    // Waits for the next events and timers, at most until `until`, and handles them.
    void poll(Time until);

    // Drops all checks, and waits until their connections have ended: at most Closer::kLingerTime.
    void stop();

    [[nodiscard]] bool has(CheckId id) const { return find(id) != nullptr; }

    // Returns one more than the highest id that was ever put, or 0. It does not shrink after drop().
    [[nodiscard]] std::uint32_t slots() const { return static_cast<std::uint32_t>(checks_.size()); }

    // Returns the number of checks.
    [[nodiscard]] std::uint32_t configured() const { return configured_; }

    // Returns the number of runs under way.
    [[nodiscard]] std::uint32_t running() const { return running_; }

    // Returns the present health of a check, with the reason and the end of its last run. Asserts has(id).
    [[nodiscard]] Transition transition(CheckId id) const;

    // Returns the status if the check has run since the last call. Otherwise, and for an unknown id, it returns
    // nothing.
    [[nodiscard]] std::optional<Status> take_status(CheckId id);

    // Returns the counts since the last call.
    [[nodiscard]] Counters take_counters() { return std::exchange(counters_, {}); }

private:
    struct Check;
    [[nodiscard]] Check* find(CheckId id) const;
    [[nodiscard]] Result<PlanPtr> plan_of(const CheckSpec& spec);
    [[nodiscard]] Time first_start(const Check& check, Time now);
    void ask(Check& check, Time now);
    void start(Check& check, Time now, Fd made);
    void begin(Check& check, Time now);
    void finish(Check& check, Verdict verdict, Time now);
    void conclude(Check& check, Verdict verdict, Time now);
    void arm(Check& check, Time now);
    void record_poll(Time now);
    [[nodiscard]] Time deadline_of(Check& check, Time now) const;
    void hurry(Check& check, Time now);
    void carry_out(Check& check, Watch::Action action, Time now);
    void end_idle(Check& check, const Verdict& verdict, Time now);
    void on_event(std::uint64_t tag, std::uint32_t events);
    void on_timer(std::uint32_t slot, Time now);

    std::function<void(CheckId)> on_change_;
    std::function<void(CheckId)> on_ask_;
    MakeRunSource make_source_;
    std::function<void(std::uint32_t)> on_watched_;
    Fd epoll_;
    std::shared_ptr<Closer> closer_ = std::make_shared<Closer>();
    std::vector<std::unique_ptr<Check>> checks_;  // by id
    TimerQueue<Time> timers_;                     // by id
    std::map<std::pair<std::string, Params>, std::weak_ptr<const Plan>> plans_;
    std::size_t sweep_plans_at_ = 64;
    Time next_first_{};
    Time polled_{};           // when the sockets were last polled
    bool is_behind_ = false;  // that poll came too late
    Duration missed_{};       // the total time by which polls came too late
    std::uint32_t configured_ = 0;
    std::uint32_t running_ = 0;
    std::uint32_t run_number_ = 0;
    std::uint64_t secret_ = 0;  // the probes' seeds are derived from it
    Counters counters_;
    std::vector<CheckId> urgent_;
};

}  // namespace lvs::checkers
