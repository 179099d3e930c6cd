// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/io/supervisor.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <sched.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <fstream>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/cpu_time.hpp"
#include "lvsd/base/io/exec_words.hpp"
#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/protocol.hpp"

namespace lvs {

namespace {

constexpr Duration kOldAge = std::chrono::seconds(10);     // after this lifetime the restart delay is reset
constexpr Duration kUsualDeath = std::chrono::seconds(1);  // how long stop() waits for a killed process
constexpr Duration kMaxTimeout = std::chrono::minutes(1);
constexpr unsigned kFailingDeaths = 3;
constexpr int kLooksPerSilence = 4;
constexpr std::size_t kMaxDying = 4;
constexpr int kMessagesPerTurn = 64;

// Owns the file actions and the attributes of posix_spawn.
struct SpawnPlan {
    posix_spawn_file_actions_t actions{};
    posix_spawnattr_t attributes{};
    SpawnPlan() { LVS_ASSERT(posix_spawn_file_actions_init(&actions) == 0 && posix_spawnattr_init(&attributes) == 0); }
    ~SpawnPlan() {
        posix_spawn_file_actions_destroy(&actions);
        posix_spawnattr_destroy(&attributes);
    }
    SpawnPlan(const SpawnPlan&) = delete;
    SpawnPlan& operator=(const SpawnPlan&) = delete;

    // stdin and stdout are /dev/null, stderr is inherited, the link is descriptor 3. All others are closed.
    int give_files(int link) {
        int failed = posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0);
        failed |= posix_spawn_file_actions_addopen(&actions, 1, "/dev/null", O_WRONLY, 0);
        failed |= posix_spawn_file_actions_adddup2(&actions, link, kLinkFd);
        failed |= posix_spawn_file_actions_addclosefrom_np(&actions, kLinkFd + 1);
        return failed;
    }
    // Default signals, a process group of its own (a Ctrl-C is for the daemon), no real-time priority.
    int set_attributes() {
        sigset_t all;
        sigset_t none;
        sigfillset(&all);
        sigemptyset(&none);
        const sched_param priority{.sched_priority = 0};
        int failed = posix_spawnattr_setsigdefault(&attributes, &all);
        failed |= posix_spawnattr_setsigmask(&attributes, &none);
        failed |= posix_spawnattr_setpgroup(&attributes, 0);
        failed |= posix_spawnattr_setschedpolicy(&attributes, SCHED_OTHER);
        failed |= posix_spawnattr_setschedparam(&attributes, &priority);
        failed |= posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK |
                                                            POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSCHEDULER);
        return failed;
    }
};

// A TLS handshake allocates and frees hundreds of blocks. By default, glibc's malloc caches only seven of each size.
constexpr std::string_view kTunables = "GLIBC_TUNABLES=";
constexpr std::string_view kMorePieces = "glibc.malloc.tcache_count=127";

std::vector<std::string> environment_of_child() {
    std::vector<std::string> out;
    for (char** entry = environ; *entry != nullptr; ++entry)
        if (!std::string_view(*entry).starts_with(kTunables)) out.emplace_back(*entry);
    out.emplace_back(std::string(kTunables).append(kMorePieces));
    return out;
}

Result<pid_t> spawn_program(const Supervisor::Program& program, int link) {
    SpawnPlan plan;
    if (plan.give_files(link) != 0 || plan.set_attributes() != 0)
        return fail(std::errc::not_enough_memory, "prepare the worker");

    std::vector<std::string> words{program.path, "--parent", std::to_string(getpid())};
    words.insert(words.end(), program.arguments.begin(), program.arguments.end());
    const auto environment = environment_of_child();

    pid_t pid = 0;
    if (const int error = posix_spawn(&pid, program.path.c_str(), &plan.actions, &plan.attributes,
                                      exec_words(words).data(), exec_words(environment).data());
        error != 0)
        return fail_errno(error, "start " + program.path);
    return pid;
}

