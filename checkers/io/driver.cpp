// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/io/driver.hpp"

#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "checkers/kind.hpp"
#include "checkers/reason.hpp"
#include "lvsd/base/hash.hpp"
#include "lvsd/base/io/clock.hpp"

namespace lvs::checkers {

namespace {

constexpr std::uint64_t kWatchedTag = ~std::uint64_t{0};
constexpr std::uint64_t kCloserTag = kWatchedTag - 1;
constexpr int kStartsPerPoll = 64;  // then poll() reads answers again

// First runs are this far apart, so that a big configuration does not start as one burst.
constexpr Duration kFirstGap = std::chrono::microseconds(100);

constexpr Duration kAskAhead = std::chrono::milliseconds(50);

// If the IPVS entry for a check with `via` does not exist yet, the check asks again after a quarter of its interval,
// but not sooner than this.
constexpr Duration kAskAgain = std::chrono::milliseconds(100);

// While runs are under way, the driver polls its sockets at least this often. If a poll comes much later, this process
// had no processor time or was overloaded. That delay does not count against the servers.
constexpr Duration kPollInterval = std::chrono::milliseconds(50);
// How often one run can get more time because data arrived during such a delay. Without this limit, a server that sends
// a byte now and then would never miss its deadline.
constexpr int kMaxGraces = 4;
// A run that lasts this many times its timeout ends as unchecked.
constexpr int kMaxExtensions = 30;

// The part of a pause between two polls that does not count for a deadline.
Duration missed_in(Duration pause) {
    return pause > 2 * kPollInterval ? pause - kPollInterval : Duration::zero();
}

// The tag of an epoll event has 32 bits for the run, 8 for its part, and 24 for the slot.
constexpr std::uint32_t kSlotMask = 0xff'ffff;
static_assert(wire::kMaxChecks <= kSlotMask);
constexpr std::uint8_t kWatchedPart = 0xff;  // RunSource::watched_socket()
// After the end of such a socket, the next run begins at least this long after the last. A server may end every
// connection.
constexpr Duration kShortestRepeat = std::chrono::milliseconds(200);

std::uint64_t tag_of(std::uint32_t slot, std::uint32_t run, std::uint8_t part) {
    return std::uint64_t{run} << 32U | std::uint64_t{part} << 24U | slot;
}

// Adds the sockets of a run to `epoll`. False: the kernel has no memory for that.
bool add_to_epoll(const Fd& epoll, const Run& run, CheckId id, std::uint32_t run_number) {
    for (std::uint8_t part = 0; part < run.parts(); ++part) {
        epoll_event event{.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data = {}};
        event.data.u64 = tag_of(static_cast<std::uint32_t>(id), run_number, part);
        const int fd = run.descriptor(part);
        if (fd >= 0 && epoll_ctl(epoll.get(), EPOLL_CTL_ADD, fd, &event) != 0) return false;
    }
    return true;
}

// The runner enforces the timeout of a command. The driver waits this much longer, in case the runner does not answer.
constexpr Duration kRunnerMargin = std::chrono::seconds(2);

bool has_no_socket(Transport transport) {
    return transport == Transport::command || transport == Transport::local;
}

std::string no_socket(int error_number) {
    if (is_shortage(error_number)) return connect_error(error_number);
    if (error_number == ENODEV) return "not checked: there is no such interface";
    if (error_number == EAGAIN) return "not checked: the IPVS entry for `via` is not in the kernel yet";
    if (error_number == ENETUNREACH) return "not checked: this host has no route to the service's address";
    if (error_number == kAnswersAreRefused)
        return "not checked: this host refuses responses from the service's address by the interface of the "
               "server (sysctl accept_local or rp_filter)";
    if (error_number == EPERM) return "not checked: lvsd may not make such a socket";
    return "not checked: lvsd could not make the socket: " + std::generic_category().message(error_number);
}

}  // namespace

struct Driver::Check {
    // The state of a request to the daemon for a socket that the worker may not make itself.
    struct PrivilegedSocket {
        bool is_asked = false;
        bool is_late = false;  // the run should have started, but the socket has not come
        Fd socket{};
    };

    struct Idle {  // with `watch`
        Watch watch;
        std::unique_ptr<Run> connection;
        std::uint32_t run_number = 0;
    };

