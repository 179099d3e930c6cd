// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-runner: the process that runs check scripts, trackers and notify scripts and watches files for lvsd.
// lvsd starts it with the link as file descriptor 3; it is of no use by itself. When the link closes, it kills its
// programs and exits.
//
//   lvsd-runner --parent PID
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <deque>

#include "lvsd/runner/io/jobs.hpp"
#include "lvsd/runtime/clock.hpp"
#include "lvsd/runtime/fd_link.hpp"

namespace {

using namespace lvs;
using namespace lvs::runner;

constexpr int kLink = 3;
constexpr Duration kHeartbeatInterval = std::chrono::seconds(1);
constexpr int kUnfinishedPauseMs = 20;  // between two reads of a file that is being written
// While programs run, the loop turns at least this often. If a turn takes much longer, the host stood still or was
// overloaded. That is not the fault of the programs.
constexpr std::chrono::milliseconds kTurn{100};
constexpr std::uint64_t kLinkTag = 1;
constexpr std::uint64_t kFilesTag = 2;
constexpr std::size_t kMaxMessage = std::size_t{96} * 1024;

class Process {
public:
    Result<void> open() {
        epoll_ = Fd(epoll_create1(EPOLL_CLOEXEC));
        if (!epoll_) return fail_errno(errno, "epoll_create1");
        jobs_.emplace(epoll_.get(), [this](std::uint32_t job, const CommandEnd& end) {
            send_to_daemon(wire::Ended{job, end});
        });
        const auto inotify = files_.open();
        if (!inotify) return std::unexpected(inotify.error());
        add(*inotify, EPOLLIN, kFilesTag);
        add(kLink, EPOLLIN, kLinkTag);
        send_to_daemon(wire::Hello{});
        return {};
    }

    void run() {
        for (auto last = monotonic_now(); !is_over_;) {
            poll();
            const auto now = monotonic_now();
            if (now - last > 2 * kTurn) jobs_->on_pause(last + kTurn, now);
            last = now;
            jobs_->on_deadlines(now);
            jobs_->update(now);
            if (now >= next_heartbeat_) beat(now);
        }
    }

private:
    void add(int fd, std::uint32_t events, std::uint64_t tag) const {
        epoll_event event{.events = events, .data = {}};
        event.data.u64 = tag;
        LVS_ASSERT(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) == 0);
    }

    void poll() {
        const auto longest = files_.read_unfinished() ? kUnfinishedPauseMs
                             : jobs_->running() != 0  ? kTurn.count()
                                                      : 1000;
        const auto next = std::min(next_heartbeat_, jobs_->next_deadline().value_or(next_heartbeat_));
        const auto wait = std::chrono::ceil<std::chrono::milliseconds>(next - monotonic_now()).count();
        std::array<epoll_event, 64> events;
        const int count = epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()),
                                     static_cast<int>(std::clamp<std::int64_t>(wait, 0, longest)));
        for (int i = 0; i < count; ++i) {
            const auto tag = events.at(static_cast<std::size_t>(i)).data.u64;
            if (tag == kFilesTag) files_.on_readable();
            if (tag == kLinkTag) on_link();
        }
    }

    void on_link() {
        flush();
        static std::array<std::uint8_t, kMaxMessage + 1> buffer;
        std::vector<Fd> nothing;
        for (;;) {
            const auto size = receive_message(kLink, buffer, nothing);
            if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
            if (size <= 0) {
                is_over_ = true;
                return;
            }
            const auto message = wire::decode_to_runner({buffer.data(), static_cast<std::size_t>(size)});
            if (!message) {
                is_over_ = true;
                return;
            }
            handle(*message);
        }
    }

    void handle(const wire::ToRunner& message) {
        if (const auto* start = std::get_if<wire::Start>(&message)) {
            if (validate(start->command))
                jobs_->start(start->job, start->command, monotonic_now());
            else
                send_to_daemon(wire::Ended{start->job, {.how = CommandEnd::How::not_started, .number = EINVAL}});
        } else if (const auto* kill = std::get_if<wire::Kill>(&message)) {
            jobs_->kill(kill->job);
        } else if (const auto* watch = std::get_if<wire::Watch>(&message)) {
            if (watch->path.starts_with('/')) files_.watch(watch->watch, watch->path);
        } else {
            files_.unwatch(std::get<wire::Unwatch>(message).watch);
        }
    }

    void beat(Time now) {
        next_heartbeat_ = now + kHeartbeatInterval;
        files_.rescan();
        if (unsent_.empty()) send_to_daemon(wire::Alive{});
    }

    // The queue is bounded by what the daemon has asked for.
    void send_to_daemon(const wire::FromRunner& message) {
        unsent_.push_back(wire::encode(message));
        flush();
    }

    void flush() {
        while (!unsent_.empty()) {
            if (send_message(kLink, unsent_.front()) < 0) {
                if (errno != EAGAIN && errno != ENOBUFS) is_over_ = true;
                break;
            }
            unsent_.pop_front();
        }
        if (const bool full = !unsent_.empty(); full != std::exchange(is_full_, full)) {
            epoll_event event{.events = EPOLLIN, .data = {}};
            if (full) event.events |= EPOLLOUT;
            event.data.u64 = kLinkTag;
            LVS_ASSERT(epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, kLink, &event) == 0);
        }
    }

    Fd epoll_;
    std::optional<Jobs> jobs_;
    Files files_{[this](std::uint32_t watch, const WatchedFile& file) { send_to_daemon(wire::FileRead{watch, file}); }};
    std::deque<wire::Bytes> unsent_;
    Time next_heartbeat_{};
    bool is_full_ = false;
    bool is_over_ = false;
};

bool is_link(int fd) {
    int type = 0;
    socklen_t size = sizeof type;
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_SEQPACKET;
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3 || std::string_view(argv[1]) != "--parent" || !is_link(kLink)) {
        std::fprintf(stderr, "lvsd-runner is started by lvsd, see lvsd(8)\n");
        return 2;
    }
    std::signal(SIGPIPE, SIG_IGN);
    // Orphaned processes of programs become children of this process, which reaps them.
    static_cast<void>(prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0));
    fcntl(kLink, F_SETFD, FD_CLOEXEC);
    Process process;
    if (const auto opened = process.open(); !opened) {
        std::fprintf(stderr, "lvsd-runner: %s\n", lvs::to_string(opened.error()).c_str());
        return 1;
    }
    process.run();
    return 0;
}
