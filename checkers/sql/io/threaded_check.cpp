// SPDX-License-Identifier: GPL-2.0-or-later
//
// A check has at most one thread. If the server is slow, the run fails at its deadline, but the thread goes on, and
// later runs wait for it. So a stalled server collects neither connections nor logins that were broken off.
#include <fmt/core.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

#include "checkers/io/worker.hpp"
#include "checkers/sql/io/libraries.hpp"
#include "lvsd/base/io/authorities.hpp"
#include "lvsd/base/io/clock.hpp"

namespace lvs::checkers::sql {
namespace {

// Perhaps only this one connection hangs. MariaDB and MySQL block an address that breaks off many logins, so for them the
// time doubles while the server does not answer. A server that goes on answers the waiting connection at once.
constexpr Duration kFirstPatience = std::chrono::seconds(10), kLongestPatience = std::chrono::hours(1);

// A thread that outlasts the cut of its connection by this time is busy inside its library.
constexpr Duration kLongestAfterCut = std::chrono::seconds(10);

// Nothing else stops such a thread. lvsd starts another worker, and the checks keep their health.
[[noreturn]] void end_worker() {
    fmt::print(stderr, "lvsd-dbchecker: a client library does not return, so this process ends\n");
    ::_exit(1);
}

// A file in memory. libpq refuses a key that others may read.
class MemoryFile {
public:
    explicit MemoryFile(const std::string& text) : fd_(text.empty() ? -1 : memfd_create("pem", MFD_CLOEXEC)) {
        is_complete_ = text.empty() || (fchmod(fd_.get(), S_IRUSR) == 0 &&
                                        write(fd_.get(), text.data(), text.size()) == std::ssize(text));
    }
    [[nodiscard]] bool is_complete() const { return is_complete_; }
    [[nodiscard]] std::string path() const { return fd_ ? fmt::format("/proc/self/fd/{}", fd_.get()) : ""; }

private:
    Fd fd_;
    bool is_complete_ = false;
};

// Owners: the check, and its thread, which may outlive it.
struct SharedState {
    SharedState(const CheckSpec& spec, PlanPtr any_plan, std::shared_ptr<Closer> closer)
        : plan(std::static_pointer_cast<const SqlPlan>(std::move(any_plan))),
          is_postgres(spec.kind == postgres_kind().spec.kind),
          interruptible(spec.target, {spec.source, spec.proxy_protocol.value_or(model::ProxyProtocol::off)},
                        std::move(closer)),
          session(
              *plan, spec.timeout, [this] { return log_in(); },
              [this] { return try_mysql_login(plan->login, interruptible); }) {}

    Answer<ConnectionPtr> log_in() {
        const auto& login = plan->login;
        const MemoryFile ca(login.ca), certificate(login.certificate), key(login.key);
        if (!ca.is_complete() || !certificate.is_complete() || !key.is_complete())
            return failure(Failure::Kind::local, "no memory or descriptor left for the certificates");
        if (const auto route = interruptible.find_route(); !route) return std::unexpected(route.error());
        TlsPaths paths{ca.path(), certificate.path(), key.path()};
        // Without a named authority, Connector/C 3.4 sends a hash of the password to any self-signed server.
        if (login.tls == TlsMode::verified && login.ca.empty()) paths.ca = authorities_file().path;
        return is_postgres ? log_in_postgres(login, paths, interruptible) : log_in_mysql(login, paths, interruptible);
    }

    void work() {
        auto result = session.run(monotonic_now());
        const std::lock_guard lock(mutex);
        interruptible.release();
        verdict = std::move(result);
        is_working = false;
        if (wakeup) static_cast<void>(eventfd_write(wakeup.get(), 1));
    }

    const std::shared_ptr<const SqlPlan> plan;
    const bool is_postgres;
    InterruptibleSocket interruptible;
    Session session;  // only for the thread, while there is one