    Check(const CheckSpec& spec, PlanPtr shared_plan)
        : id(spec.id),
          target(spec.target),
          plan(std::move(shared_plan)),
          schedule(spec.interval, spec.jitter, identity(spec)),
          result(spec, plan->transport()),
          interval(spec.interval),
          timeout(spec.timeout),
          fast_interval(spec.fast_interval == Duration::zero() ? spec.interval : spec.fast_interval) {
        if (spec.source || spec.proxy_protocol)
            binding = std::make_unique<Binding>(
                Binding{spec.source, spec.proxy_protocol.value_or(model::ProxyProtocol::off)});
        if (needs_privileged_socket(spec, plan->transport())) privileged = std::make_unique<PrivilegedSocket>();
        if (!privileged && value_or(spec.params, kWatchKey.key, false)) idle = std::make_unique<Idle>();
    }

    // Only while it is running.
    [[nodiscard]] Duration time_limit() const { return timeout + run->extra_time(); }

    CheckId id;
    Endpoint target;
    PlanPtr plan;
    std::unique_ptr<Binding> binding;
    std::unique_ptr<PrivilegedSocket> privileged;
    std::unique_ptr<Idle> idle;
    Schedule schedule;
    Assessment result;
    Duration interval;
    Duration timeout;
    Duration fast_interval;