std::string describe_end(const siginfo_t& info) {
    if (info.si_code == CLD_EXITED) return fmt::format("exited with status {}", info.si_status);
    return fmt::format("was killed by signal {} ({})", info.si_status, strsignal(info.si_status));
}

// The state of a process (R: it runs or waits for a processor) and its processor time, from /proc.
struct Work {
    char state = '?';
    Duration time{};
};

Work work_of(pid_t pid) {
    const auto folder = fmt::format("/proc/{}/", pid);
    std::string stat;
    std::getline(std::ifstream(folder + "stat"), stat);
    std::int64_t nanoseconds = 0;
    std::ifstream(folder + "schedstat") >> nanoseconds;
    const auto name_end = stat.rfind(')');
    const bool is_whole = name_end != std::string::npos && name_end + 2 < stat.size();
    return {is_whole ? stat[name_end + 2] : '?', std::chrono::nanoseconds(nanoseconds)};
}

void await_end(int pidfd, Duration timeout) {
    if (pidfd < 0) return;
    pollfd ended{.fd = pidfd, .events = POLLIN, .revents = 0};
    static_cast<void>(TEMP_FAILURE_RETRY(::poll(&ended, 1, static_cast<int>(timeout / std::chrono::milliseconds(1)))));
}

// A helper that finishes its work without a link. Its Asio handlers own it, so it ends with the process or the loop.
struct DismissedProcess {
    DismissedProcess(asio::io_context& loop, pid_t id, Fd descriptor, Duration grace)
        : pid(id), pidfd(loop, descriptor.release()), timer(loop), end_of_grace(monotonic_now() + grace) {}

    ~DismissedProcess() {
        await_end(pidfd.native_handle(), std::max(end_of_grace - monotonic_now(), Duration::zero()));
        if (::kill(pid, SIGKILL) == 0) await_end(pidfd.native_handle(), kUsualDeath);
        waitpid(pid, nullptr, WNOHANG);
    }

    pid_t pid;
    asio::posix::stream_descriptor pidfd;
    Timer timer;
    Time end_of_grace;
};

}  // namespace

Supervisor::Supervisor(asio::io_context& io, Program program, Callbacks callbacks)
    : program_(std::move(program)), callbacks_(std::move(callbacks)), loop_(io), timeout_(program_.silence) {}

Supervisor::~Supervisor() {
    stop();
}

std::optional<pid_t> Supervisor::pid() const {
    if (pid_ == 0) return std::nullopt;
    return pid_;
}

bool Supervisor::is_failing() const {
    return early_deaths_ >= kFailingDeaths && !(ready_ && monotonic_now() - spawned_ >= kOldAge);
}

void Supervisor::start() {
    ++generation_;
    if (const auto spawned = spawn(); !spawned) {
        lose(to_string(spawned.error()));
        return;
    }

    wait_for_input();
    process_.await_readable([this] { on_end(); });
    last_seen_ = monotonic_now();
    worked_before_ = {};
    has_new_message_ = false;
    arm_watchdog();
}

Result<void> Supervisor::spawn() {
    spawned_ = monotonic_now();
    if (dying_.size() >= kMaxDying)
        return fail(std::errc::device_or_resource_busy, "start " + program_.path + ": those before cannot be killed");

    std::array<int, 2> ends{};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) return fail_errno(errno, "socketpair");
    Fd ours(ends[0]);
    const Fd theirs(ends[1]);

    const auto pid = spawn_program(program_, theirs.get());
    if (!pid) return std::unexpected(pid.error());
    pid_ = *pid;

    Fd process(static_cast<int>(syscall(SYS_pidfd_open, pid_, 0)));  // glibc 2.36's header is not for C++
    if (!process) {
        const int error = errno;
        kill_and_reap({});
        return fail_errno(error, "pidfd_open");
    }

    auto watched = link_.open(std::move(ours));
    if (watched) watched = process_.open(std::move(process));
    if (!watched) kill_and_reap({});
    return watched;
}

void Supervisor::stop() {
    ++generation_;
    if (program_.linger == Duration::zero())
        wait_for_grace();
    else
        dismiss();
    kill_and_reap(kUsualDeath);
    restart_.cancel();
}