    std::mutex mutex;  // for the rest
    bool is_working = false;
    Verdict verdict;
    Fd wakeup;  // an eventfd, while a run waits
    Time began{};
    Duration patience = kFirstPatience;
    std::optional<Time> first_cut;  // when the present thread ran out of patience
};

class ThreadedRun final : public Run {
public:
    explicit ThreadedRun(std::shared_ptr<SharedState> state) : state_(std::move(state)) {}
    ~ThreadedRun() override {
        const std::lock_guard lock(state_->mutex);
        state_->wakeup = {};
    }

    std::optional<Verdict> open(const Endpoint& /*target*/, const Binding* /*binding*/, Fd /*made*/) override {
        const std::lock_guard lock(state_->mutex);
        state_->wakeup = Fd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
        if (!state_->wakeup) return Verdict::skipped("not checked: no file descriptor left");
        return advance();
    }

    [[nodiscard]] int descriptor(std::uint8_t /*part*/) const override { return state_->wakeup.get(); }

    std::optional<Verdict> on_event(std::uint8_t /*part*/, std::uint32_t /*epoll_events*/) override {
        const std::lock_guard lock(state_->mutex);
        return advance();
    }

    Verdict on_deadline(Duration timeout) override {
        const std::lock_guard lock(state_->mutex);
        if (has_thread_ && !state_->is_working) return state_->verdict;

        using enum InterruptibleSocket::State;
        const auto socket_state = state_->interruptible.state();
        if (socket_state == unused && has_thread_)
            return Verdict::skipped("not checked: this host has too little processor time");
        if (socket_state == connecting || socket_state == unacknowledged) {
            state_->interruptible.cut();
            return Verdict::bad("no connection in " + in_words(timeout), ServerCondition::gone);
        }

        const auto now = monotonic_now();
        if (state_->is_working && state_->first_cut && now - *state_->first_cut > kLongestAfterCut) end_worker();

        if (state_->is_working && now - state_->began > timeout + state_->patience) {
            if (!state_->first_cut) state_->first_cut = now;
            state_->interruptible.cut();
            if (!state_->is_postgres) state_->patience = std::min(2 * state_->patience, kLongestPatience);
        }
        return Verdict::bad("no response in " + in_words(timeout), ServerCondition::silent);
    }

private:
    // The verdict of an earlier run's thread is too old to count. The caller has the lock.
    std::optional<Verdict> advance() {
        if (state_->is_working) return std::nullopt;
        if (has_thread_) {
            state_->patience = kFirstPatience;
            return state_->verdict;
        }

        try {
            std::thread([state = state_] { state->work(); }).detach();
        } catch (const std::system_error&) {
            return Verdict::skipped("not checked: no thread left");
        }
        state_->is_working = true;
        has_thread_ = true;
        state_->began = monotonic_now();
        state_->first_cut.reset();
        return std::nullopt;
    }

    std::shared_ptr<SharedState> state_;
    bool has_thread_ = false;
};

class ThreadedCheck final : public RunSource {
public:
    ThreadedCheck(const CheckSpec& spec, PlanPtr plan, std::shared_ptr<Closer> closer)
        : state_(std::make_shared<SharedState>(spec, std::move(plan), std::move(closer))) {}
    ~ThreadedCheck() override { state_->interruptible.cut(); }
    std::unique_ptr<Run> start() override { return std::make_unique<ThreadedRun>(state_); }
    [[nodiscard]] int watched_socket() const override {
        const std::lock_guard lock(state_->mutex);
        return state_->is_working ? -1 : state_->session.watched_socket();
    }

private:
    std::shared_ptr<SharedState> state_;
};

}  // namespace

std::unique_ptr<RunSource> make_threaded_check(const CheckSpec& spec, PlanPtr plan, std::shared_ptr<Closer> closer) {
    return std::make_unique<ThreadedCheck>(spec, std::move(plan), std::move(closer));
}

}  // namespace lvs::checkers::sql