    std::unique_ptr<RunSource> source;  // only in lvsd-dbchecker
    std::unique_ptr<Run> run;           // while running
    std::uint32_t run_number = 0;
    Time due{};                // when the next run should start, or the current one should have
    Time started{};            // the start of the current or last run
    Duration lag{};            // how late it started
    Duration missed_before{};  // Driver::missed_ at that time
    Time last_event{};         // the last poll that had an event for the current run
    int graces = 0;            // how often the current run got more time; see kMaxGraces
    Time ended{};              // the end of the last run
    Duration latency{};
    std::uint64_t runs = 0;
    std::uint64_t failures = 0;
    bool has_news = false;  // since take_status()
    enum class Urgency : std::uint8_t { none, after_this_run, next_run } urgency = Urgency::none;
};

Driver::Driver(std::function<void(CheckId)> on_change, std::function<void(CheckId)> on_ask, MakeRunSource make_source)
    : on_change_(std::move(on_change)), on_ask_(std::move(on_ask)), make_source_(std::move(make_source)) {}
Driver::~Driver() = default;

Result<void> Driver::open() {
    epoll_ = Fd(epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return fail_errno(errno, "checks: epoll_create1");
    if (getrandom(&secret_, sizeof secret_, 0) != sizeof secret_) return fail_errno(errno, "checks: getrandom");

    // Servers that never close must leave enough descriptors for the runs.
    rlimit files{};
    if (getrlimit(RLIMIT_NOFILE, &files) != 0) return fail_errno(errno, "checks: getrlimit");
    if (auto opened = closer_->open(files.rlim_cur / 4); !opened) return opened;

    epoll_event event{.events = EPOLLIN, .data = {.u64 = kCloserTag}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, closer_->descriptor(), &event) != 0)
        return fail_errno(errno, "checks: epoll_ctl");
    return {};
}

Driver::Check* Driver::find(CheckId id) const {
    const auto slot = static_cast<std::uint32_t>(id);
    return slot < checks_.size() ? checks_[slot].get() : nullptr;
}

// Checks with equal keys share one plan: 50,000 servers usually have a handful of different ones.
// Making a plan may be expensive, because it may parse certificates.
Result<PlanPtr> Driver::plan_of(const CheckSpec& spec) {
    std::pair key(spec.kind, spec.params);
    if (const auto known = plans_.find(key); known != plans_.end())
        if (auto shared = known->second.lock()) return shared;

    auto plan = make_plan(spec.kind, spec.params);
    if (!plan) return plan;
    plans_[std::move(key)] = *plan;

    if (plans_.size() > sweep_plans_at_) {
        std::erase_if(plans_, [](const auto& entry) { return entry.second.expired(); });
        sweep_plans_at_ = 2 * plans_.size() + 64;
    }
    return plan;
}

Result<void> Driver::put(const CheckSpec& spec, Time now) {
    LVS_ASSERT(static_cast<std::uint32_t>(spec.id) < wire::kMaxChecks);
    if (auto valid = validate_settings(spec); !valid) return valid;
    if (is_sql(spec.kind) != static_cast<bool>(make_source_))
        return fail(std::errc::invalid_argument, "this worker runs no check of kind " + spec.kind);
    auto plan = plan_of(spec);
    if (!plan) return std::unexpected(plan.error());

    drop(spec.id);
    const auto slot = static_cast<std::uint32_t>(spec.id);
    if (slot >= checks_.size()) checks_.resize(slot + std::size_t{1});
    checks_[slot] = std::make_unique<Check>(spec, *std::move(plan));
    ++configured_;

    auto& check = *checks_[slot];
    if (make_source_) check.source = make_source_(spec, check.plan, closer_);
    check.due = first_start(check, now);
    timers_.set(slot, check.due);
    return {};
}

Time Driver::first_start(const Check& check, Time now) {
    next_first_ = std::max(next_first_ + kFirstGap, now);
    return next_first_ - now < check.interval ? next_first_ : check.schedule.next_after(now);
}

void Driver::drop(CheckId id) {
    auto* check = find(id);
    if (!check) return;
    if (check->run) --running_;
    timers_.clear(static_cast<std::uint32_t>(id));
    checks_[static_cast<std::uint32_t>(id)].reset();
    --configured_;
}

void Driver::stop() {
    for (std::uint32_t slot = 0; slot < slots(); ++slot)
        drop(CheckId{slot});
    closer_->finish();
}

void Driver::run_now(CheckId id, Time now) {
    auto* check = find(id);
    if (!check) return;
    check->urgency = check->run ? Check::Urgency::after_this_run : Check::Urgency::next_run;
    if (!check->run) hurry(*check, now);
}

// If the check has requested a socket, its timer stays as it is: the socket will come soon.
void Driver::hurry(Check& check, Time now) {
    check.due = std::min(check.due, now);
    if (!check.privileged || !check.privileged->is_asked) timers_.set(static_cast<std::uint32_t>(check.id), now);
}

void Driver::ask(Check& check, Time now) {
    *check.privileged = {.is_asked = true};
    timers_.set(static_cast<std::uint32_t>(check.id), std::max(check.due, now));
    on_ask_(check.id);
}

void Driver::give(CheckId id, Fd socket, Time now) {
    auto* check = find(id);
    if (!check || !check->privileged || !check->privileged->is_asked) return;
    check->privileged->is_asked = false;

    if (check->privileged->is_late)
        start(*check, now, std::move(socket));
    else
        check->privileged->socket = std::move(socket);
}

void Driver::refuse(CheckId id, int error_number, Time now) {
    auto* check = find(id);
    if (!check || !check->privileged || !check->privileged->is_asked) return;
    check->privileged->is_asked = false;

    check->started = std::max(check->due, now);
    conclude(*check, Verdict::skipped(no_socket(error_number)), now);

    if (error_number != EAGAIN) return;
    check->due = std::min(check->due, now + std::max(kAskAgain, check->interval / 4));
    timers_.set(static_cast<std::uint32_t>(id), std::max(now, check->due - kAskAhead));
}

void Driver::deliver(CheckId id, const runner::CommandEnd& end, Time now) {
    auto* check = find(id);
    if (!check || !check->run || check->plan->transport() != Transport::command) return;
    auto verdict = check->plan->start(check->target, 0)->on_command(end);
    finish(*check, std::move(verdict), now);
}

void Driver::deliver(CheckId id, const runner::WatchedFile& file, Time now) {
    auto* check = find(id);
    if (!check || check->plan->transport() != Transport::local) return;
    if (!check->run) begin(*check, now);
    auto verdict = check->plan->start(check->target, 0)->on_file(file);
    finish(*check, std::move(verdict), now);
}

void Driver::begin(Check& check, Time now) {
    ++counters_.started;
    check.started = now;
    check.missed_before = missed_;
    check.graces = 0;
    check.run_number = ++run_number_;

    const auto seed = mixed(secret_ + check.run_number);
    if (check.source)
        check.run = check.source->start();
    else if (!check.plan->voters().empty())
        check.run = make_voted_run(check.plan, seed, *closer_);
    else
        check.run = std::make_unique<SocketRun>(check.plan, check.target, seed, *closer_);
    ++running_;
}

void Driver::start(Check& check, Time now, Fd made) {
    check.lag = std::max(Duration{}, now - check.due);
    counters_.lag.add(now - check.due);
    begin(check, now);

    if (has_no_socket(check.plan->transport())) {
        timers_.set(static_cast<std::uint32_t>(check.id), now + check.timeout + kRunnerMargin);
        on_ask_(check.id);
        return;
    }

    if (auto verdict = check.run->open(check.target, check.binding.get(), std::move(made))) {
        finish(check, *std::move(verdict), now);
        return;
    }
    if (add_to_epoll(epoll_, *check.run, check.id, check.run_number))
        timers_.set(static_cast<std::uint32_t>(check.id), now + check.timeout);
    else
        finish(check, Verdict::skipped("not checked: no memory left in the kernel"), now);
}

void Driver::finish(Check& check, Verdict verdict, Time now) {
    check.run.reset();
    --running_;
    check.latency = now - check.started;

    if (const int fd = check.source ? check.source->watched_socket() : -1; fd >= 0) {
        epoll_event event{.events = EPOLLRDHUP | EPOLLONESHOT, .data = {}};
        event.data.u64 = tag_of(static_cast<std::uint32_t>(check.id), check.run_number, kWatchedPart);
        if (epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, fd, &event) != 0)
            static_cast<void>(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event));
    }

    conclude(check, std::move(verdict), now);
}

