// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/io/worker.hpp"

#include <malloc.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/fd_link.hpp"

namespace lvs::checkers {

namespace {

constexpr Duration kHeartbeatInterval = std::chrono::seconds(1);
constexpr Duration kLookAtMemory = std::chrono::seconds(10);
constexpr std::size_t kMemoryAtHand = std::size_t{2} << 20;
constexpr Duration kAskTogether = std::chrono::milliseconds(10);
constexpr std::uint32_t kStatusesPerHeartbeat = 10'000;  // slots; 50,000 checks report every 5 s

bool is_link(int fd) {
    int type = 0;
    socklen_t size = sizeof type;
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) == 0 && type == SOCK_SEQPACKET;
}

}  // namespace

void run_worker(const char* name, int argc, char** argv, Result<void> (*serve)(const WorkerArguments&)) {
    const auto arguments = parse_worker_arguments(argc, argv);
    if (!arguments || !is_link(kWorkerLink)) {
        std::fprintf(stderr, "%s is started by lvsd, see lvsd(8)\n", name);
        _exit(2);
    }
    static_cast<void>(close_range(kWorkerLink + 1, ~0U, 0));
    const auto served = serve(*arguments);
    if (!served) std::fprintf(stderr, "%s: %s\n", name, lvs::to_string(served.error()).c_str());
    std::fflush(stderr);
    // Skips the destructors of static objects: they might make system calls that the sandbox forbids.
    _exit(served ? 0 : 1);
}

Worker::Worker(Fd link, MakeRunSource make_source)
    : link_(std::move(link)),
      driver_([this](CheckId id) { changes_[id] = driver_.transition(id); }, [this](CheckId id) { ask(id); },
              std::move(make_source)) {}

Result<void> Worker::open(std::uint32_t max_files) {
    if (auto opened = driver_.open(); !opened) return opened;
    if (auto watched = driver_.watch(link_.get(), EPOLLIN, [this](std::uint32_t events) { on_link(events); }); !watched)
        return watched;
    if (!send(wire::encode(wire::Hello{.max_files = max_files})))
        return fail(std::errc::not_connected, "worker: the daemon does not listen");
    return {};
}

Result<void> Worker::run() {
    while (!stopped_) {
        driver_.poll(asks_.empty() || link_full_ ? next_heartbeat_ : std::min(next_heartbeat_, asks_due_));
        std::ranges::copy(driver_.take_urgent(), std::back_inserter(urgent_));
        if (const auto now = monotonic_now(); now >= next_heartbeat_) send_heartbeat(now);
        send_pending();
    }
    if (error_) return std::unexpected(*error_);
    driver_.stop();
    return {};
}

void Worker::give_up(Error why) {
    error_ = std::move(why);
    stopped_ = true;
}

void Worker::on_link(std::uint32_t events) {
    if ((events & EPOLLOUT) != 0) link_full_ = false;
    if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) receive();
    if (!stopped_ && !link_full_) driver_.change_watch(link_.get(), EPOLLIN);
}

// One message per wakeup, so that a big configuration does not hold up runs under way.
void Worker::receive() {
    static std::array<std::uint8_t, wire::kMaxMessage + 1> buffer;
    std::vector<Fd> sockets;
    const auto size = receive_message(link_.get(), buffer, sockets);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (size <= 0) {
        stopped_ = true;
        return;
    }
    const auto message = wire::decode_to_worker({buffer.data(), static_cast<std::size_t>(size)});
    if (!message) return give_up(message.error());
    handle(*message, sockets);
}

void Worker::handle(const wire::ToWorker& message, std::vector<Fd>& sockets) {
    const auto now = monotonic_now();
    if (const auto* put = std::get_if<wire::Put>(&message)) {
        for (const auto& spec : put->checks) {
            changes_.erase(spec.id);
            if (auto added = driver_.put(spec, now); !added) return give_up(added.error());
        }
    } else if (const auto* drop = std::get_if<wire::Drop>(&message)) {
        for (const auto id : drop->ids) {
            changes_.erase(id);
            driver_.drop(id);
        }
    } else if (const auto* done = std::get_if<wire::CommandDone>(&message)) {
        driver_.deliver(done->id, done->end, now);
    } else if (const auto* holds = std::get_if<wire::FileHolds>(&message)) {
        driver_.deliver(holds->id, holds->file, now);
    } else if (const auto* urgent = std::get_if<wire::RunNow>(&message)) {
        for (const auto id : urgent->ids)
            driver_.run_now(id, now);
    } else {
        deliver_sockets(std::get<wire::Sockets>(message), sockets);
    }
}