void Supervisor::detach() {
    pid_ = 0;
    stop();
}

// A helper cleans up and exits when its link closes. That is quick unless the helper hangs.
void Supervisor::wait_for_grace() {
    if (pid_ == 0 || program_.grace == Duration::zero()) return;
    link_.close();
    await_end(process_.fd(), program_.grace);
}

// A process that has never been ready has no work to finish.
void Supervisor::dismiss() {
    if (pid_ == 0 || !ready_) return;
    Fd pidfd(::fcntl(process_.fd(), F_DUPFD_CLOEXEC, 0));
    if (!pidfd) return;

    const auto pid = std::exchange(pid_, 0);
    const auto dismissed = std::make_shared<DismissedProcess>(loop_, pid, std::move(pidfd), program_.grace);
    dismissed->timer.start(program_.linger, [pid] { ::kill(pid, SIGKILL); });
    dismissed->pidfd.async_wait(asio::posix::descriptor_base::wait_read, [dismissed](error_code) {});
}

// The process has no state that must be saved, so it is killed without a request to stop.
void Supervisor::kill_and_reap(Duration timeout) {
    ready_ = false;
    link_ended_ = false;
    unsent_.clear();

    const bool is_killed = pid_ != 0 && ::kill(pid_, SIGKILL) == 0;  // first: a warden acts when its link closes
    link_.close();
    if (pid_ != 0) {
        if (is_killed) await_end(process_.fd(), timeout);
        dying_.push_back(std::exchange(pid_, 0));
    }

    process_.close();
    watchdog_.cancel();
    throttle_.cancel();
    reap();
}

// Never waits. A process in uninterruptible sleep, as on a hung disk, dies only when it wakes. A process that lvsd may
// not kill (without CAP_KILL) exits only when it sees its link closed. So every drain() tries again.
void Supervisor::reap() {
    std::erase_if(dying_, [](pid_t pid) { return waitpid(pid, nullptr, WNOHANG) != 0; });
}

Duration Supervisor::next_delay() {
    if (monotonic_now() - spawned_ >= kOldAge) early_deaths_ = 0;
    const auto died = early_deaths_++;
    if (died == 0) return Duration::zero();
    return std::min<Duration>(std::chrono::seconds(5), std::chrono::milliseconds(100) * (1 << std::min(died - 1, 10U)));
}

void Supervisor::lose(std::string reason) {
    ++generation_;
    kill_and_reap({});
    restart_.start(next_delay(), [this] { start(); });
    callbacks_.on_lost(reason);
}

void Supervisor::wait_for_input() {
    const auto pause = throttled_until_ - monotonic_now();
    if (pause > Duration::zero())
        throttle_.start(pause, [this] { receive(); });
    else
        link_.await_readable([this] { receive(); });
}

void Supervisor::on_end() {
    siginfo_t info{};
    if (waitid(P_PIDFD, static_cast<id_t>(process_.fd()), &info, WEXITED | WNOWAIT | WNOHANG) != 0) info.si_code = 0;
    lose("the " + program_.name + " " + describe_end(info));
}

void Supervisor::arm_watchdog() {
    const auto pause = program_.silence / kLooksPerSilence;
    watchdog_.start(pause, [this, due = monotonic_now() + pause] { on_watchdog(due); });
}

// If this timer is late, the whole machine or this process was paused. Then the worker's timeout starts again.
void Supervisor::on_watchdog(Time due) {
    const auto generation = generation_;
    drain();
    if (generation != generation_) return;

    const auto now = monotonic_now();
    if (now - due > std::chrono::seconds(1)) last_seen_ = now;
    if (has_new_message_) worked_before_ = work_of(pid_).time;
    has_new_message_ = false;

    const auto silence = now - last_seen_;
    if (silence < timeout_ || (silence < kMaxTimeout && is_starved(silence))) {
        arm_watchdog();
        return;
    }

    const auto reason = fmt::format("the {} has been silent for {}", program_.name, lvs::to_string(timeout_));
    const bool worked_long = now - spawned_ > 100 * timeout_;
    timeout_ = worked_long ? program_.silence : std::max(timeout_, std::min(2 * timeout_, kMaxTimeout));
    lose(reason);
}

