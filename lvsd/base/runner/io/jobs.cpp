// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/runner/io/jobs.hpp"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/exec_words.hpp"
#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/runner/io/outside.hpp"

namespace lvs::runner {

namespace {

// A program that survives SIGKILL for this time is stuck in the kernel. It is reported as timed out anyway.
constexpr Duration kUnkillable = std::chrono::seconds(1);
constexpr rlim_t kUsualFiles = 1024;
constexpr int kMaxReads = 64;  // reads of 4 KiB per turn, so that one program cannot starve the others

struct Pipe {
    Fd read;
    Fd write;
};

Result<Pipe> make_pipe() {
    std::array<int, 2> ends{};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) return fail_errno(errno, "pipe");
    Pipe out{Fd(ends[0]), Fd(ends[1])};
    if (fcntl(out.read.get(), F_SETFL, O_NONBLOCK) != 0) return fail_errno(errno, "pipe");
    return out;
}

// ---- in the child, between fork and exec ----

struct ChildFiles {
    int input;
    int output;
    int errors;
    int exec_error;  // the child writes its errno here if it cannot exec, or kRefused
};
constexpr int kRefused = 0;

// The first of these names that exists; otherwise null and errno.
const passwd* find_user(const std::string& names) {
    for (std::size_t at = 0; at <= names.size();) {
        const auto end = std::min(names.find(',', at), names.size());
        errno = 0;
        if (const auto* entry = getpwnam(names.substr(at, end - at).c_str())) return entry;
        at = end + 1;
    }
    if (errno == 0) errno = ENOKEY;
    return nullptr;
}

bool become(const std::string& user) {
    if (user.empty()) return true;
    const auto* entry = find_user(user);
    if (!entry) return false;
    if (entry->pw_uid == geteuid() && entry->pw_gid == getegid())  // this needs no capability
        return initgroups(entry->pw_name, entry->pw_gid) == 0 || errno == EPERM;
    return initgroups(entry->pw_name, entry->pw_gid) == 0 &&
           setresgid(entry->pw_gid, entry->pw_gid, entry->pw_gid) == 0 &&
           setresuid(entry->pw_uid, entry->pw_uid, entry->pw_uid) == 0;
}

bool prepare(const Command& command, const ChildFiles& files, pid_t runner) {
    sigset_t none;
    sigemptyset(&none);
    for (int signal = 1; signal < SIGRTMAX; ++signal)
        std::signal(signal, SIG_DFL);

    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur > kUsualFiles) {
        limit.rlim_cur = kUsualFiles;
        static_cast<void>(setrlimit(RLIMIT_NOFILE, &limit));
    }
    umask(command.is_sandboxed ? 022 : 077);  // under keepalived, the files of a script are private

    // PR_SET_PDEATHSIG comes after the change of user, which resets it.
    return sigprocmask(SIG_SETMASK, &none, nullptr) == 0 && dup2(files.input, 0) == 0 && dup2(files.output, 1) == 1 &&
           dup2(files.errors, 2) == 2 && chdir("/") == 0 && become(command.user) &&
           (command.is_detached || (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == runner)) &&
           close_range(3, ~0U, CLOSE_RANGE_CLOEXEC) == 0;
}

void set_environment(const Command& command) {
    if (command.is_sandboxed) clearenv();
    setenv("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", 0);
    for (const auto& word : command.environment)
        set_variable(word);
}

[[noreturn]] void give_up(const ChildFiles& files, int error) {
    static_cast<void>(!write(files.exec_error, &error, sizeof error));
    _exit(127);
}

[[noreturn]] void be_child(const Command& command, const ChildFiles& files, pid_t runner) {
    setsid();
    if (!prepare(command, files, runner)) give_up(files, errno);

    // If only root can change these paths, they are still the same when the kernel walks them again.
    if (geteuid() == 0 && !command.user.empty()) {
        const auto allowed = check_root_may_run(command.argv);
        // A script on a dead mount fails, as it does for other users. Only a refusal leaves the last result.
        if (!allowed && !is_refusal(allowed.error())) give_up(files, allowed.error().code.value());
        if (!allowed) {
            static_cast<void>(write_all(Fd(STDERR_FILENO), to_string(allowed.error())));
            give_up(files, kRefused);
        }
    }

    set_environment(command);
    const auto argv = exec_words(command.argv);
    execve(argv[0], argv.data(), environ);
    give_up(files, errno);
}

