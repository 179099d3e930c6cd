// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/init.hpp"

#include <fmt/core.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <optional>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs {
namespace {

constexpr int kSignOfLife = SIGURG;
constexpr int kSecondsToStart = 30, kSecondsOfSilence = 10, kSecondsToStop = 20;
constexpr int kMaxCrashes = 5;  // in a row, each within kSteadyRun of its start
constexpr Duration kSteadyRun = std::chrono::minutes(1);

pid_t init_pid = 0;  // set only in the daemon

struct DaemonEnd {
    int status = 0;  // as from waitpid()
    bool wants_stop = false, wants_restart = false;
};

// Returns the status of `daemon` if it was among the ended children.
std::optional<int> reap_children(pid_t daemon) {
    std::optional<int> daemon_status;
    for (;;) {
        int status = 0;
        const pid_t ended = ::waitpid(-1, &status, WNOHANG);
        if (ended <= 0) return daemon_status;
        if (ended == daemon) daemon_status = status;
    }
}

// It counts the seconds in which it ran itself, so a paused container does not look like a daemon that hangs.
DaemonEnd await_daemon(pid_t daemon, const sigset_t& signals) {
    DaemonEnd end;
    int seconds_left = kSecondsToStart;
    const bool had_terminal = ::isatty(STDERR_FILENO) != 0;
    for (auto counted = monotonic_now();;) {
        const timespec second{.tv_sec = 1, .tv_nsec = 0};
        int number = ::sigtimedwait(&signals, nullptr, &second);

        // SIGHUP asks for a reload, unless the user has closed the terminal.
        if (number == SIGHUP && had_terminal && ::isatty(STDERR_FILENO) == 0) number = SIGTERM;

        const bool is_stop = number == SIGTERM || number == SIGINT;
        if (is_stop) end.wants_stop = true;
        if (number == SIGUSR2) end.wants_restart = true;
        if (is_stop || number == SIGUSR2) seconds_left = kSecondsToStop;
        if (number == kSignOfLife && !end.wants_stop) seconds_left = kSecondsOfSilence;
        if (number > 0 && number != SIGCHLD && number != kSignOfLife) ::kill(daemon, number);

        if (const auto status = reap_children(daemon)) {
            end.status = *status;
            return end;
        }

        if (monotonic_now() - counted < std::chrono::seconds(1)) continue;
        counted = monotonic_now();
        --seconds_left;
        if (seconds_left != 0) continue;
        ::kill(daemon, SIGKILL);
        log(Level::error, ev::stop, "lvsd hangs, so its parent kills it");
    }
}

int become_daemon(const Supervised& daemon, const sigset_t& signals) {
    init_pid = ::getppid();
    ::prctl(PR_SET_NAME, "lvsd");
    ::prctl(PR_SET_PDEATHSIG, SIGTERM);
    ::sigprocmask(SIG_UNBLOCK, &signals, nullptr);
    return daemon.run();
}

}  // namespace

int run_init(const Supervised& daemon) {
    sigset_t signals;
    ::sigemptyset(&signals);
    for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2, SIGCHLD, kSignOfLife})
        ::sigaddset(&signals, number);
    ::sigprocmask(SIG_BLOCK, &signals, nullptr);
    (void)std::signal(SIGCHLD, SIG_DFL);
    ::prctl(PR_SET_NAME, "lvsd-init");
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);

    bool has_stopped = false;
    for (int crashes = 0; crashes < kMaxCrashes;) {
        const auto started = monotonic_now();
        const pid_t child = ::fork();
        if (child == 0) return become_daemon(daemon, signals);
        if (child < 0) {
            log(Level::error, ev::start, fmt::format("cannot start lvsd: {}", std::strerror(errno)));
            break;
        }

        const auto end = await_daemon(child, signals);
        if (end.status == 0 && !end.wants_stop && (end.wants_restart || daemon.awaits_restart())) continue;
        has_stopped = end.status == 0;
        if (end.wants_stop || WIFEXITED(end.status)) break;

        crashes = monotonic_now() - started < kSteadyRun ? crashes + 1 : 1;
        log(Level::error, ev::stop,
            fmt::format("lvsd was killed by signal {}; {}", WTERMSIG(end.status),
                        crashes < kMaxCrashes ? "it starts again" : "it has crashed too often, and stays stopped"));
    }

    if (!has_stopped || daemon.awaits_restart()) daemon.clean_up();
    return has_stopped ? 0 : 1;
}

bool has_init() {
    return init_pid != 0;
}

void send_sign_of_life() {
    if (has_init()) ::kill(init_pid, kSignOfLife);
}

}  // namespace lvs