void Driver::conclude(Check& check, Verdict verdict, Time now) {
    check.ended = now;
    check.has_news = true;
    ++check.runs;
    if (verdict.outcome == Outcome::unchecked) ++counters_.unchecked;
    if (verdict.outcome == Outcome::failed) ++check.failures;

    const bool has_changed = check.result.on_verdict(std::move(verdict));
    arm(check, now);

    if (check.urgency == Check::Urgency::next_run) {
        check.urgency = Check::Urgency::none;
        urgent_.push_back(check.id);
    } else if (check.urgency == Check::Urgency::after_this_run) {
        check.urgency = Check::Urgency::next_run;
        hurry(check, now);
    }

    if (check.idle)
        carry_out(check, check.idle->watch.on_run(now, check.result.last().outcome, check.result.health().state()),
                  now);
    if (has_changed) on_change_(check.id);
}

void Driver::carry_out(Check& check, Watch::Action action, Time now) {
    if (action == Watch::Action::run_check) run_now(check.id, now);
    if (action != Watch::Action::connect) return;

    auto& idle = *check.idle;
    idle.run_number = ++run_number_;
    idle.connection = std::make_unique<SocketRun>(idle_plan(), check.target, 0, *closer_);
    if (const auto verdict = idle.connection->open(check.target, check.binding.get(), {}))
        end_idle(check, *verdict, now);
    else if (!add_to_epoll(epoll_, *idle.connection, check.id, idle.run_number))
        end_idle(check, Verdict::skipped("no memory"), now);
}

void Driver::end_idle(Check& check, const Verdict& verdict, Time now) {
    check.idle->connection.reset();
    carry_out(check, check.idle->watch.on_end(now, verdict.outcome == Outcome::failed), now);
}

// Sets the next start. While results contradict the state, fast_interval counts. If the run took longer than that, the
// next one starts at once.
void Driver::arm(Check& check, Time now) {
    check.due = check.schedule.following(check.started);
    if (check.fast_interval < check.interval && check.result.health().is_settling())
        check.due = std::min(check.due, std::max(now, check.started + check.fast_interval));
    if (check.due < now) check.due = check.schedule.next_after(now);
    if (check.privileged) *check.privileged = {};
    timers_.set(static_cast<std::uint32_t>(check.id), check.privileged ? check.due - kAskAhead : check.due);
}

Result<void> Driver::watch(int fd, std::uint32_t events, std::function<void(std::uint32_t)> handler) {
    on_watched_ = std::move(handler);
    epoll_event event{.events = events, .data = {}};
    event.data.u64 = kWatchedTag;
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) != 0) return fail_errno(errno, "checks: epoll_ctl");
    return {};
}

void Driver::change_watch(int fd, std::uint32_t events) const {
    epoll_event event{.events = events, .data = {}};
    event.data.u64 = kWatchedTag;
    LVS_ASSERT(epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, fd, &event) == 0);
}

void Driver::poll(Time until) {
    const auto closer_due = closer_->deadline().value_or(Time::max());
    const auto next = std::min({until, closer_due, timers_.next().value_or(until)});
    const auto longest = running_ != 0 ? kPollInterval : std::chrono::minutes(1);
    // Whole milliseconds, rounded up: starts that are close together share a wakeup.
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(
        std::clamp<Duration>(next - monotonic_now(), Duration::zero(), longest));

    std::array<epoll_event, 256> events;
    const auto count =
        epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), static_cast<int>(wait.count()));
    record_poll(monotonic_now());

    for (int i = 0; i < count; ++i)
        on_event(events.at(static_cast<std::size_t>(i)).data.u64, events.at(static_cast<std::size_t>(i)).events);
    if (closer_due <= polled_) closer_->advance(polled_);

    for (int i = 0; i < kStartsPerPoll; ++i) {
        const auto now = monotonic_now();
        const auto slot = timers_.pop(now);
        if (!slot) break;
        on_timer(*slot, now);
    }
}