// Keeps the first line, too: a check script gives its weight there.
void append_tail(std::string& tail, std::string_view more, std::size_t max) {
    tail += more;
    if (tail.size() <= std::max(max, CommandEnd::kMaxTail)) return;
    constexpr auto kHalf = CommandEnd::kMaxTail / 2;
    const auto first_line = tail.find('\n');
    auto kept = tail.substr(0, first_line <= kHalf ? first_line : kHalf - CommandEnd::kCut.size());
    if (first_line > kHalf) kept += CommandEnd::kCut;
    kept.append("\n").append(CommandEnd::kCut);
    tail.replace(0, tail.size() - (CommandEnd::kMaxTail - kept.size()), kept);
}

void read_tail(FdWatch& pipe, std::string& tail, std::size_t max = 0) {
    std::array<char, 4096> buffer;
    for (int reads = 0; pipe.is_open() && reads < kMaxReads; ++reads) {
        const auto size = read(pipe.fd(), buffer.data(), buffer.size());
        if (size < 0 && errno == EAGAIN) return;
        if (size <= 0) {
            pipe.close();
            return;
        }
        append_tail(tail, {buffer.data(), static_cast<std::size_t>(size)}, max);
    }
}

// A background job would get SIGPIPE. So a process reads the pipe until the last writer ends, also after the runner.
void discard_rest(FdWatch& pipe) {
    if (!pipe.is_open()) return;
    if (fork() != 0) {
        pipe.close();  // also removes it from epoll, which would go on reporting it while the child has it
        return;
    }

    setsid();
    prctl(PR_SET_NAME, "lvsd-discard");
    if (dup2(pipe.fd(), 0) != 0 || close_range(1, ~0U, 0) != 0 || fcntl(0, F_SETFL, 0) != 0) _exit(1);
    std::array<char, 4096> buffer;
    while (read(0, buffer.data(), buffer.size()) > 0) {
    }
    _exit(0);
}

}  // namespace

struct Jobs::Job {
    explicit Job(asio::io_context& loop) : output(loop), errors(loop), process(loop) {}

    std::size_t max_output = 0;
    std::uint32_t id = 0;
    pid_t pid = 0;
    FdWatch output;
    FdWatch errors;
    Fd exec_error{};
    FdWatch process;  // pidfd
    Time started{};
    Time deadline{};
    bool is_sandboxed = true, is_detached = false;  // copied from the Command
    bool is_killed = false;                         // at its deadline
    bool is_reported = false;                       // the result is sent; the process still has to be reaped
    CommandEnd end{};
};

Jobs::Jobs(asio::io_context& loop, Ended ended) : loop_(loop), ended_(std::move(ended)) {}

Jobs::~Jobs() {
    for (const auto& [pid, job] : jobs_) {
        if (job->is_detached) {
            discard_rest(job->output);
            discard_rest(job->errors);
            continue;
        }
        ::kill(-pid, SIGKILL);
        ::kill(pid, SIGKILL);
    }
}

void Jobs::start(std::uint32_t id, const Command& command, Time now) {
    auto job = std::make_unique<Job>(loop_);
    job->id = id;
    job->started = now;
    job->deadline = now + command.timeout;
    job->max_output = command.max_output;
    job->is_sandboxed = command.is_sandboxed;
    job->is_detached = command.is_detached;

    if (const auto launched = launch(*job, command); !launched) {
        const int error = launched.error().code.value();
        if (job->pid > 0) {  // it runs, but cannot be watched
            ::kill(job->pid, SIGKILL);
            waitpid(job->pid, nullptr, 0);
        }
        ended_(id, {.how = CommandEnd::How::not_started, .number = error});
        return;
    }

    const auto pid = job->pid;
    jobs_.emplace(pid, std::move(job));
}