void Worker::deliver_sockets(const wire::Sockets& message, std::vector<Fd>& sockets) {
    const auto now = monotonic_now();
    auto next = sockets.begin();
    for (const auto& answer : message.answers) {
        if (answer.error != 0) {
            driver_.refuse(answer.id, answer.error, now);
        } else if (next != sockets.end()) {
            driver_.give(answer.id, std::move(*next++), now);
        } else {  // the kernel dropped the socket, because this process has reached its limit of open files
            driver_.refuse(answer.id, EMFILE, now);
        }
    }
}

void Worker::ask(CheckId id) {
    if (asks_.empty()) asks_due_ = monotonic_now() + kAskTogether;
    asks_.push_back(id);
}

bool Worker::send_asks(Time now) {
    if (asks_.empty() || now < asks_due_) return true;
    const auto end = asks_.begin() + static_cast<std::ptrdiff_t>(std::min(asks_.size(), wire::kMaxAsks));
    if (!send(wire::encode(wire::Ask{{asks_.begin(), end}}))) return false;
    asks_.erase(asks_.begin(), end);
    return true;
}

void Worker::send_heartbeat(Time now) {
    next_heartbeat_ = now + kHeartbeatInterval;
    if (link_full_) return;  // the queued messages show the daemon that the worker is alive
    const auto counters = driver_.take_counters();
    const wire::Heartbeat heartbeat{.at = now,
                                    .lag_p50 = counters.lag.quantile(0.5),
                                    .lag_p99 = counters.lag.quantile(0.99),
                                    .lag_max = counters.lag.max(),
                                    .started = counters.started,
                                    .unchecked = counters.unchecked,
                                    .configured = driver_.configured(),
                                    .running = driver_.running(),
                                    .lag_counts = counters.lag.counts()};
    static_cast<void>(send(wire::encode(heartbeat)));
    trim_memory(now);
    statuses_due_ = std::min(kStatusesPerHeartbeat, driver_.slots());
}

// Many slow connections at once need much memory. free() returns only the top of the heap to the kernel, so
// malloc_trim() returns the rest.
void Worker::trim_memory(Time now) {
    if (now < next_trim_) return;
    next_trim_ = now + kLookAtMemory;
    if (mallinfo2().fordblks > kMemoryAtHand) malloc_trim(kMemoryAtHand / 2);
}

void Worker::send_pending() {
    if (link_full_ || stopped_) return;
    if (!changes_.empty() && !send_changes()) return;
    if (!send_asks(monotonic_now()) || !send_urgent()) return;
    if (statuses_due_ > 0) static_cast<void>(send_statuses());
}

bool Worker::send_changes() {
    wire::Batch<Transition> batch;
    auto end = changes_.begin();
    while (end != changes_.end() && batch.add(end->second))
        ++end;
    if (!send(batch.take())) return false;
    changes_.erase(changes_.begin(), end);
    return true;
}

// If a status cannot be sent, the check's next status follows a later heartbeat.
bool Worker::send_urgent() {
    wire::Batch<Status> batch;
    for (const auto id : std::exchange(urgent_, {}))
        if (const auto status = driver_.take_status(id); status && !batch.add(*status)) {
            if (!send(batch.take())) return false;
            LVS_ASSERT(batch.add(*status));
        }
    return batch.is_empty() || send(batch.take());
}

bool Worker::send_statuses() {
    wire::Batch<Status> batch;
    std::optional<Status> left_over;
    while (statuses_due_ > 0 && !left_over) {
        if (next_status_ >= driver_.slots()) next_status_ = 0;
        --statuses_due_;
        if (auto status = driver_.take_status(CheckId{next_status_++}); status && !batch.add(*status))
            left_over = std::move(status);
    }
    // If a status cannot be sent, the check's next status replaces it.
    if (!batch.is_empty() && !send(batch.take())) return false;
    return !left_over || (batch.add(*left_over) && send(batch.take()));
}

bool Worker::send(const wire::Bytes& message) {
    if (send_message(link_.get(), message) >= 0) return true;
    if (errno == EAGAIN || errno == ENOBUFS) {
        link_full_ = true;
        driver_.change_watch(link_.get(), EPOLLIN | EPOLLOUT);
        return false;
    }
    stopped_ = true;
    return false;
}

}  // namespace lvs::checkers
