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

namespace lvs::checkers {

namespace {

constexpr Duration kHeartbeatInterval = std::chrono::seconds(1);
constexpr Duration kLookAtMemory = std::chrono::seconds(10);
constexpr std::size_t kMemoryAtHand = std::size_t{2} << 20;
constexpr Duration kAskTogether = std::chrono::milliseconds(10);
constexpr std::uint32_t kStatusesPerHeartbeat = 10'000;  // slots; 50,000 checks report every 5 s

}  // namespace

Checker::Checker(MakeRunSource make_source)
    : driver_([this](CheckId id) { changes_[id] = driver_.transition(id); }, [this](CheckId id) { ask(id); },
              std::move(make_source)) {}

Result<void> Checker::open() {
    if (auto opened = driver_.open(); !opened) return opened;
    if (auto watched = driver_.watch(kLinkFd, EPOLLIN, [this](std::uint32_t events) { on_link(events); }); !watched)
        return watched;
    if (!link_.send_hello()) return fail(std::errc::not_connected, "worker: the daemon does not listen");
    return {};
}

Result<void> Checker::run() {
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

void Checker::give_up(Error why) {
    error_ = std::move(why);
    stopped_ = true;
}

void Checker::on_link(std::uint32_t events) {
    if ((events & EPOLLOUT) != 0) link_full_ = false;
    if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) receive();
    if (!stopped_ && !link_full_) driver_.change_watch(kLinkFd, EPOLLIN);
}

// One message per wakeup, so that a big configuration does not hold up runs under way.
void Checker::receive() {
    auto received = link_.receive();
    if (received) handle(received->command, received->fds);
    if (link_.is_closed()) stopped_ = true;
}

void Checker::handle(wire::ToWorker& message, std::vector<Fd>& sockets) {
    const auto now = monotonic_now();
    if (auto* put = std::get_if<wire::Put>(&message)) {
        put->link_files();
        for (const auto& spec : put->checks) {
            changes_.erase(spec.id);
            if (auto added = driver_.put(spec, now); !added) {
                give_up(added.error());
                return;
            }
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

void Checker::deliver_sockets(const wire::Sockets& message, std::vector<Fd>& sockets) {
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

void Checker::ask(CheckId id) {
    if (asks_.empty()) asks_due_ = monotonic_now() + kAskTogether;
    asks_.push_back(id);
}

bool Checker::send_asks(Time now) {
    if (asks_.empty() || now < asks_due_) return true;
    const auto end = asks_.begin() + static_cast<std::ptrdiff_t>(std::min(asks_.size(), wire::kMaxAsks));
    if (!send(wire::Ask{{asks_.begin(), end}})) return false;
    asks_.erase(asks_.begin(), end);
    return true;
}

void Checker::send_heartbeat(Time now) {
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
    static_cast<void>(send(heartbeat));

    trim_memory(now);
    statuses_due_ = std::min(kStatusesPerHeartbeat, driver_.slots());
}

// Many slow connections at once need much memory. free() returns only the top of the heap to the kernel, so
// malloc_trim() returns the rest.
void Checker::trim_memory(Time now) {
    if (now < next_trim_) return;
    next_trim_ = now + kLookAtMemory;
    if (mallinfo2().fordblks > kMemoryAtHand) malloc_trim(kMemoryAtHand / 2);
}

void Checker::send_pending() {
    if (link_full_ || stopped_) return;
    while (!changes_.empty())
        if (!send_changes()) return;
    if (!send_asks(monotonic_now()) || !send_urgent()) return;
    while (statuses_due_ > 0)
        if (!send_statuses()) return;
}

bool Checker::send_changes() {
    wire::Changes report;
    auto end = changes_.begin();
    for (; end != changes_.end() && report.transitions.size() < wire::kMaxReported; ++end)
        report.transitions.push_back(end->second);

    if (!send(std::move(report))) return false;
    changes_.erase(changes_.begin(), end);
    return true;
}

// If a status cannot be sent, the check's next status follows a later heartbeat.
bool Checker::send_urgent() {
    wire::Statuses report;
    for (const auto id : std::exchange(urgent_, {})) {
        if (auto status = driver_.take_status(id)) report.statuses.push_back(*std::move(status));
        if (report.statuses.size() < wire::kMaxReported) continue;

        if (!send(report)) return false;
        report.statuses.clear();
    }
    return report.statuses.empty() || send(std::move(report));
}

// If a status cannot be sent, the check's next status replaces it.
bool Checker::send_statuses() {
    wire::Statuses report;
    for (; statuses_due_ > 0 && report.statuses.size() < wire::kMaxReported; --statuses_due_) {
        if (next_status_ >= driver_.slots()) next_status_ = 0;
        if (auto status = driver_.take_status(CheckId{next_status_++})) report.statuses.push_back(*std::move(status));
    }
    return report.statuses.empty() || send(std::move(report));
}

bool Checker::send(const wire::FromWorker& report) {
    if (link_.send(report)) return true;

    if (link_.is_closed()) {
        stopped_ = true;
    } else {
        link_full_ = true;
        driver_.change_watch(kLinkFd, EPOLLIN | EPOLLOUT);
    }
    return false;
}

}  // namespace lvs::checkers