// Whether the process wants to run, but had the processor for less than half of the time. One that hangs in a loop has
// it most of the time, and one that waits for something does not want to run.
bool Supervisor::is_starved(Duration over) const {
    const auto work = work_of(pid_);
    return work.state == 'R' && work.time - worked_before_ < over / 2;
}

void Supervisor::receive() {
    const auto generation = generation_;
    drain();
    if (generation == generation_ && !link_ended_) wait_for_input();
}

// Reads the messages that have arrived.
void Supervisor::drain() {
    reap();
    if (program_.max_loop_percent < 100) {
        receive_within_share();
        return;
    }

    const auto generation = generation_;
    int count = 0;
    while (count < kMessagesPerTurn && receive_one() && generation == generation_)
        ++count;
    if (count > 0) last_seen_ = monotonic_now();
    has_new_message_ = has_new_message_ || count > 0;
}

// Reads at most one message, and delays the next one in proportion to the processor time that this one took.
void Supervisor::receive_within_share() {
    constexpr Duration kCredit = std::chrono::seconds(1);
    constexpr Duration kCostOfTurn = std::chrono::microseconds(50);  // the loop's own work, which is not measured

    const auto now = monotonic_now();
    if (now < throttled_until_) {
        last_seen_ = now;  // this silence is not the fault of the process
        return;
    }

    const auto before = thread_cpu_time();
    if (!receive_one()) return;
    const auto cost = thread_cpu_time() - before + kCostOfTurn;

    throttled_until_ = std::max(throttled_until_, now - kCredit) + cost * 100 / program_.max_loop_percent;
    last_seen_ = monotonic_now();
    has_new_message_ = true;
}

// Returns false if there is nothing more to read now, or if the message caused the loss of the worker.
bool Supervisor::receive_one() {
    thread_local std::array<std::uint8_t, framing::kMaxReport + 1> buffer;
    const auto size = recv(link_.fd(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return false;
    if (size <= 0) {
        // The link has closed. on_end() reports the loss, because it knows the exit status.
        link_ended_ = true;
        ::kill(pid_, SIGKILL);
        return false;
    }
    return take({buffer.data(), static_cast<std::size_t>(size)});
}

bool Supervisor::take(std::span<const std::uint8_t> message) {
    const auto generation = generation_;
    const auto understood = ready_ ? callbacks_.on_message(message) : callbacks_.on_hello(message);
    if (generation != generation_) return false;
    if (!understood) {
        lose(fmt::format("the {} sent {} bytes that are no message: {}", program_.name, message.size(),
                         lvs::to_string(understood.error())));
        return false;
    }

    if (!ready_) {
        ready_ = true;
        callbacks_.on_ready();
    }
    return true;
}

void Supervisor::send(std::vector<std::uint8_t> message, std::vector<Fd> fds) {
    if (ready_) send_early(std::move(message), std::move(fds));
}

void Supervisor::send_early(std::vector<std::uint8_t> message, std::vector<Fd> fds) {
    if (!link_.is_open()) return;
    unsent_.push_back({std::move(message), std::move(fds)});
    flush();
}

void Supervisor::flush() {
    while (!unsent_.empty() && !link_.is_awaiting_writable()) {
        const auto& message = unsent_.front();
        if (send_message(link_.fd(), message.bytes, message.fds) >= 0) {
            unsent_.pop_front();
        } else if (errno == EAGAIN || errno == ENOBUFS) {
            link_.await_writable([this] { flush(); });
        } else if (errno == ETOOMANYREFS || errno == EMFILE || errno == ENOMEM) {
            unsent_.pop_front();  // too many descriptors in flight: the message is dropped
        } else {
            return;  // the worker is gone; its pidfd will say so
        }
    }
}

}  // namespace lvs
