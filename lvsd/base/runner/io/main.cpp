// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-runner: the process that runs check scripts, trackers and notify scripts and watches files for lvsd.
// lvsd starts it with the link as file descriptor 3; it is of no use by itself. When the link closes, it kills its
// programs and exits.
//
//   lvsd-runner --parent PID [--outside]
//   lvsd-runner --accept                     see outside.hpp
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <deque>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/base/runner/io/jobs.hpp"
#include "lvsd/base/runner/io/outside.hpp"

namespace {

using namespace lvs;
using namespace lvs::runner;

constexpr Duration kHeartbeatInterval = std::chrono::seconds(1);
constexpr std::chrono::milliseconds kUnfinishedPause{20};  // between two reads of a file that is being written
// While programs run, the loop turns at least this often. If a turn takes much longer, the host stood still or was
// overloaded. That is not the fault of the programs.
constexpr std::chrono::milliseconds kTurn{100};

class Process {
public:
    // Returns when the link closes.
    Result<void> run() {
        const auto inotify = files_.open();
        if (!inotify) return std::unexpected(inotify.error());
        if (auto watched = inotify_.borrow(*inotify); !watched) return watched;
        if (auto watched = link_watch_.borrow(kLinkFd); !watched) return watched;

        link_.send_hello();
        await_input(link_watch_, &Process::read_link);
        await_input(inotify_, &Process::read_files);
        turn();
        loop_.run();
        return {};
    }

private:
    void await_input(FdWatch& source, void (Process::*read)()) {
        source.await_readable([this, &source, read] {
            (this->*read)();
            turn();
            await_input(source, read);
        });
    }

    // Does the work that is due, and sets the timer.
    void turn() {
        const auto now = monotonic_now();
        if (now - last_turn_ > 2 * kTurn) jobs_.on_pause(last_turn_ + kTurn, now);
        last_turn_ = now;
        jobs_.reap(now);
        jobs_.on_deadlines(now);
        if (now >= next_heartbeat_) beat(now);

        auto next = std::min(next_heartbeat_, jobs_.next_deadline().value_or(next_heartbeat_));
        if (jobs_.running() != 0) next = std::min(next, now + kTurn);
        if (files_.read_unfinished()) next = std::min(next, now + kUnfinishedPause);
        timer_.start(next - monotonic_now(), [this] { turn(); });
    }

    void read_files() { files_.on_readable(); }

    void read_link() {
        while (const auto received = link_.receive())
            handle(received->command);
        if (link_.is_closed()) loop_.stop();
    }

    void handle(const wire::ToRunner& message) {
        if (const auto* start = std::get_if<wire::Start>(&message)) {
            if (validate(start->command))
                jobs_.start(start->job, start->command, monotonic_now());
            else
                send_to_daemon(wire::Ended{start->job, {.how = CommandEnd::How::not_started, .number = EINVAL}});
        } else if (const auto* kill = std::get_if<wire::Kill>(&message)) {
            jobs_.kill(kill->job);
        } else if (const auto* watch = std::get_if<wire::Watch>(&message)) {
            if (watch->path.starts_with('/')) files_.watch(watch->watch, watch->path);
        } else {
            files_.unwatch(std::get<wire::Unwatch>(message).watch);
        }
    }

    void beat(Time now) {
        next_heartbeat_ = now + kHeartbeatInterval;
        files_.rescan();
        if (unsent_.empty()) link_.send_heartbeat();
    }

    // The queue is bounded by what the daemon has asked for.
    void send_to_daemon(const wire::FromRunner& message) {
        unsent_.push_back(message);
        if (unsent_.size() == 1) flush();  // otherwise flush() waits for room already
    }

    void flush() {
        while (!unsent_.empty() && link_.send(unsent_.front()))
            unsent_.pop_front();

        if (link_.is_closed())
            loop_.stop();
        else if (!unsent_.empty())
            link_watch_.await_writable([this] { flush(); });
    }

    asio::io_context loop_{1};
    DaemonLink<wire::Protocol> link_;
    FdWatch link_watch_{loop_};
    Timer timer_{loop_};
    Jobs jobs_{loop_, [this](std::uint32_t job, const CommandEnd& end) { send_to_daemon(wire::Ended{job, end}); }};
    Files files_{[this](std::uint32_t watch, const WatchedFile& file) { send_to_daemon(wire::FileRead{watch, file}); }};
    FdWatch inotify_{loop_};
    std::deque<wire::FromRunner> unsent_;
    Time next_heartbeat_{};
    Time last_turn_ = monotonic_now();
};

Result<void> serve(bool accepts, bool is_outside) {
    const char* socket = std::getenv(kSocketVariable);
    if (is_outside && socket != nullptr) return pass_link(kLinkFd, socket);
    if (accepts) {
        if (auto accepted = accept_link(kLinkFd); !accepted) return accepted;
    }

    remove_daemon_variables();
    // Orphaned processes of programs become children of this process, which reaps them.
    static_cast<void>(prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0));
    fcntl(kLinkFd, F_SETFD, FD_CLOEXEC);
    return Process().run();
}

}  // namespace

int main(int argc, char** argv) {
    const bool accepts = argc == 2 && std::string_view(argv[1]) == "--accept";
    const bool is_outside = argc == 4 && std::string_view(argv[3]) == "--outside";
    const bool has_parent = (argc == 3 || is_outside) && std::string_view(argv[1]) == "--parent";
    if (!accepts && !(has_parent && has_daemon_link())) {
        std::fprintf(stderr, "lvsd-runner is started by lvsd, see lvsd(8)\n");
        return 2;
    }

    std::signal(SIGPIPE, SIG_IGN);
    if (const auto ran = serve(accepts, is_outside); !ran) {
        std::fprintf(stderr, "lvsd-runner: %s\n", lvs::to_string(ran.error()).c_str());
        return 1;
    }
    return 0;
}