Result<void> Jobs::launch(Job& job, const Command& command) {
    auto output = make_pipe();
    auto errors = make_pipe();
    auto exec_error = make_pipe();
    const Fd input(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    if (!output || !errors || !exec_error || !input) return fail_errno(errno, "pipe");

    const auto runner = getpid();
    job.pid = fork();
    if (job.pid < 0) return fail_errno(errno, "fork");
    if (job.pid == 0)
        be_child(command, {input.get(), output->write.get(), errors->write.get(), exec_error->write.get()}, runner);

    job.exec_error = std::move(exec_error->read);
    Fd process(static_cast<int>(syscall(SYS_pidfd_open, job.pid, 0)));
    if (!process) return fail_errno(errno, "pidfd_open");
    auto watched = job.process.open(std::move(process));
    if (watched) watched = job.output.open(std::move(output->read));
    if (watched) watched = job.errors.open(std::move(errors->read));
    if (!watched) return watched;

    job.process.await_readable([this] { reap(monotonic_now()); });
    await_output(job, job.output);
    await_output(job, job.errors);
    return {};
}

void Jobs::await_output(Job& job, FdWatch& pipe) {
    pipe.await_readable([this, &job, &pipe] {
        read_outputs(job);
        await_output(job, pipe);
    });
}

void Jobs::kill(std::uint32_t id) {
    for (const auto& [pid, job] : jobs_) {
        if (job->id != id) continue;
        ::kill(-pid, SIGKILL);
        ::kill(pid, SIGKILL);  // in case it has not called setsid() yet
    }
}

void Jobs::read_outputs(Job& job) const {
    read_tail(job.output, job.end.output, job.max_output);
    read_tail(job.errors, job.end.errors);
}

void Jobs::reap(Time now) {
    for (;;) {
        siginfo_t info{};
        if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0) return;

        const auto found = jobs_.find(info.si_pid);
        if (found != jobs_.end()) {
            // The pid is also the id of the process group. It cannot be reused before the process is reaped.
            if (found->second->is_sandboxed) ::kill(-info.si_pid, SIGKILL);
            auto job = std::move(found->second);
            jobs_.erase(found);

            read_outputs(*job);
            if (!job->is_sandboxed) {
                discard_rest(job->output);
                discard_rest(job->errors);
            }

            const bool exited = info.si_code == CLD_EXITED;
            report(*job, exited ? CommandEnd::How::exited : CommandEnd::How::signalled, info.si_status, now);
        }
        waitpid(info.si_pid, nullptr, WNOHANG);
    }
}

void Jobs::report(Job& job, CommandEnd::How how, int number, Time now) {
    if (job.is_reported) return;
    job.is_reported = true;

    job.end.how = job.is_killed ? CommandEnd::How::timed_out : how;
    job.end.number = job.is_killed ? 0 : number;
    job.end.took = now - job.started;

    int error = 0;
    if (read(job.exec_error.get(), &error, sizeof error) == sizeof error) {
        job.end.how = error == kRefused ? CommandEnd::How::refused : CommandEnd::How::not_started;
        job.end.number = error;
    }
    ended_(job.id, job.end);
}

void Jobs::on_pause(Time begin, Time end) {
    for (const auto& [pid, job] : jobs_)
        job->deadline += end - std::max(begin, job->started);
}

void Jobs::on_deadlines(Time now) {
    for (const auto& [pid, job] : jobs_) {
        if (now < job->deadline || job->is_reported) continue;
        if (job->is_detached) {
            report(*job, CommandEnd::How::timed_out, CommandEnd::kLeftRunning, now);
        } else if (!job->is_killed) {
            job->is_killed = true;
            job->deadline = now + kUnkillable;
            ::kill(-pid, SIGKILL);
            ::kill(pid, SIGKILL);
        } else {
            report(*job, CommandEnd::How::timed_out, 0, now);
        }
    }
}

std::optional<Time> Jobs::next_deadline() const {
    std::optional<Time> next;
    for (const auto& [pid, job] : jobs_)
        if (!job->is_reported && (!next || job->deadline < *next)) next = job->deadline;
    return next;
}

}  // namespace lvs::runner