// Adds the delay of this poll to missed_.
void Driver::record_poll(Time now) {
    const auto missed = missed_in(now - std::exchange(polled_, now));
    is_behind_ = missed != Duration::zero();
    missed_ += missed;
}

// Returns the deadline of a run, extended by the delays of polls. If the run had an event right after such a delay, the
// server gets time to answer again.
Time Driver::deadline_of(Check& check, Time now) const {
    const auto since_poll = missed_in(now - polled_);  // the processor can be taken away in the middle of poll()
    const auto deadline = check.started + check.time_limit() + missed_ + since_poll - check.missed_before;
    const bool is_missed = deadline <= now;
    if (!is_missed || !is_behind_ || check.last_event != polled_ || check.graces == kMaxGraces) return deadline;
    ++check.graces;
    return now + kPollInterval;
}

void Driver::on_event(std::uint64_t tag, std::uint32_t events) {
    if (tag == kWatchedTag) {
        on_watched_(events);
        return;
    }
    if (tag == kCloserTag) {
        closer_->advance(polled_);
        return;
    }

    // An event of a run that has ended is stale.
    auto* check = find(CheckId{static_cast<std::uint32_t>(tag) & kSlotMask});
    if (check && check->idle && check->idle->connection && check->idle->run_number == tag >> 32U) {
        if (const auto verdict = check->idle->connection->on_event(0, events))
            end_idle(*check, *verdict, monotonic_now());
        return;
    }
    if (!check || check->run_number != tag >> 32U) return;

    const auto part = static_cast<std::uint8_t>(tag >> 24U);
    if (part == kWatchedPart && !check->run)
        hurry(*check, std::min(check->due, std::max(polled_, check->started + kShortestRepeat)));
    if (part == kWatchedPart || !check->run) return;

    check->last_event = polled_;
    if (auto verdict = check->run->on_event(part, events)) finish(*check, *std::move(verdict), monotonic_now());
}

void Driver::on_timer(std::uint32_t slot, Time now) {
    auto& check = *checks_[slot];
    if (check.run && has_no_socket(check.plan->transport())) {
        finish(check, Verdict::skipped("not checked: the runner of scripts and files does not answer"), now);
    } else if (check.run) {
        const auto deadline = deadline_of(check, now);
        if (deadline <= now)
            finish(check, check.run->on_deadline(check.time_limit()), now);
        else if (now - check.started < kMaxExtensions * check.time_limit())
            timers_.set(slot, deadline);
        else
            finish(check, Verdict::skipped("not checked: this host has too little processor time"), now);
    } else if (!check.privileged) {
        start(check, now, {});
    } else if (check.privileged->socket) {
        start(check, now, std::move(check.privileged->socket));
    } else if (!check.privileged->is_asked) {
        ask(check, now);
    } else if (!check.privileged->is_late) {
        check.privileged->is_late = true;
        timers_.set(slot, now + check.timeout);
    } else {
        check.started = now;
        conclude(check, Verdict::skipped("not checked: lvsd made no socket in " + in_words(check.timeout)), now);
    }
}

Transition Driver::transition(CheckId id) const {
    const auto* check = find(id);
    LVS_ASSERT(check);
    return {.id = id,
            .state = check->result.health().state(),
            .weight_percent = check->result.last().weight_percent,
            .advice = check->result.last().advice,
            .latency = check->latency,
            .at = check->ended,
            .reason = check->result.last().reason,
            .finding = check->result.last().finding,
            .position = check->result.last().position};
}

std::optional<Status> Driver::take_status(CheckId id) {
    auto* check = find(id);
    if (!check || !check->has_news) return std::nullopt;
    check->has_news = false;

    return Status{.id = id,
                  .state = check->result.health().state(),
                  .outcome = check->result.last().outcome,
                  .against = check->result.health().against(),
                  .weight_percent = check->result.last().weight_percent,
                  .advice = check->result.last().advice,
                  .certificate_days = check->result.last().certificate_days,
                  .certificate_expires_soon = check->result.last().certificate_expires_soon,
                  .latency = check->latency,
                  .lag = check->lag,
                  .at = check->ended,
                  .runs = check->runs,
                  .failures = check->failures,
                  .reason = check->result.last().reason,
                  .finding = check->result.last().finding,
                  .is_refused = check->idle && check->idle->watch.is_refused(),
                  .position = check->result.last().position};
}

}  // namespace lvs::checkers
